/// Ranks all roster nodes for each partition: its roster owners, primary first, then their stand-ins. The order depends
/// only on the roster and the cluster's name, not on which nodes are present, so it is the same on every machine.
///
/// It is computed once per roster, because it costs far more than the `Placement` that each membership change needs.
package struct PlacementOrder: Equatable, Sendable {
    /// Sorted by id. Other arrays name a node by its index here.
    package let nodes: [PlacementNode]
    /// The number of roster owners per partition: `replicas`, or the number of nodes if that is lower.
    package let rosterOwnerCount: Int
    /// `nodes.count` indexes for each partition, one after the other.
    private let nodeIndexes: [UInt16]

    package static let nodesMax = 1_000

    /// - Parameters:
    ///   - nodes: 1 to 1,000, in any order, each id once.
    ///   - replicas: the total number of copies, including the primary; at least 1.
    package init(nodes: [PlacementNode], replicas: Int, seed: PlacementSeed) {
        let sorted = nodes.sorted { $0.id < $1.id }
        precondition((1...Self.nodesMax).contains(sorted.count), "\(sorted.count) nodes")
        precondition(Set(sorted.map(\.id)).count == sorted.count, "an id occurs twice")
        precondition(replicas >= 1, "\(replicas) replicas")
        self.nodes = sorted
        rosterOwnerCount = min(replicas, sorted.count)
        let scores = sorted.map { RendezvousScores.scores(of: $0, count: PartitionID.count, seed: seed) }
        let claims = RendezvousScores.claims(by: scores)
        var chosen = RosterOwners(nodes: sorted, owners: rosterOwnerCount, scores: scores, claims: claims)
        chosen.assignRoles()
        var indexes: [UInt16] = []
        indexes.reserveCapacity(PartitionID.count * sorted.count)
        for (owners, claims) in zip(chosen.table, claims) {
            indexes += owners
            indexes += claims.lazy.filter { !owners.contains($0) }
        }
        self.nodeIndexes = indexes
    }

    /// The indexes of all nodes: the primary, then the other roster owners, then the rest.
    package func nodeIndexes(of partition: PartitionID) -> ArraySlice<UInt16> {
        let start = Int(partition.rawValue) * nodes.count
        return nodeIndexes[start..<start + nodes.count]
    }

    package func rosterOwnerIndexes(of partition: PartitionID) -> ArraySlice<UInt16> {
        nodeIndexes(of: partition).prefix(rosterOwnerCount)
    }

    /// The owners of `partition` when all nodes are present, primary first.
    package func rosterOwners(of partition: PartitionID) -> [NodeID] {
        rosterOwnerIndexes(of: partition).map { nodes[Int($0)].id }
    }

    /// All nodes, the roster owners first.
    package func nodes(of partition: PartitionID) -> [NodeID] { nodeIndexes(of: partition).map { nodes[Int($0)].id } }
}
