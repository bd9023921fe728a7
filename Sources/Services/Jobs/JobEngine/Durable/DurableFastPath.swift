import Cluster
import DequeModule
package import Raft

/// Tracks a leader's plain appends to durable databases (job rule: early responses). Their answers can be predicted
/// from the databases' rows, so they are answered when Raft commits them, and applied later in batches.
package struct DurableFastPath: Sendable {
    struct Append: Sendable {
        let ticket: UInt64
        let position: LogPosition
        let database: UInt8
        /// The state after the append.
        let state: DurableLogState
    }

    /// The last entry that may change a durable database outside the fast path. Until it is applied, only `JobDatabase`
    /// knows the rows.
    package var barrier = LogIndex.zero
    /// The last entry that may change an epoch: a claim, or any entry of an earlier term. `epochBarrier <= barrier`.
    private var epochBarrier = LogIndex.zero
    /// The last entry that did not take the fast path, so a request may be waiting for it to be applied.
    private(set) var lastOther = LogIndex.zero
    /// At most one for each durable database.
    private(set) var uncommitted: Deque<Append> = []
    /// The last committed append of each durable database.
    private var latest: [UInt8: Append] = [:]

    /// Returns a durable database's state as of the last `takeCommitted`, or nil if only `JobDatabase` knows it.
    func state(of database: UInt8, _ status: borrowing JobDatabaseStatus) -> DurableLogState? {
        status.applied >= barrier ? answeredState(of: database, status) : nil
    }

    /// Returns the state after the last append that was answered, or nil if the epoch may have changed since. It is
    /// enough for a check, because the appends that wait for the disk's thread are then the same primary's.
    func answeredState(of database: UInt8, _ status: borrowing JobDatabaseStatus) -> DurableLogState? {
        guard status.isUsed, status.applied >= epochBarrier else { return nil }
        if let latest = latest[database], latest.position.index > status.applied { return latest.state }
        return status.databases[database]?.state
    }

    /// Predicts the state that `DurableTables` will answer with. Returns nil if the call is not a plain append, or the
    /// answer is uncertain.
    func predict(_ call: DurableLogCall, _ status: borrowing JobDatabaseStatus) -> DurableLogState? {
        guard case .append(let append) = call.request, append.base.isEmpty, append.seals == nil,
            !uncommitted.contains(where: { $0.database == call.database }),
            var state = state(of: call.database, status),
            !state.hasGarbage, append.epoch == state.epoch, append.number == state.last + 1
        else { return nil }
        state.last = append.number
        state.size = append.size
        return state
    }

    mutating func add(_ append: Append) { uncommitted.append(append) }

    /// Notes an entry that has no prediction.
    mutating func addSlow(_ call: DurableLogCall, at index: LogIndex) {
        barrier = index
        if call.request == .claim { epochBarrier = index }
    }

    mutating func trackOtherEntries(_ write: RaftWrite) {
        let other = write.entries.last { entry in !uncommitted.contains { $0.position.index == entry.index } }
        lastOther = other?.index ?? lastOther
    }

    mutating func takeCommitted(through index: LogIndex) -> Append? {
        guard let first = uncommitted.first, first.position.index <= index else { return nil }
        latest[first.database] = first
        return uncommitted.removeFirst()
    }

    /// Predicts nothing until the log is applied through `last`. Returns the tickets of the appends that it forgets.
    mutating func reset(through last: LogIndex) -> [UInt64] {
        defer {
            barrier = last
            epochBarrier = last
            lastOther = last
            uncommitted = []
            latest = [:]
        }
        return uncommitted.map(\.ticket)
    }
}
