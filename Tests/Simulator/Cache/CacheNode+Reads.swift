import Cluster
import Replication

// MARK: - Read leases

extension CacheNode {
    func holdsReadLease(_ partition: PartitionID) -> Bool {
        guard let index = localPartition(of: partition), let giver = leaseGiver(at: index) else { return false }
        if let (ask, peer) = readLeases.ask(giver, at: moment) { ReplicationCodec.append(ask, to: peer, in: &outbox) }
        return readLeases.holds(partition, from: giver, at: moment)
    }

    /// Has the effect of a read in each partition, without adding to the clients' history.
    func renewReadLeases() { for partition in partitions { _ = forwarder.mayRead(partition) } }

    /// Whether a read that arrived at this moment would be answered from the copy. Changes nothing.
    func wouldReadCopy(at index: Int, _ moment: Moment) -> Bool {
        leaseGiver(at: index).map { readLeases.holds(partitions[index], from: $0, at: moment) } ?? false
    }

    private func leaseGiver(at index: Int) -> Int? {
        replicas.isEmpty ? nil : ask(index) { $0.leaseGiver }.flatMap(readLeases.index)
    }

    func received(_ message: ReadLeaseMessage, from sender: CopyID) {
        let mayGrant = isTrusted && core.view?.mayGrantReadLease(to: sender) == true
        let message = mutation.incoming(message, at: moment)
        guard let grant = readLeases.handleMessage(message, from: sender.node, mayGrant: mayGrant, now: now) else {
            return
        }
        ReplicationCodec.append(grant, to: sender.node, in: &outbox)
    }
}
