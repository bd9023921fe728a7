package import Cluster

/// Counts the partitions on each node, and those that are not yet where they belong.
package struct PartitionCounts: Equatable, Sendable {
    package struct Share: Equatable, Sendable {
        /// Partitions of which the node is primary.
        package var primaries = 0
        /// Other partitions of which it holds a complete copy.
        package var copies = 0
        /// Partitions that it owns but does not hold completely yet.
        package var unfilled = 0

        package init(primaries: Int = 0, copies: Int = 0, unfilled: Int = 0) {
            self.primaries = primaries
            self.copies = copies
            self.unfilled = unfilled
        }
    }

    /// Nodes whose counts are all zero are left out.
    package private(set) var shares: [NodeID: Share] = [:]
    /// The number of partitions for which `PartitionState.isMoving` is true.
    package private(set) var moving = 0
    /// Those of `moving` that are homes of durable databases and only wait for their first owner to take the role, by
    /// that owner. It may decline for good (durable rule: fitness).
    package private(set) var homesOffered: [NodeID: Int] = [:]

    private static let durableHomes = Set(DatabaseID.allDurable.compactMap(\.partition?.home))

    package init() {}

    /// Updates the counts of `before` to those of `states`. If the view is the same, only partitions whose record has
    /// changed are recounted: a node does this ten times a second while partitions move, and its clients wait
    /// meanwhile. Pass nil as `before` for the first count.
    package mutating func update(from before: PartitionStates?, to states: PartitionStates) {
        let known = before.flatMap { $0.hasView(of: states) ? $0 : nil }
        if known == nil { self = PartitionCounts() }
        for number in 0..<UInt16(PartitionID.count) {
            let partition = PartitionID(rawValue: number)
            if let known {
                guard !known.hasRecord(of: states, partition) else { continue }
                count(known[partition], -1, isDurableHome: Self.durableHomes.contains(partition))
            }
            count(states[partition], 1, isDurableHome: Self.durableHomes.contains(partition))
        }
        shares = shares.filter { $0.value != Share() }
        homesOffered = homesOffered.filter { $0.value != 0 }
    }

    /// Adds a state to the counts if `change` is 1, or removes one that was added if it is -1.
    mutating func count(_ state: PartitionState, _ change: Int, isDurableHome: Bool = false) {
        if let primary = state.primary { shares[primary, default: Share()].primaries += change }
        for id in state.complete where id != state.primary { shares[id, default: Share()].copies += change }
        for id in state.owners where !state.complete.contains(id) { shares[id, default: Share()].unfilled += change }
        guard state.isMoving else { return }
        moving += change
        if isDurableHome, state.primary != nil, state.hasRightCopies {
            homesOffered[state.owners[0], default: 0] += change
        }
    }
}
