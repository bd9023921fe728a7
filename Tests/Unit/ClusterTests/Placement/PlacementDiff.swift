import Cluster

/// The ownership changes between two placement tables.
struct PlacementDiff: Equatable, Sendable {
    struct Change: Equatable, Sendable {
        let partition: PartitionID
        /// Nil: there was, or is, no node.
        let primaryBefore: NodeID?
        let primaryAfter: NodeID?
        /// The nodes that gained and lost the partition, in owner order.
        let gained: [NodeID]
        let lost: [NodeID]

        var movesPrimary: Bool { primaryBefore != primaryAfter }
    }

    /// In the order of partitions, those with another primary or other owners. A change among copies of which one comes
    /// first is none.
    let changes: [Change]

    init(from before: Placement, to after: Placement) {
        changes = PartitionID.all.compactMap { partition in
            let old = before.owners(of: partition)
            let new = after.owners(of: partition)
            guard old != new else { return nil }
            let change = Change(
                partition: partition, primaryBefore: old.first, primaryAfter: new.first,
                gained: new.filter { !old.contains($0) }, lost: old.filter { !new.contains($0) })
            return change.movesPrimary || !change.gained.isEmpty || !change.lost.isEmpty ? change : nil
        }
    }

    var isEmpty: Bool { changes.isEmpty }
    /// Copies of a partition that somebody has to fetch.
    var gainedCount: Int { changes.reduce(0) { $0 + $1.gained.count } }
    var primariesMoved: Int { changes.count(where: \.movesPrimary) }
}
