import CacheEngine
import Cluster
import Host
import Reactor
import Replication
import Synchronization

/// Connects a node's cache to the cluster. Each loop has the replicas of its partitions and a request coordinator. The
/// first loop owns the links to other nodes, so it also relays the messages of all loops.
final class NodeReplication: ReplicatedPartitions, @unchecked Sendable {
    // Used on the first loop only, except for `connect`. Other threads hold a reference only to schedule calls on that
    // loop.

    private let node: NodeContext
    private let own: CopyID
    private let hub: ReplicationHub
    private let port: ForwardPort
    private let loaded: SnapshotKeeper.Loaded
    /// One host per loop, in loop order. All are added before `start`.
    private var hosts: [ReplicaHost] = []
    private var coordinators: [Coordinator] = []

    /// Call on the first loop. Messages to peers go through `cluster`.
    init(_ node: NodeContext, _ cluster: NodeCluster, _ loaded: SnapshotKeeper.Loaded) {
        self.loaded = loaded
        self.node = node
        own = CopyID(node: node.identity.peer.id, boot: node.identity.boot)
        hub = ReplicationHub(loop: node.loopSet.loops[0], own: own, tags: node.cache) { [unowned cluster] in
            cluster.send($0)
        }
        port = ForwardPort(loopSet: node.loopSet) { [unowned cluster] in cluster.send($0) }
    }

    /// Creates a loop's replica host and request coordinator. Call on each loop in turn, before any of them serves.
    func connect(_ loop: EventLoop) -> (ReplicaHost, Coordinator) {
        let shard = node.cache.shards[loop.index].lendKeyspace()
        var settings = ReplicationSettings()
        settings.isAfterCleanStop = loaded.isOfCleanStop
        let host = ReplicaHost(
            loop: loop, loopCount: node.loopSet.loops.count, shard: shard, own: own, transport: hub,
            settings: settings, savedStates: loaded.savedStates)
        hosts.append(host)
        shard.guardClock { [unowned host] in host.trustsClock }
        let coordinator = Coordinator(loop: loop, node: node, replicas: host, port: port)
        coordinators.append(coordinator)
        return (host, coordinator)
    }

    /// Call on the first loop, once every loop is connected.
    func start() { hub.start(hosts) }

    var durableLog: (any DurableLog)? { node.services.all.lazy.compactMap { $0 as? any DurableLog }.first }

    /// Starts the hosts of these durable databases.
    func serve(_ databases: [DatabaseID]) {
        guard let log = durableLog else { return }
        let cache = CacheService.of(node)
        for host in hosts {
            host.loop.executeHereOrThere { [node] in
                host.serve(databases, in: LoopCache.of(host.loop).keyspace, log: log, board: cache.durableReports) {
                    id, old, new in
                    node.durableBytes.wrappingAdd(new.size.bytes - old.size.bytes, ordering: .relaxed)
                    if let trouble = new.trouble, trouble != old.trouble { cache.log(trouble, of: id) }
                }
            }
        }
    }

    func suspend(_ database: DatabaseID) {
        for host in hosts { host.loop.executeHereOrThere { host.suspend(database) } }
    }

    func forgetDurableLogs() { for host in hosts { host.loop.executeHereOrThere { host.forgetDurableLogs() } } }

    func holdings(of loop: EventLoop) -> ReplicaHoldings? { hosts[loop.index].holdings }

    var orphanCount: Int { hosts.reduce(0) { $0 + $1.orphanCount } }

    var refusingCount: Int { hosts.reduce(0) { $0 + $1.refusingCount } }

    var clearedCount: Int { hosts.reduce(0) { $0 + $1.clearedCount } }

    /// The nodes that hold each partition. Nil if not known yet.
    var partitions: PartitionStates? { hub.partitions }

    /// Increases whenever `partitions` may have changed.
    var revision: UInt64 { hub.revision }

    // MARK: From the cluster

    func adopt(_ snapshot: ClusterSnapshot) {
        // The forwarders go first, because a new route may follow from the same snapshot.
        let peers = ForwardPeers(snapshot)
        for coordinator in coordinators { coordinator.loop.executeHereOrThere { coordinator.forwarder.adopt(peers) } }
        hub.adopt(snapshot)
    }

    func handlePeerMessage(_ type: FrameType, _ payload: [UInt8], from peer: PeerIdentity) {
        guard type == .exchange else { return hub.handleMessage(type, payload, from: peer) }
        // If a newer release sends a message that this node cannot decode, the message goes unanswered.
        try? port.handleFrame(payload, from: peer.id)
    }

    func handleUnsent(_ payload: [UInt8], to node: NodeID) { port.handleUnsent(payload, to: node) }

    func handleLinkLost(_ node: NodeID) { port.handleLinkLost(node) }

    func handleReconnect(_ node: NodeID) { port.handleReconnect(node) }

    /// Starts or stops draining. A draining node owns no partitions.
    func setLeaving(_ isLeaving: Bool) { hub.setLeaving(isLeaving) }

    func setTermRules(_ rules: TermRules) { hub.setTermRules(rules) }

    func beginStopping() { hub.beginStopping() }

    func owesAnswers() async -> Bool {
        let owed = await node.loopSet.gather { LoopCache.of($0).coordinator.forwarder.owesAnswers }
        return owed.contains(true) || port.hasLateAnswers
    }

    /// Whether another node can take over this node's partitions.
    var hasSuccessors: Bool { hub.hasSuccessors }

    func close() { hub.close() }
}
