import Raft
import Reactor
import Synchronization

// Keeps the file small, and gives its pages checksums (job rules: disk space, checksums). `JobSpace` decides.
extension JobDiskWorker {
    /// The time limit of one shrink step in nanoseconds, and the pages removed between checks of the clock.
    private static let shrinkTime: UInt64 = 50_000_000
    private static let shrinkPages = 64
    /// The pages that get their checksums in one second.
    private static let sealBytes = 8 << 20
    /// True while any copy is compacted. Each has seen room on the disk for itself only.
    private static let isAnyCompacting = Atomic(false)

    var space: JobSpace { JobSpace(free: statistics.freeBytes, settings) }

    /// The free pages that can be filled without taking disk space. A snapshot's free pages arrive as holes.
    func spareBytes(_ copy: JobDatabase) throws(DatabaseError) -> Int {
        let holes = file.flatMap { HostFile.status(of: $0.path) }?.holeBytes ?? 0
        return max(0, try copy.database.fileBytes - copy.database.usedBytes - holes)
    }

    func checkpointWAL(_ copy: JobDatabase, emptiesWAL: Bool) throws(DatabaseError) {
        guard file != nil, frozen == nil else { return }
        try unlessFull(copy) { () throws(DatabaseError) in
            try copy.database.checkpointWAL(emptiesWAL: emptiesWAL)
            if emptiesWAL { walFileBytes = 0 }
            isWALCheckpointDue = false
            checkpointedMembers = copy.log.state.members.since
        }
    }

    /// Ignores a full disk. The file and its WAL then stay as they are, and their contents are safe.
    func unlessFull(_ copy: JobDatabase, _ body: () throws(DatabaseError) -> Void) throws(DatabaseError) {
        do throws(DatabaseError) {
            try body()
        } catch {
            guard error.kind == .full else { throw error }
            if copy.database.isInTransaction { try copy.database.execute("ROLLBACK") }
        }
    }

    /// Once a second, between transactions. Returns whether the file should be compacted.
    func reclaimSpace(_ copy: JobDatabase) throws(DatabaseError) -> Bool {
        idle += 1
        guard file != nil, frozen == nil else { return false }
        let database = copy.database
        let step = space.step(
            fileBytes: try database.fileBytes, usedBytes: try database.usedBytes, canShrink: try database.canShrink,
            idle: idle)
        if case .shrink(let bytes) = step {
            try unlessFull(copy) { () throws(DatabaseError) in try shrink(database, by: bytes) }
            try checkpointWAL(copy, emptiesWAL: true)
        } else if space.emptiesWAL(ofBytes: walFileBytes, idle: idle) {
            try checkpointWAL(copy, emptiesWAL: true)
        }
        guard copy.redoCheckpoint == nil else { return false }
        return step == .compact && mayCompact ? true : try awaitsRewrite(copy)
    }

    /// A release that could open older tables would write pages without updating their checksums.
    private func wantsChecksums(_ copy: JobDatabase) -> Bool {
        file != nil && copy.machine.machineVersion >= .safeDefaults
    }

    /// Whether the file has to be compacted to make room for checksums. It gets no redo log meanwhile.
    func awaitsRewrite(_ copy: JobDatabase) throws(DatabaseError) -> Bool {
        guard mayCompact, wantsChecksums(copy), !copy.database.canSeal else { return false }
        return space.mayRewrite(usedBytes: try copy.database.usedBytes)
    }

    /// Once a second. Pages of a transaction reach the file only later, so one may be open.
    func sealSomePages(_ copy: JobDatabase) throws(DatabaseError) {
        let database = copy.database
        guard wantsChecksums(copy), database.canSeal, !database.isSealed, frozen == nil else { return }
        do throws(DatabaseError) {
            try database.seal(bytes: Self.sealBytes)
        } catch {
            guard error.kind == .full else { throw error }
        }
    }

    private func shrink(_ database: Database, by bytes: Int) throws(DatabaseError) {
        let end = EventLoop.nanoseconds + Self.shrinkTime
        try database.execute("BEGIN IMMEDIATE")
        for _ in 0...bytes / database.pageBytes / Self.shrinkPages {
            try database.shrink(pages: Self.shrinkPages)
            if EventLoop.nanoseconds > end { break }
        }
        try database.execute("COMMIT")
    }

    /// Does nothing while another copy is compacted. The next second tries again.
    func compactInTurn(_ file: JobFile) throws {
        guard !Self.isAnyCompacting.exchange(true, ordering: .acquiring) else { return }
        defer { Self.isAnyCompacting.store(false, ordering: .releasing) }
        try compact(file)
    }

    private func compact(_ file: JobFile) throws {
        guard let partition = copy?.machine.partition, let status = try copy?.status() else { return }
        mayCompact = false
        defer { file.compacted.remove() }
        do {
            try copy?.saveAll()
            try copy?.database.checkpointWAL(emptiesWAL: true)
            try file.compacted.prepare()
            try copy?.database.writeCompactCopy(to: file.compacted.path)
            // Opening the copy changes its journal mode, which syncs it.
            try Database(file.compacted.path).checkpointWAL(emptiesWAL: true)
        } catch let failure as DatabaseError where failure.kind == .full && copy?.database.isInTransaction == false {
            return
        }

        copy = nil
        try file.replace(with: file.compacted)
        copy = try JobDatabase(try Database(file.path, settings.databaseSettings), partition)
        openFiles.note(file.path, file.walPath)
        file.noteOpen()
        copy?.machine.failures = status.failures
        copy?.machine.waitCounts = status.waitCounts
        walFileBytes = 0
    }
}
