import Cluster
import DequeModule
package import Raft

/// A leader's plain appends to durable groups (Job rule 59). Their answers follow from the groups' rows, so they are
/// answered when Raft commits them, and applied later, many at a time.
package struct DurableFastPath: Sendable {
    struct Append: Sendable {
        let ticket: UInt64
        let position: LogPosition
        let group: UInt8
        /// After the append.
        let state: DurableLogState
    }

    /// The last entry that may change a group in another way. Until it is applied, only the copy knows the rows.
    package var barrier = LogIndex.zero
    /// The last entry that is not such an append, so that somebody may wait for it to be applied.
    private(set) var lastOther = LogIndex.zero
    /// At most one for each group.
    private var uncommitted: Deque<Append> = []
    /// Each group's last committed one.
    private var latest: [UInt8: Append] = [:]

    /// A group's state as of the last `takeCommitted`. Nil: only the copy knows it.
    func state(of group: UInt8, _ status: borrowing JobDatabaseStatus) -> DurableLogState? {
        guard status.isUsed, status.applied >= barrier else { return nil }
        if let latest = latest[group], latest.position.index > status.applied { return latest.state }
        return status.groups[group]?.state
    }

    /// The state that `DurableTables` will answer with. Nil: it is not a plain append, or the answer is not certain.
    func predict(_ call: DurableLogCall, _ status: borrowing JobDatabaseStatus) -> DurableLogState? {
        guard case .append(let append) = call.request, append.base.isEmpty, append.seals == nil,
            !uncommitted.contains(where: { $0.group == call.group }), var state = state(of: call.group, status),
            !state.hasGarbage, append.epoch == state.epoch, append.number == state.last + 1
        else { return nil }
        state.last = append.number
        state.size = append.size
        return state
    }

    mutating func add(_ append: Append) { uncommitted.append(append) }

    mutating func note(_ write: RaftWrite) {
        let other = write.entries.last { entry in !uncommitted.contains { $0.position.index == entry.index } }
        lastOther = other?.index ?? lastOther
    }

    mutating func takeCommitted(through index: LogIndex) -> Append? {
        guard let first = uncommitted.first, first.position.index <= index else { return nil }
        latest[first.group] = first
        return uncommitted.removeFirst()
    }

    /// Trusts nothing until the log is applied through `last`. Returns the tickets of the appends that it forgets.
    mutating func reset(through last: LogIndex) -> [UInt64] {
        defer {
            barrier = last
            lastOther = last
            uncommitted = []
            latest = [:]
        }
        return uncommitted.map(\.ticket)
    }
}
