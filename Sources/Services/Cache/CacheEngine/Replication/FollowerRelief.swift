import Cluster
import Reactor

/// Decides when one loop evicts for followers that are over their budgets (cache rule: eviction; only primaries evict).
///
/// A follower reports its memory use in each acknowledgement, and unasked while it is over its budget. Such a report
/// triggers one round of evictions. The follower acknowledges those evictions too, so the rounds go on until it is
/// within its budget.
struct FollowerRelief {
    /// The time between two rounds for one follower.
    static let interval = Interval.milliseconds(10)
    /// The most entries that one round visits. A turn of the loop has at most one round.
    static let visitsMax = 4_096

    private struct Follower {
        let node: NodeID
        var isDue = false
        /// The earliest time of the next round of evictions for this follower.
        var nextAt = MonotonicTime.zero
    }

    /// For each follower, the records that it must acknowledge before the next round of evictions. Until then its
    /// reported memory use is out of date, so a slow follower would otherwise trigger a round every `interval`.
    var awaited: [NodeID: [(localPartition: Int, sequence: UInt64)]] = [:]
    private var followers: [Follower] = []
    /// The earliest time of the next round for any follower.
    private var nextAt = MonotonicTime.zero

    /// When `takeDueFollower` next has work.
    var nextDeadline: MonotonicTime { max(nextAt, firstDue.map { followers[$0].nextAt } ?? .never) }

    /// Records the memory use that a follower has reported, and returns whether it calls for a round of evictions.
    mutating func recordPressure(_ pressure: UInt8, of node: NodeID) -> Bool {
        let isPressed = pressure > MemoryLimits.fullPressure
        guard let index = followers.firstIndex(where: { $0.node == node }) else {
            if isPressed { followers.append(Follower(node: node, isDue: true)) }
            return isPressed
        }
        followers[index].isDue = isPressed
        return isPressed
    }

    /// Returns the follower to evict for. `now` is the loop's time.
    mutating func takeDueFollower(now: MonotonicTime) -> NodeID? {
        guard now >= nextDeadline, let index = firstDue else { return nil }
        nextAt = now + .milliseconds(1)
        followers[index].nextAt = now + Self.interval
        followers[index].isDue = false
        return followers[index].node
    }

    /// Schedules another round after a round that evicted nothing, since no acknowledgement will arrive to trigger it.
    mutating func repeatRound(for node: NodeID) {
        for index in followers.indices where followers[index].node == node { followers[index].isDue = true }
    }

    /// Forgets the followers that are not among `nodes`.
    mutating func keep(_ nodes: [NodeID]) {
        followers.removeAll { !nodes.contains($0.node) }
        awaited = awaited.filter { nodes.contains($0.key) }
    }

    private var firstDue: Int? {
        followers.indices.lazy.filter { followers[$0].isDue }.min { followers[$0].nextAt < followers[$1].nextAt }
    }
}
