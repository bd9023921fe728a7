package import Cluster

/// The nodes that hold a partition now, and those that should.
package struct PartitionState: Hashable, Sendable {
    /// Nil if the partition has no living primary.
    package let primary: NodeID?
    /// `.none` if the partition has never had a primary.
    package let primaryEpoch: PrimaryEpoch
    /// The living nodes with a complete copy: first in placement order, then those that the roster no longer lists.
    package let complete: [NodeID]
    /// The nodes that should hold it: the first in placement order that are present and not leaving. The first of them
    /// should be primary.
    package let owners: [NodeID]

    package init(primary: NodeID?, primaryEpoch: PrimaryEpoch, complete: [NodeID], owners: [NodeID]) {
        self.primary = primary
        self.primaryEpoch = primaryEpoch
        self.complete = complete
        self.owners = owners
    }

    /// Whether the primary or the complete copies differ from the owners. False while all nodes are leaving, because
    /// the partition then has nowhere to go.
    package var isMoving: Bool {
        guard let first = owners.first else { return false }
        return primary != first || !hasRightCopies
    }

    /// Whether all owners, and only they, have complete copies.
    var hasRightCopies: Bool { complete.count == owners.count && complete.allSatisfy(owners.contains) }

    /// The nodes that hold it or should hold it, the primary first.
    package var copies: [NodeID] {
        var copies = primary.map { [$0] } ?? []
        for id in owners + complete where !copies.contains(id) { copies.append(id) }
        return copies
    }
}

/// The state of every partition according to the records in force. It is a value, so any loop can read it.
package struct PartitionStates: Sendable {
    private let view: ReplicationView
    private let records: RecordTable
    /// Indexed like `view.order.nodes`. Precomputed, because callers ask for a thousand partitions at a time.
    private let standings: [Standing]

    private struct Standing {
        /// The node with its current boot id. Nil if it is not present.
        let copy: CopyID?
        let stays: Bool
    }

    package init(_ view: ReplicationView, _ records: RecordTable) {
        self.view = view
        self.records = records
        let present = Dictionary(uniqueKeysWithValues: (view.present + [view.own]).map { ($0.node, $0) })
        standings = view.order.nodes.map { Standing(copy: present[$0.id], stays: view.stays($0.id)) }
    }

    package subscript(partition: PartitionID) -> PartitionState {
        let order = view.order.nodeIndexes(of: partition)
        var owners: [NodeID] = []
        for nodeIndex in order where owners.count < view.copies {
            if standings[Int(nodeIndex)].stays { owners.append(view.order.nodes[Int(nodeIndex)].id) }
        }
        guard let record = records[partition] else {
            return PartitionState(primary: nil, primaryEpoch: .none, complete: [], owners: owners)
        }
        var living = record.complete.filter(view.isAlive)
        var complete: [NodeID] = []
        for nodeIndex in order where !living.isEmpty {
            guard let copy = standings[Int(nodeIndex)].copy, let index = living.firstIndex(of: copy) else { continue }
            complete.append(living.remove(at: index).node)
        }
        return PartitionState(
            primary: view.isAlive(record.primary) ? record.primary.node : nil, primaryEpoch: record.primaryEpoch,
            complete: complete + living.map(\.node), owners: owners)
    }

    func hasView(of other: PartitionStates) -> Bool { view == other.view }

    func hasRecord(of other: PartitionStates, _ partition: PartitionID) -> Bool {
        records[partition] == other.records[partition]
    }
}
