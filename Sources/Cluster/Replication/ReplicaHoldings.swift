/// How it stands with what a node holds, in numbers of partitions.
package struct ReplicaHoldings: Equatable, Sendable {
    /// Their home is here, and something of them may be missing.
    package var lacking = 0
    /// They would lose something, or a copy that they can have, if this node were gone.
    package var needing = 0

    package init(lacking: Int = 0, needing: Int = 0) {
        self.lacking = lacking
        self.needing = needing
    }

    package static func + (one: Self, other: Self) -> Self {
        Self(lacking: one.lacking + other.lacking, needing: one.needing + other.needing)
    }
}
