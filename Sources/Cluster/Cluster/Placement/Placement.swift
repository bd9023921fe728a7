import Reactor

/// The current owners of each partition: the roster's placement order without the absent nodes.
///
/// Nodes with the same roster and the same absent members compute the same table and epoch.
package struct Placement: Sendable {
    package let order: PlacementOrder
    /// Identifies the table: tables with the same epoch are equal (except for one chance in 2^53). Never 0, and below
    /// 2^53 so that JSON represents it exactly.
    package let epoch: UInt64
    /// The number of owners per partition: the number of roster owners, or of present nodes if that is lower.
    package let ownerCount: Int
    /// `ownerCount` indexes for each partition, the primary first.
    private let owners: [UInt16]

    /// - Parameter absent: nodes that own nothing for now. Ids outside the roster are ignored.
    package init(order: PlacementOrder, skipping absent: Set<NodeID> = []) {
        self.order = order
        let isAbsent = order.nodes.map { absent.contains($0.id) }
        let present = isAbsent.count { !$0 }
        ownerCount = min(order.rosterOwnerCount, present)
        var owners: [UInt16] = []
        owners.reserveCapacity(PartitionID.count * ownerCount)
        for partition in PartitionID.all {
            owners += order.nodeIndexes(of: partition).lazy.filter { !isAbsent[Int($0)] }.prefix(ownerCount)
        }
        self.owners = owners
        epoch = Self.epoch(order: order, ownerCount: ownerCount, owners: owners)
    }

    /// The low 53 bits of XXH3 with seed 0, or 1 if they are all zero. The input is the sorted ids, each followed by a
    /// zero byte; the counts of roster owners and of owners, one byte each; and for each partition the indexes of its
    /// roster owners, then of its owners, two bytes each, little-endian.
    private static func epoch(order: PlacementOrder, ownerCount: Int, owners: [UInt16]) -> UInt64 {
        var bytes: [UInt8] = []
        for node in order.nodes {
            bytes += node.id.text.utf8
            bytes.append(0)
        }
        bytes.append(UInt8(truncatingIfNeeded: order.rosterOwnerCount))
        bytes.append(UInt8(truncatingIfNeeded: ownerCount))
        func append(_ index: UInt16) {
            bytes.append(UInt8(truncatingIfNeeded: index))
            bytes.append(UInt8(truncatingIfNeeded: index >> 8))
        }
        for partition in PartitionID.all {
            for index in order.rosterOwnerIndexes(of: partition) { append(index) }
            let start = Int(partition.rawValue) * ownerCount
            for index in owners[start..<start + ownerCount] { append(index) }
        }
        return max(1, XXH3.hash(bytes.span, seed: 0) & (1 << 53 - 1))
    }

    private func nodeIndexes(of partition: PartitionID) -> ArraySlice<UInt16> {
        let start = Int(partition.rawValue) * ownerCount
        return owners[start..<start + ownerCount]
    }

    /// The partition's owners, primary first.
    package func owners(of partition: PartitionID) -> [NodeID] {
        nodeIndexes(of: partition).map { order.nodes[Int($0)].id }
    }
}

extension Placement: Equatable {
    package static func == (left: Placement, right: Placement) -> Bool {
        left.epoch == right.epoch && left.ownerCount == right.ownerCount && left.owners == right.owners
            && left.order == right.order
    }
}
