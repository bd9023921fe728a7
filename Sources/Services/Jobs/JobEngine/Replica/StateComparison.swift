package import Raft
import Reactor

/// Asks a copy for a checksum of its tables at the moment when it has applied exactly this entry.
package struct StateProbe: Hashable, Sendable {
    package let position: LogPosition
    /// The first of the jobs that are covered.
    package let first: JobID

    package init(position: LogPosition, first: JobID) {
        self.position = position
        self.first = first
    }
}

package struct StateChecksum: Hashable, Sendable {
    package let probe: StateProbe
    package let value: UInt64

    package init(_ probe: StateProbe, value: UInt64) {
        self.probe = probe
        self.value = value
    }
}

/// A leader's comparison of all copies of its partition (job rule: divergence). It needs no entry in the log, so an
/// idle partition still writes nothing. A pure core.
struct StateComparison: Sendable {
    /// The last round found different tables, and no majority for any of them.
    private(set) var isDisputed = false
    /// Where the next round begins, so that all jobs get their turn.
    var nextJob = JobID.lowest

    private var probe: StateProbe?
    private var values: [RaftMember: UInt64] = [:]
    private var dueAt = MonotonicTime.zero

    private static let interval = Interval.seconds(10)

    /// Begins a round if one is due.
    mutating func begin(_ raft: RaftCore, at now: MonotonicTime) -> StateProbe? {
        guard dueAt <= now else { return nil }
        if values.count > 1 { isDisputed = Set(values.values).count > 1 && majority(of: raft.members) == nil }
        probe = StateProbe(position: raft.log.last, first: nextJob)
        values = [:]
        dueAt = now + Self.interval
        return probe
    }

    /// Returns the members that differ from most voters, each with its own checksum.
    mutating func compareChecksum(
        _ checksum: StateChecksum, from member: RaftMember, of members: RaftMembers
    ) -> [(member: RaftMember, checksum: StateChecksum)] {
        guard checksum.probe == probe else { return [] }
        values[member] = checksum.value
        guard let right = majority(of: members) else { return [] }
        isDisputed = false
        let odd = values.filter { $0.value != right }.sorted { $0.key < $1.key }
        for (member, _) in odd { values[member] = nil }
        return odd.map { ($0.key, StateChecksum(checksum.probe, value: $0.value)) }
    }

    private func majority(of members: RaftMembers) -> UInt64? {
        values.values.first { value in members.hasQuorum { values[$0] == value } }
    }
}
