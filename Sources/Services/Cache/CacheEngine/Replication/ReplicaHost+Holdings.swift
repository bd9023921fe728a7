import Cluster
import Reactor
package import Replication

extension ReplicaHost {
    /// A summary of the partition copies that this loop holds, or nil before the first view of the cluster.
    package var holdings: ReplicaHoldings? {
        loop.assertInLoop()
        guard !replicas.isEmpty else { return nil }
        var holdings = ReplicaHoldings()
        for localPartition in replicas.indices {
            if withReplica(localPartition, { $0.isLacking }) { holdings.lacking += 1 }
            if withReplica(localPartition, { isNeeded($0, shard.store(of: $0.partition)) }) { holdings.needing += 1 }
        }
        return holdings
    }

    // These two helpers turn an `any ReplicaStore` into the concrete type that the replica's generic methods need.

    private func isNeeded(_ replica: borrowing PartitionReplica, _ store: some ReplicaStore) -> Bool {
        replica.isNeeded(store)
    }

    func repetition(
        of id: WriteID, _ replica: borrowing PartitionReplica, _ store: some ReplicaStore
    ) -> ReplicaRecord? { replica.repetition(of: id, store) }
}
