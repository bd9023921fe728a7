import Cluster
import Reactor
import Replication
import Simulator
import TestSupport
import Testing

/// Helpers for writing scenarios.
extension ReplicaNetwork {
    /// Under terms, both sides of a split take writes only if there are two nodes. Nodes with old data have no terms.
    static func settled(
        nodes: Int = 3, copies: Int = 2, seed: UInt64 = 1, termRules: TermRules = .on,
        _ change: (inout ReplicationSettings) -> Void = { _ in }
    ) throws -> ReplicaNetwork {
        let network = ReplicaNetwork(nodes: nodes, copies: copies, seed: seed, termRules: termRules, change)
        try #require(network.run(atMost: 3_000) { network.isSettled && network[0].replica.cacheGrant.access == .open })
        // The term's configuration has to reach the other nodes.
        network.run(for: 20)
        return network
    }

    /// Waits for the answer.
    func write(
        _ operation: Request.Operation, key: UInt64 = 1, at index: Int = 0, copies: Int? = nil
    ) throws -> ReplicaClients.Acknowledged {
        let id = clients.issue(operation, key: key, at: index, self, copies: copies)
        _ = run(atMost: 6_000) { self.clients.result(of: id) != nil }
        return try #require(clients.result(of: id))
    }

    /// At the primary n0, which nobody is to answer.
    func put(_ value: UInt64, key: UInt64, expiresIn time: Interval, demand: AckDemand = .usual) {
        let version = nodes[0].clock.stamp(now: moment.wall)
        let entry = NaiveReplicaStore.put(key, value, version, expires: moment.wall + time)
        _ = nodes[0].store.apply(entry)
        lastToken += 1
        nodes[0].replica.replicateWrite(
            ReplicaRecord(entries: [entry]), token: WriteToken(rawValue: lastToken), demand: demand, at: moment)
        perform(nodes[0].replica.flush(&nodes[0].store, at: moment), nodes[0])
    }

    /// At the primary n0: all that the partition holds ends.
    func clear() {
        let entry = ReplicaEntry.clear(through: nodes[0].clock.stamp(now: moment.wall))
        _ = nodes[0].store.apply(entry)
        lastToken += 1
        nodes[0].replica.replicateWrite(
            ReplicaRecord(entries: [entry]), token: WriteToken(rawValue: lastToken), at: moment)
        perform(nodes[0].replica.flush(&nodes[0].store, at: moment), nodes[0])
    }

    /// Simulates n0's table expiring or evicting a key.
    func end(_ key: UInt64, _ reason: DropReason) {
        guard let entry = nodes[0].store.held[key] else { return }
        let leavesTombstone = nodes[0].replica.dropsLeaveTombstones
        let drop = ReplicaEntry(
            keyHash: key, version: entry.version, content: .drop(reason, leavesTombstone: leavesTombstone))
        _ = nodes[0].store.apply(drop)
        nodes[0].replica.dropped([drop])
        perform(nodes[0].replica.flush(&nodes[0].store, at: moment), nodes[0])
    }

    /// The roster has it no longer; it stays linked.
    func remove(_ index: Int) { (nodes[index].isLeaving, nodes[index].isRemoved) = (true, true) }

    /// For one step, a node does not see a peer to which it has a link, as when both have just started.
    func blink(_ index: Int, missing other: Int) {
        let node = nodes[index]
        guard isAwake(node), let view = node.view, let peer = view.peers.firstIndex(where: { $0.id == order[other] })
        else { return }
        var blind = view
        blind.peers[peer].isPresent = false
        for view in [blind, view] { perform(node.replica.viewChanged(view, &node.store, at: moment), node) }
    }

    func learn(_ record: PartitionRecord, at index: Int) {
        perform(nodes[index].replica.handleGossip(record, &nodes[index].store, at: moment), nodes[index])
    }

    func primaryEpoch(_ index: Int) -> UInt64 { nodes[index].replica.record?.primaryEpoch.rawValue ?? 0 }
}
