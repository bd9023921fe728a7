import Cluster
import DequeModule
import Raft

/// Decides how a copy's writes reach the disk (job rules: redo log, redo checkpoints). A pure core between a
/// `JobReplica` and two threads: tell it what happens, then call `nextBatch`, `takeOrders`, `takeDraftTask`,
/// `takeSynced` and `nextResults`.
///
/// A commit of SQLite rewrites several B-tree pages. So a busy copy syncs each write to a circular *redo log* instead,
/// and the database takes the same writes in a transaction that stays open. Each commit stores a *redo checkpoint* that
/// names its last write, and opening the file replays the redo log from there.
///
/// A commit covers all earlier writes. That frees their room in the redo log, and is the way out of every difficulty: a
/// full redo log, a large write, a failed batch, a snapshot. The replica's `runMaintenance`, once a second, is the only
/// clock.
package struct RedoCore: Sendable {
    /// For the database's thread, which follows them in order.
    package enum Order: Sendable {
        /// With a redo checkpoint, the transaction stays open unless `commits`. Without one, every write is committed.
        case tasks([JobTask], commits: Bool)
        /// Remove any old redo checkpoint, rename the draft, sync its header, and commit with this checkpoint. Then
        /// call `handleCheckpoint`.
        case checkpoint(RedoCheckpoint)
        /// Commit without a redo checkpoint. Only then may the redo log be deleted.
        case removeCheckpoint
    }

    /// For `RedoPreallocator`. A draft is the file of zeros that becomes the redo log.
    package enum DraftTask: Sendable {
        /// Answer with `drafted`.
        case make
        case remove
    }

    private enum Phase: Equatable {
        case off
        case drafting
        case drafted
        case arming(generation: UInt64)
        case armed(generation: UInt64)
    }

    /// A snapshot or a backup is reading the file, which must have no redo checkpoint.
    package var isFrozen = false { didSet { if isFrozen { dropRedoLog() } } }
    /// Writes up to this one may be missing from the redo log, so no batch follows until they are committed.
    package var barrier: UInt64 = 0

    private let limits: RedoLimits
    private var phase = Phase.off
    /// Random at each opening, and higher for each redo log, so that no batch of an earlier redo log is replayed.
    private var latestGeneration: UInt64
    private var draftTask: DraftTask?
    /// An `Order.checkpoint` is unanswered. Its draft may not have been renamed yet, so no new draft may be made.
    private var awaitsCheckpoint = false
    private var allowsRedoLog = false
    private var demand = RedoDemand()

    /// Numbers of writes: `committed <= synced <= lastWrite`, and `syncedTold <= synced`.
    private var lastWrite: UInt64 = 0
    private var synced: UInt64 = 0
    private var syncedTold: UInt64 = 0
    private var committed: UInt64 = 0

    /// The writes of the next batch, through `lastWrite`.
    private var gathered = WireWriter()
    /// The batch being written: its last write, and the ticks that it has taken so far.
    private var inFlight: (write: UInt64, ticks: Int)?
    private var isHangUntold = false
    private var space: RedoLogSpace

    /// Tasks that no request is waiting for. They go to the database with the next urgent task or commit.
    private var backlog: [JobTask] = []
    /// Since a commit was last ordered: bytes of writes, and bytes of the redo log.
    private var uncommitted = (writes: 0, redoLog: 0)
    private var orders: [Order] = []

    /// Results that are held back until the write `after` is synced.
    private var staged: Deque<(results: JobResults, after: UInt64)> = []
    /// The last write whose entries were applied before they were on any disk.
    private var awaited: UInt64 = 0

    package init(_ limits: RedoLimits = RedoLimits(), seed: UInt64) {
        self.limits = limits
        latestGeneration = seed
        space = RedoLogSpace(bytes: limits.redoLogBytes)
    }

    /// New writes are staged under a redo checkpoint, so the database cannot refuse them.
    package var isArmed: Bool { if case .armed = phase { true } else { false } }

    /// The file must not be opened again before this batch has ended.
    package var isWriting: Bool { inFlight != nil }
}

// MARK: - Inputs

extension RedoCore {
    /// - Parameter isAwaited: whether a request is waiting for the entries that these tasks apply.
    package mutating func addTasks(_ tasks: [JobTask], isAwaited: Bool) {
        guard !tasks.isEmpty else { return }
        var isUrgent = isAwaited
        var commits = !isArmed
        var isTick = false
        for task in tasks {
            switch task {
            case .write(let write): if !addToBatch(write) { commits = true }
            case .apply, .release: break
            case .read, .fetch, .checksum: isUrgent = true
            case .tidy:
                commits = true
                isTick = true
            }
        }

        if backlog.isEmpty { backlog = tasks } else { backlog += tasks }
        if uncommitted.writes >= limits.transactionBytesMax { commits = true }
        if isUrgent || commits || backlog.count >= limits.backlogMax { orderBacklog(commits: commits) }
        if isTick { tick() }
        maybeArm()
    }

    /// The database has run tasks, and may not have committed them.
    package mutating func stage(_ results: JobResults) {
        if results.awaitsCommit, let write = results.write { awaited = write }
        staged.append((results, awaited))
    }

    /// Notes a commit. `allowsRedoLog` is true if the database is a file that is in use, on a disk with plenty of room.
    package mutating func noteCommit(through write: UInt64?, allowsRedoLog: Bool) {
        committed = max(committed, write ?? 0)
        synced = max(synced, committed)
        self.allowsRedoLog = allowsRedoLog
        space.free(through: committed)
        // The redo log itself may have made the disk tight, so the next one must not follow at once.
        if !allowsRedoLog { dropRedoLog(resting: limits.failureTicks) }
    }

    /// The answer to `DraftTask.make`.
    package mutating func handleDraftResult(isMade: Bool) {
        precondition(phase == .drafting, "no draft is being made")
        phase = .drafted
        if isMade { maybeArm() } else { dropRedoLog(resting: limits.failureTicks) }
    }

    /// The answer to `Order.checkpoint`.
    package mutating func handleCheckpoint(_ generation: UInt64, isStored: Bool) {
        awaitsCheckpoint = false
        guard phase == .arming(generation: generation) else { return }
        guard isStored else { return dropRedoLog(resting: limits.failureTicks) }
        phase = .armed(generation: generation)
        barrier = lastWrite
        space = RedoLogSpace(bytes: limits.redoLogBytes)
    }

    /// A batch counts even if its redo log has been dropped meanwhile, since the commit that removes the redo
    /// checkpoint covers it.
    package mutating func batchEnded(isSynced: Bool) {
        guard let batch = inFlight.take() else { preconditionFailure("no batch is being written") }
        if isSynced { synced = max(synced, batch.write) } else { dropRedoLog(resting: limits.failureTicks) }
    }

    /// Stops writing batches, and orders a commit without a redo checkpoint. From then on only a commit makes a write
    /// count.
    package mutating func dropRedoLog(resting ticks: Int = 1) {
        guard phase != .off else { return }
        demand = RedoDemand(restTicks: ticks)
        switch phase {
        case .off, .drafting: return
        case .drafted: draftTask = .remove
        case .arming, .armed:
            if !backlog.isEmpty { orderBacklog(commits: false) }
            orders.append(.removeCheckpoint)
        }
        phase = .off
        gathered = WireWriter()
    }
}

// MARK: - Outputs

extension RedoCore {
    /// For the redo log's thread; answer with `batchEnded`. Call it before `takeOrders`.
    package mutating func nextBatch() -> RedoBatch? {
        guard case .armed(let generation) = phase, inFlight == nil, !gathered.bytes.isEmpty, committed >= barrier
        else { return nil }
        defer { gathered = WireWriter() }
        guard lastWrite > committed else { return nil }
        let bytes = RedoCodec.batch(gathered.bytes, generation: generation)
        guard let range = space.allot(bytes.count, through: lastWrite) else {
            barrier = lastWrite
            orderBacklog(commits: true)
            return nil
        }

        inFlight = (lastWrite, 0)
        uncommitted.redoLog += range.count
        if uncommitted.redoLog >= limits.redoLogBytes / 2 { orderBacklog(commits: true) }
        return RedoBatch(offset: range.lowerBound, bytes: bytes)
    }

    package mutating func takeOrders() -> [Order] {
        defer { orders = [] }
        return orders
    }

    package mutating func takeDraftTask() -> DraftTask? { draftTask.take() }

    /// The last write that is on the disk, if that has changed. Tell the replica before it gets any results.
    package mutating func takeSynced() -> UInt64? {
        defer { syncedTold = synced }
        return synced > syncedTold ? synced : nil
    }

    /// True once for each batch that hangs.
    package mutating func takeHangReport() -> Bool {
        defer { isHangUntold = false }
        return isHangUntold
    }

    /// Releases results in order, so that a read cannot show changes that a sole voter has not synced.
    package mutating func nextResults() -> JobResults? {
        guard let after = staged.first?.after, after <= synced else { return nil }
        return staged.removeFirst().results
    }
}

// MARK: - Steps

extension RedoCore {
    /// Returns false if the write needs a commit instead.
    private mutating func addToBatch(_ write: RaftWrite) -> Bool {
        precondition(write.number == lastWrite + 1, "write \(write.number) after \(lastWrite) would look like damage")
        lastWrite = write.number
        demand.note(write)
        guard isArmed else { return false }

        let size = write.entries.reduce(0) { $0 + $1.size }
        guard gathered.bytes.count + size <= limits.batchBytesMax else {
            barrier = write.number
            gathered = WireWriter()
            return false
        }
        if gathered.bytes.isEmpty { gathered = WireWriter(capacity: size + 128) }
        RedoCodec.append(write, to: &gathered)
        uncommitted.writes += size
        return true
    }

    private mutating func orderBacklog(commits: Bool) {
        orders.append(.tasks(backlog, commits: commits))
        backlog = []
        if commits { uncommitted = (0, 0) }
    }

    /// A hung batch gives way to commits. If the whole disk hangs, so do those, and `DiskWatch` notices.
    private mutating func tick() {
        demand.tick(limits)
        inFlight?.ticks += 1
        if inFlight?.ticks == limits.hangTicks { isHangUntold = true }
        if (inFlight?.ticks ?? 0) >= limits.hangTicks { dropRedoLog(resting: limits.failureTicks) }
        if demand.isIdle(limits) { dropRedoLog() }
    }

    private mutating func maybeArm() {
        guard phase == .off || phase == .drafted, !awaitsCheckpoint else { return }
        guard allowsRedoLog, !isFrozen, inFlight == nil, demand.isBusy(limits) else { return }
        guard phase == .drafted else {
            phase = .drafting
            draftTask = .make
            return
        }

        awaitsCheckpoint = true
        latestGeneration &+= 1
        phase = .arming(generation: latestGeneration)
        orders.append(.checkpoint(RedoCheckpoint(generation: latestGeneration, write: lastWrite)))
    }
}

extension ArraySlice<RedoCore.Order> {
    /// Removes the first order. Consecutive `tasks` orders are merged into one.
    package mutating func popMerged() -> RedoCore.Order? {
        let order = popFirst()
        guard case .tasks(var tasks, var commits) = order else { return order }
        while case .tasks(let more, let commitsMore) = first {
            tasks += more
            commits = commits || commitsMore
            removeFirst()
        }
        return .tasks(tasks, commits: commits)
    }
}
