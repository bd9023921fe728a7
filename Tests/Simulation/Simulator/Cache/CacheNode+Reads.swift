import Cluster
import Reactor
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

    func cacheAccess(of partition: PartitionID, since arrival: Moment?) -> CacheAccess {
        guard let index = localPartition(of: partition) else { return .soon }
        let grant = ask(index) { $0.cacheGrant }
        guard grant.needed > 0, !mutation.servesWithoutLease else { return grant.access }
        renewMajorityLease()
        if majorityLease.holds(grant, of: partition, since: arrival ?? moment) { return .open }
        awaitingLease.insert(index)
        return .soon
    }

    var inputMoment: Moment { moment }

    private func renewMajorityLease() {
        if majorityLease.isAskDue(at: now), let view = core.view { majorityLease.ask(into: &outbox, view, at: moment) }
    }

    func received(_ message: ReadLeaseMessage, from sender: CopyID) {
        guard let view = core.view else { return }
        guard message.purpose == .copy else {
            if let grant = majorityLease.handleMessage(message, from: sender, view, now: now) {
                ReplicationCodec.append(grant, to: sender.node, in: &outbox)
            } else {
                rerouted += awaitingLease.sorted()
                awaitingLease = []
            }
            return
        }
        if case .ask = message, MajorityLease.readLeasesNeedMajority(in: view) { renewMajorityLease() }
        let mayGrant =
            isTrusted && view.mayGrantReadLease(to: sender) && majorityLease.allowsGrant(in: view, at: moment)
        let message = mutation.incoming(message, at: moment)
        guard let grant = readLeases.handleMessage(message, from: sender.node, mayGrant: mayGrant, now: now) else {
            return
        }
        ReplicationCodec.append(grant, to: sender.node, in: &outbox)
    }
}
