package import Cluster

/// Who has a partition now.
package struct PartitionState: Hashable, Sendable {
    /// Nil: nobody that lives reigns.
    package let primary: NodeID?
    /// None: nobody ever reigned.
    package let reign: Reign
    /// Who holds all of it, in the order of placement, then those that the roster no longer has; nobody that is not
    /// there.
    package let complete: [NodeID]
    /// Who is to have it, the first of them as primary: the first of the order that are there and stay.
    package let owners: [NodeID]

    package init(primary: NodeID?, reign: Reign, complete: [NodeID], owners: [NodeID]) {
        self.primary = primary
        self.reign = reign
        self.complete = complete
        self.owners = owners
    }

    /// It is not yet, or no longer, where it belongs. While all nodes leave there is no such place, and nothing moves.
    package var isMoving: Bool {
        guard let first = owners.first else { return false }
        return primary != first || complete.count != owners.count || !complete.allSatisfy(owners.contains)
    }

    /// Who holds it or is to hold it, the primary first.
    package var copies: [NodeID] {
        var copies = primary.map { [$0] } ?? []
        for id in owners + complete where !copies.contains(id) { copies.append(id) }
        return copies
    }
}

/// Who has each partition, as the records in force tell it: a value, to be read on any loop.
package struct PartitionStates: Sendable {
    private let view: ReplicationView
    private let records: RecordTable
    /// By the places of `view.order`: this is asked for a thousand partitions at a time.
    private let standings: [Standing]

    private struct Standing {
        /// In this start of the node; nil: it is not there.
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
        let order = view.order.places(of: partition)
        var owners: [NodeID] = []
        for place in order where owners.count < view.copies {
            if standings[Int(place)].stays { owners.append(view.order.nodes[Int(place)].id) }
        }
        guard let record = records[partition] else {
            return PartitionState(primary: nil, reign: .none, complete: [], owners: owners)
        }
        var living = record.complete.filter(view.isAlive)
        var complete: [NodeID] = []
        for place in order where !living.isEmpty {
            guard let copy = standings[Int(place)].copy, let index = living.firstIndex(of: copy) else { continue }
            complete.append(living.remove(at: index).node)
        }
        return PartitionState(
            primary: view.isAlive(record.primary) ? record.primary.node : nil, reign: record.reign,
            complete: complete + living.map(\.node), owners: owners)
    }

    func hasView(of other: PartitionStates) -> Bool { view == other.view }

    func hasRecord(of other: PartitionStates, _ partition: PartitionID) -> Bool {
        records[partition] == other.records[partition]
    }
}
