import Cluster
import JobEngine
import Raft
import Reactor
import TestSupport

/// The two disk threads of an open copy, under the shipping `RedoCore`. It stands in for `JobDiskWorker` and
/// `RedoLogWriter`.
///
/// The redo log is an array of bytes that goes through the real codec. It is never deleted, as if each deletion were
/// lost in a crash. Each batch reaches the disk first torn and then whole, so a crash leaves either or neither.
struct JobDisks {
    /// The kinds of writes, as tokens of `SystemCall.persist`. Zero is left to the process.
    enum Write: UInt64 {
        case commit = 1
        case header, torn, batch
    }

    var redo: RedoCore
    let copy: JobDatabase
    /// When the commit under way reaches the disk. Meanwhile batches overtake it.
    private(set) var commitAt = MonotonicTime.never
    private let file: UInt64
    var configuration: RaftProcess.Configuration
    private var random: SeededRandom
    private var redoLog: [UInt8]
    private var isDrafting = false
    private var orders: ArraySlice<RedoCore.Order> = []
    /// The database does one thing at a time.
    private var wait: Wait?

    private enum Wait {
        /// `results`: nil if they did not have to wait.
        case commit(write: UInt64?, results: JobResults?)
        case header(RedoCheckpoint)
        case checkpoint(RedoCheckpoint)
    }

    /// So small that each run arms, wraps, fills and drops its redo logs, and has writes that are too large for them.
    static let limits = {
        var limits = RedoLimits()
        (limits.redoLogBytes, limits.batchBytesMax, limits.transactionBytesMax) = (40 << 10, 4_500, 12_000)
        (limits.backlogMax, limits.busyWrites, limits.idleTicks, limits.failureTicks) = (8, 3, 8, 3)
        return limits
    }()

    init(_ copy: JobDatabase, file: UInt64, redoLog: [UInt8]?, _ configuration: RaftProcess.Configuration, seed: UInt64)
    {
        (self.copy, self.file, self.configuration, random) = (copy, file, configuration, SeededRandom(seed: seed))
        self.redoLog = redoLog ?? Array(repeating: 0, count: Self.limits.redoLogBytes)
        redo = RedoCore(Self.limits, seed: configuration.mutant == .keepGeneration ? 0 : random.next())
    }

    /// The database has followed all orders.
    var isIdle: Bool { wait == nil && orders.isEmpty }

    /// Neither thread is writing, so the file may be replaced.
    var isQuiet: Bool { wait == nil && !redo.isWriting }

    mutating func drive(at now: MonotonicTime, calls: inout [SystemCall]) throws {
        if configuration.mutant == .ignoreBarrier { redo.barrier = 0 }
        if let batch = redo.nextBatch() {
            let torn = batch.bytes.prefix(.random(in: 0..<batch.bytes.count, using: &random))
            write(torn, at: batch.offset, as: .torn, calls: &calls)
            write(batch.bytes[...], at: batch.offset, as: .batch, calls: &calls)
            if configuration.mutant == .answerBeforeBatch { redo.batchEnded(isSynced: true) }
        }
        if redo.takeDraftTask() == .make { isDrafting = true }
        if isDrafting, random.happens(permille: 200) {
            isDrafting = false
            redo.handleDraftResult(isMade: !random.happens(permille: 20))
        }
        orders += redo.takeOrders()
        while wait == nil, let order = orders.popMerged() { try follow(order, at: now, calls: &calls) }
        guard commitAt <= now else { return }
        commitAt = .never
        calls.append(.persist(Write.commit.rawValue, name: "file", configuration.files.beginSync(of: file)))
    }

    /// Returns whether a commit has ended.
    mutating func persisted(_ write: Write, at now: MonotonicTime) throws -> Bool {
        guard write == .commit || write == .header else {
            if write == .batch, redo.isWriting { redo.batchEnded(isSynced: !random.happens(permille: 2)) }
            return false
        }
        if write == .commit { try configuration.files.endSync(of: file) }
        switch wait.take()! {
        case .header(let checkpoint):
            try copy.stage(redoCheckpoint: checkpoint)
            commit(.checkpoint(checkpoint), at: now)
        case .checkpoint(let checkpoint): redo.handleCheckpoint(checkpoint.generation, isStored: true)
        case .commit(let write, let results):
            redo.noteCommit(through: write, allowsRedoLog: !random.happens(permille: 10))
            if let results { redo.stage(results) }
        }
        return write == .commit
    }

    private mutating func follow(_ order: RedoCore.Order, at now: MonotonicTime, calls: inout [SystemCall]) throws {
        switch order {
        case .tasks(let tasks, let commits) where copy.redoCheckpoint != nil:
            redo.stage(try copy.stage(tasks))
            if commits { commit(.commit(write: copy.redoCheckpoint?.write, results: nil), at: now) }
        case .tasks(let tasks, _):
            let isFull = configuration.mayFillDisk && copy.isAlone(with: tasks) && random.happens(permille: 20)
            let results = try copy.stage(tasks, admitting: isFull ? .nothing : .all)
            let waits = results.awaitsCommit
            if !waits { redo.stage(results) }
            if results.needsCommit { commit(.commit(write: results.write, results: waits ? results : nil), at: now) }
        case .checkpoint where copy.storedCheckpoint != nil: orders = [.removeCheckpoint, order] + orders
        case .checkpoint(let checkpoint):
            wait = .header(checkpoint)
            write(RedoBatch.header(of: checkpoint.generation).bytes[...], at: 0, as: .header, calls: &calls)
        case .removeCheckpoint:
            commit(.commit(write: copy.redoCheckpoint?.write, results: nil), at: now)
            try copy.stage(redoCheckpoint: nil)
        }
    }

    private mutating func commit(_ wait: Wait, at now: MonotonicTime) {
        let isSlow = copy.redoCheckpoint != nil && random.happens(permille: 300)
        (self.wait, commitAt) = (wait, now + (.milliseconds(isSlow ? .random(in: 1...300, using: &random) : 0)))
    }

    private mutating func write(_ bytes: ArraySlice<UInt8>, at offset: Int, as write: Write, calls: inout [SystemCall])
    {
        redoLog.replaceSubrange(offset..<offset + bytes.count, with: bytes)
        calls.append(.persist(write.rawValue, name: "ring", redoLog))
    }
}
