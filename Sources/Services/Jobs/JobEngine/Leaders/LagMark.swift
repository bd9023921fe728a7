package import Cluster
import Raft

/// The index up to which every sound copy of a job partition has the log: the leader's last index of two ticks ago.
/// Under load, each copy lacks the newest entries, so the leader's current index would say nothing.
///
/// A copy that was away gets no such allowance for what it missed, which may be a large burst of the last second.
package struct LagMark: Sendable {
    /// The leader's last index at the latest ticks, oldest first. It begins with the earliest one seen.
    private var indexes: [UInt64] = []
    private var latest: UInt64?
    /// The end of the log when each node's copy was last seen not open, and the ticks since.
    private var absences: [NodeID: (index: UInt64, ticks: Int)] = [:]

    /// After this many ticks, `indexes` covers an absence, even if the leader's report was a tick old.
    private static let absenceTicks = 4

    package init() {}

    /// The index that a node's copy must have. Nil until a leader has been seen.
    package func index(for node: NodeID) -> UInt64? { indexes.first.map { max($0, absences[node]?.index ?? 0) } }

    package mutating func note(_ view: JobPartitionView) {
        guard let last = view.lastIndex else { return }
        if indexes.isEmpty { indexes = [last] }
        latest = last
        for member in view.members.all where !view.isOpen(member) {
            // This node's own copy may be newer than the leader's report.
            absences[member.id] = (view.copies.values.reduce(last) { max($0, $1.last.index.rawValue) }, 0)
        }
    }

    /// Call it once for each round of reports.
    package mutating func tick() {
        guard let latest else { return }
        indexes = indexes.suffix(2) + [latest]
        absences = absences.compactMapValues { $0.ticks < Self.absenceTicks ? ($0.index, $0.ticks + 1) : nil }
    }
}
