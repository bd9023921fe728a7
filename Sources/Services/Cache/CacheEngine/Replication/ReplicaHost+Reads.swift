package import Cluster
import Reactor
import Replication

/// A follower answers reads only under a lease from its primary (Cache rule 40). This extension sends and receives the
/// messages for `ReadLeases`. It also holds back notifications, such as keyspace events, that must not arrive before
/// the values they announce.
extension ReplicaHost {
    /// Side effects of writes, such as keyspace events, that are held back until the writes have reached the copies.
    struct HeldEffects {
        var byToken: [WriteToken: [(effect: () -> Void, bytes: Int)]] = [:]
        var bytes = 0
        /// The last token given to an effect. Effect tokens have the highest bit set, so they never collide with the
        /// tokens of requests, whose top bits are a loop's index.
        var lastToken: UInt64 = 1 << 63

        /// Once this many bytes are held, further effects run at once.
        static let bytesMax = 16 << 20
    }

    package func holdsReadLease(_ partition: PartitionID) -> Bool {
        guard let giver = reviews[localPartition(of: partition)].leaseGiver else { return false }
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
        let mayGrant = trust.isTrusted && view?.mayGrantReadLease(to: sender) == true
        guard let grant = readLeases.handleMessage(message, from: sender.node, mayGrant: mayGrant, now: ranAt) else {
            return
        }
        send(grant, to: sender.node)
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
            heldEffects.bytes + bytes <= HeldEffects.bytesMax
        else { return effect() }
        heldEffects.lastToken += 1
        let localPartition = localPartition(of: partition)
        let unused = WriteToken(rawValue: heldEffects.lastToken)
        guard let token = replicas[localPartition].awaitPending(token: unused, at: moment) else { return effect() }
        heldEffects.byToken[token, default: []].append((effect, bytes))
        heldEffects.bytes += bytes
        note(dirty: localPartition)
    }

    /// Runs the effects that wait for `token`. Returns false if the token belongs to a request instead.
    func runHeldEffects(_ token: WriteToken) -> Bool {
        guard !heldEffects.byToken.isEmpty, let held = heldEffects.byToken.removeValue(forKey: token) else {
            return false
        }
        for (effect, bytes) in held {
            heldEffects.bytes -= bytes
            effect()
        }
        return true
    }
}
