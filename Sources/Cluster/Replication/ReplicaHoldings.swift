/// Counts the partitions that a node has yet to receive, and those that still depend on it.
package struct ReplicaHoldings: Equatable, Sendable {
    /// Partitions of which this node is a roster owner, but whose contents here may be incomplete.
    package var lacking = 0
    /// Partitions that would lose data, or have fewer copies than they could, if this node left.
    package var needing = 0

    package init(lacking: Int = 0, needing: Int = 0) {
        self.lacking = lacking
        self.needing = needing
    }

    package static func + (one: Self, other: Self) -> Self {
        Self(lacking: one.lacking + other.lacking, needing: one.needing + other.needing)
    }
}
