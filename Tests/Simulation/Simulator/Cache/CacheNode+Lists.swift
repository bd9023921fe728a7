import Cluster
import Replication

/// One new version of one list.
struct ListVersion: Sendable {
    let key: UInt64
    let version: Version
    /// Nil: the key had neither an entry nor a tombstone.
    let parent: Version?
    let content: ReplicaEntry.Content
}

// MARK: - Operations on the two lists of a partition

extension CacheNode {
    func runOnLists(_ operation: CacheOperation, as number: ForwardNumber) {
        guard let index = localPartition(of: operation.partition) else { preconditionFailure("a route to no replica") }
        var outcome = CacheOutcome()
        outcome.operation = operation.number
        let parents = CacheLayout.lists.map { stores[index].version(of: $0) }
        changes = change(operation, in: &stores[index])
        let versions = changes.map { entry in
            ListVersion(
                key: entry.keyHash, version: entry.version,
                parent: parents[entry.keyHash == CacheLayout.lists[0] ? 0 : 1],
                content: stores[index].held[entry.keyHash]!.content)
        }
        if let own = versions.first(where: { $0.key == operation.key }) {
            (outcome.version, outcome.isWritten) = (own.version, true)
            news.append(.listsChanged(operation.number, versions, hearsMajority: hearsMajority))
        }
        forwarder.handleOutcome(number, outcome.bytes, changesStructure: true)
    }

    private func change(_ operation: CacheOperation, in store: inout NaiveReplicaStore) -> [ReplicaEntry] {
        let (key, other) = (operation.key, CacheLayout.lists.first { $0 != operation.key }!)
        let (own, others) = (store.list(key).elements, store.list(other).elements)
        let version = store.lift(clock.stamp(now: moment.wall), over: CacheLayout.lists)
        switch operation.kind {
        case .push: return [store.change(key, from: key, appending: [operation.number], version)]
        case .pop where !own.isEmpty:
            return [store.change(key, from: key, removing: operation.number % 16 == 0 ? 40 : 1, version)]
        case .move where !others.isEmpty:
            return [
                store.change(other, from: other, removing: 1, version),
                store.change(key, from: key, appending: [others[0]], version),
            ]
        case .rename where !others.isEmpty:
            let renamed = store.change(key, from: other, version)
            // The drop goes first, so that a copy has to look up the base before it applies anything.
            return [store.change(other, from: other, removing: .max, version), renamed]
        case .pop, .move, .rename, .get, .put, .delete, .increment, .compareAndSet, .expire: return []
        }
    }

    private var hearsMajority: Bool {
        guard let view = core.view else { return false }
        return (1 + view.peers.count { $0.isPresent && $0.link != nil }) * 2 > view.order.nodes.count
    }

    func mayLackEntries(in partition: PartitionID) -> Bool {
        localPartition(of: partition).map { index in ask(index) { $0.mayLackEntries } } ?? false
    }

    func hasWholeContents(of partition: PartitionID) -> Bool {
        localPartition(of: partition).map { index in ask(index) { $0.hasWholeContents } } ?? false
    }
}
