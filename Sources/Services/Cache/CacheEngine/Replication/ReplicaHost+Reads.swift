package import Cluster
import Reactor
package import Replication

/// A follower answers reads only under a lease from its primary (cache rule: read leases). This extension sends and
/// receives the messages for `ReadLeases`. It also holds back notifications, such as keyspace events, that must not
/// arrive before the values they announce.
extension ReplicaHost {
    package func holdsReadLease(_ partition: PartitionID) -> Bool {
        guard let giver = summaries[localPartition(of: partition)].leaseGiver else { return false }
        let moment = moment
        if let (ask, peer) = readLeases.ask(giver, at: moment) { send(ask, to: peer) }
        return readLeases.holds(partition, from: giver, at: moment) && !memory.isOverfull
            && !(memory.isNearlyFull && isSampled)
    }

    /// Whether the current read is among those forwarded to the primary when memory is nearly full, which holds for one
    /// in eight of the loop's inputs. The input count is hashed, because otherwise a client that alternates with others
    /// might be picked always or never.
    private var isSampled: Bool { (loop.inputCount &* 0x9E37_79B9_7F4A_7C15) >> 61 == 0 }

    func handleReadLease(_ message: ReadLeaseMessage, from sender: CopyID) {
        guard let view = clusterView.view else { return }
        guard message.purpose == .copy else { return handleMajorityLease(message, from: sender, view) }
        if case .ask = message, MajorityLease.readLeasesNeedMajority(in: view) { renewMajorityLease() }
        let mayGrant =
            trust.isTrusted && view.mayGrantReadLease(to: sender) && majorityLease.allowsGrant(in: view, at: moment)
        guard let grant = readLeases.handleMessage(message, from: sender.node, mayGrant: mayGrant, now: ranAt) else {
            return
        }
        send(grant, to: sender.node)
    }

    private func handleMajorityLease(_ message: ReadLeaseMessage, from sender: CopyID, _ view: ReplicationView) {
        if let grant = majorityLease.handleMessage(message, from: sender, view, now: ranAt) {
            send(grant, to: sender.node)
        }
        guard case .grant = message, !awaitingLease.isEmpty else { return }
        for partition in awaitingLease { notifications.noteRouteChange(of: partition) }
        awaitingLease.removeAll(keepingCapacity: true)
    }

    package func cacheAccess(of partition: PartitionID, since arrival: Moment?) -> CacheAccess {
        let localPartition = localPartition(of: partition)
        guard summaries[localPartition].cacheGrant.needed > 0 else {
            return summaries[localPartition].cacheGrant.access
        }
        if majorityLease.isAskDue(at: ranAt) { renewMajorityLease() }
        if majorityLease.holds(summaries[localPartition].cacheGrant, of: partition, since: arrival ?? moment) {
            return .open
        }
        awaitingLease.insert(partition)
        return .soon
    }

    package var inputMoment: Moment {
        checkStallAfterInput()
        return moment
    }

    private func renewMajorityLease() {
        guard majorityLease.isAskDue(at: ranAt), let view = clusterView.view else { return }
        majorityLease.ask(into: &outbox, view, at: moment)
        endTurn()
    }

    private func send(_ message: ReadLeaseMessage, to peer: NodeID) {
        ReplicationCodec.append(message, to: peer, in: &outbox)
        endTurn()
    }

    /// Runs `effect` once a read at any node would see the partition's changes so far. For a durable database, it waits
    /// until the log has stored the changes, and never runs `effect` if that fails. Do not call it from within a
    /// command.
    package func whenStored(in partition: PartitionID, bytes: Int, _ effect: @escaping () -> Void) {
        guard !partition.isDurable else {
            commitDrops()
            durableHosts[partition]?.holdReply(.effect(effect), bytes: bytes)
            return
        }
        guard Int(partition.rawValue) % loopCount == loop.index, !replicas.isEmpty,
            let unused = heldEffects.makeToken(forBytes: bytes)
        else { return effect() }
        let localPartition = localPartition(of: partition)
        guard let token = replicas[localPartition].awaitPending(token: unused, at: moment) else { return effect() }
        heldEffects.hold(effect, bytes: bytes, until: token)
        note(dirty: localPartition)
    }

    /// Runs the effects that wait for `token`. Returns false if the token belongs to a request instead.
    func runHeldEffects(_ token: WriteToken) -> Bool {
        guard let held = heldEffects.take(for: token) else { return false }
        for (effect, bytes) in held {
            heldEffects.noteRun(ofBytes: bytes)
            effect()
        }
        return true
    }
}
