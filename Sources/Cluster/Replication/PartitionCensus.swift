package import Cluster

/// How many partitions each node has, and how many are not yet where they belong.
package struct PartitionCensus: Equatable, Sendable {
    package struct Share: Equatable, Sendable {
        /// Whose writes it stamps.
        package var primaries = 0
        /// Of which it holds all besides.
        package var copies = 0
        /// Which it is to hold, and does not yet.
        package var unfilled = 0

        package init(primaries: Int = 0, copies: Int = 0, unfilled: Int = 0) {
            self.primaries = primaries
            self.copies = copies
            self.unfilled = unfilled
        }
    }

    /// Of those that have any.
    package private(set) var shares: [NodeID: Share] = [:]
    package private(set) var moving = 0

    package init() {}

    /// Makes the census of `before` that of `states`. Only what differs is counted: while some partitions move a node
    /// does this ten times a second, and its clients wait as long. `before` nil: this is of nothing yet.
    package mutating func update(from before: PartitionStates?, to states: PartitionStates) {
        let known = before.flatMap { $0.hasView(of: states) ? $0 : nil }
        if known == nil { self = PartitionCensus() }
        for number in 0..<UInt16(PartitionID.count) {
            let partition = PartitionID(rawValue: number)
            if let known {
                guard !known.hasRecord(of: states, partition) else { continue }
                count(known[partition], -1)
            }
            count(states[partition], 1)
        }
        shares = shares.filter { $0.value != Share() }
    }

    /// Adds a state, or takes one away that was added: 1 or -1.
    mutating func count(_ state: PartitionState, _ change: Int) {
        if let primary = state.primary { shares[primary, default: Share()].primaries += change }
        for id in state.complete where id != state.primary { shares[id, default: Share()].copies += change }
        for id in state.owners where !state.complete.contains(id) { shares[id, default: Share()].unfilled += change }
        if state.isMoving { moving += change }
    }
}
