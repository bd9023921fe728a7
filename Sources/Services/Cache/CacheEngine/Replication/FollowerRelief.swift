import Cluster

/// Decides when one loop evicts for followers that are over their budgets (Cache rule 22: only primaries evict).
///
/// Each acknowledgement of too much pressure is answered with one round of evictions. The drops bring new
/// acknowledgements, so the rounds go on until the follower fits, even if no client writes.
struct FollowerRelief {
    /// Milliseconds between two rounds for one follower.
    static let interval: UInt64 = 10
    /// The most entries that one round visits. A turn of the loop has at most one round.
    static let visitsMax = 4_096

    private struct Follower {
        let node: NodeID
        /// The loop's evictable bytes when the pressure passed 100. Nil while the follower fits.
        var bytesAtStart: Int?
        var isDue = false
        /// The earliest time of its next round, in monotonic milliseconds.
        var nextAt: UInt64 = 0
    }

    /// For each follower, the last records that were under way after its latest round. Until it has acknowledged them,
    /// its pressure is stale, and a follower that lags would cost a round every `interval`.
    var awaited: [NodeID: [(place: Int, sequence: UInt64)]] = [:]
    private var followers: [Follower] = []
    /// The earliest time of any round.
    private var nextAt: UInt64 = 0

    /// When `takeRound` next has work, in monotonic milliseconds.
    var nextDeadline: UInt64 { max(nextAt, firstDue.map { followers[$0].nextAt } ?? .max) }

    /// Notes an acknowledgement, and returns whether it asks for a round. `bytes` is the loop's evictable size.
    mutating func note(_ pressure: UInt8, of node: NodeID, bytes: @autoclosure () -> Int) -> Bool {
        let isPressed = pressure > MemoryLimits.fullPressure
        guard let index = followers.firstIndex(where: { $0.node == node }) else {
            if isPressed { followers.append(Follower(node: node, bytesAtStart: bytes(), isDue: true)) }
            return isPressed
        }
        followers[index].isDue = isPressed
        followers[index].bytesAtStart = isPressed ? followers[index].bytesAtStart ?? bytes() : nil
        return isPressed
    }

    /// Returns the follower to evict for, and the evictable bytes that the loop must keep.
    ///
    /// - Parameters:
    ///   - now: the loop's time, in monotonic milliseconds.
    ///   - versions: the peers' protocol versions. Older followers also report pressure that no eviction relieves.
    mutating func takeRound(now: UInt64, versions: [NodeID: UInt16]) -> (node: NodeID, floor: Int)? {
        guard now >= nextDeadline, let index = firstDue else { return nil }
        nextAt = now + 1
        followers[index].nextAt = now + Self.interval
        followers[index].isDue = false

        let follower = followers[index]
        let isOlder = versions[follower.node, default: 0] < Hello.versionWithRelief
        return (follower.node, isOlder ? (follower.bytesAtStart ?? 0) / 2 : 0)
    }

    /// Repeats a round that has dropped nothing, since no acknowledgement will follow it.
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
