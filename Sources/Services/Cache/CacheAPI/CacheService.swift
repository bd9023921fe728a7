package import CacheEngine
package import Cluster
package import Host
package import Reactor
import Replication
package import Settings
import Synchronization

/// The node's cache service. It owns the shards of all loops and the snapshot on disk.
package actor CacheService: NodeService {
    package nonisolated let directory: CacheDirectory
    package nonisolated let durableReports = DurableReports()
    let loaded: SnapshotKeeper.Loaded
    let begin: ServiceStart
    /// Nil if the node has no data directory.
    private var snapshots: SnapshotKeeper?
    private var trimmer: MemoryTrimmer?
    /// One for each `DatabaseMove`, in their order. Empty until the service has started, and without a data directory.
    private(set) var keepers: [MoveKeeper] = []
    private let recordsAtStart: [MoveRecord]
    /// Identifies the last restore of a backup into this cluster, by the version of its record in the cluster's
    /// registry. Nil if there was no restore.
    private(set) var lastRestore: RegistryVersion?

    /// Set once, and readable without actor isolation, so that forwarded requests need not enter the actor.
    private let attachedReplication = AtomicLazyReference<NodeReplication>()
    nonisolated var replication: NodeReplication {
        guard let replication = attachedReplication.load() else { preconditionFailure("no loop is attached yet") }
        return replication
    }
    package nonisolated var loop: EventLoop { begin.loopSet.loops[0] }
    /// The settings from startup or the latest reload. Changes made with CONFIG SET are not included.
    private(set) var settings: NodeSettings
    private var cluster: NodeCluster { LoopParts.of(loop).nodeCluster }
    /// Invalidates tags on all nodes.
    private(set) lazy var tags = makeTagInvalidator()

    package static let questions: [PeerQuestion] = [.hotKeys, .clock, .invalidate, .move, .keyCount]
    package static let messages: [FrameType] = [.exchange, .replication, .records, .state, .tags]

    package init(_ start: ServiceStart) throws {
        let settings = start.settings
        directory = try CacheDirectory(
            loopSet: start.loopSet, memory: settings.memory, seed: settings.placementSeed, node: settings.clockNode,
            policy: CacheTable.Policy(settings.eviction), valueMax: settings.valueMax)
        recordsAtStart = try DatabaseMove.allCases.map {
            try start.dataDirectory?.openRecord(of: $0) ?? MoveRecord(.moved)
        }
        let zero = recordsAtStart[0]
        directory.account.hasMoved = recordsAtStart[1].stage == .moved
        // A load may overdraw the budget, which eviction then pays back.
        directory.spareOldKeys(zero.stage.hasOldKeys)
        loaded = SnapshotKeeper.load(start.dataDirectory, stage: zero.stage, into: directory, start.logger)
        begin = start
        self.settings = settings
    }

    package nonisolated func attach(to parts: LoopParts) -> (any LoopPart)? {
        if parts.loop.index == 0 {
            _ = attachedReplication.storeIfNil(NodeReplication(parts.node, parts.nodeCluster, loaded))
        }
        return LoopCache(parts, replication: replication)
    }

    package func start(_ node: NodeContext, _ cluster: NodeCluster) {
        replication.start()
        // Before the first view, or the replicas would take their empty contents for old data.
        if recordsAtStart[0].stage == .moved { replication.setTermRules(.on) }
        cluster.watch(replication)
        trimmer = MemoryTrimmer(loop: loop, account: directory.account)
        guard let data = begin.dataDirectory else {
            // It has nothing to move. The logs are in the job store, which is in memory then.
            return replication.serve(DatabaseID.allDurable)
        }
        let snapshots = SnapshotKeeper(node, data, loaded, logger: begin.logger)
        self.snapshots = snapshots
        for (move, record) in zip(DatabaseMove.allCases, recordsAtStart) {
            let keeper = MoveKeeper(move, record, data, cluster, replication, snapshots, logger: begin.logger)
            keepers.append(keeper)
            cluster.moves[move] = keeper
        }
    }

    private func makeTagInvalidator() -> TagInvalidator {
        TagInvalidator(cluster.node) { [unowned self] in
            let snapshot = cluster.view.snapshot
            return snapshot.members.filter { $0.id != snapshot.own.id && $0.state != .left }.map(\.id)
        } ask: { [unowned self] id, payload, time, completion in
            cluster.ask(id, payload: payload, time: time, completion: completion)
        }
    }

    /// Applies reloaded settings. A value from CONFIG SET stays, unless the reload changes the same setting.
    package func adopt(_ settings: NodeSettings) {
        if settings.memory != self.settings.memory { directory.account.budget = settings.memory }
        if settings.valueMax != self.settings.valueMax { directory.account.valueMax = settings.valueMax }
        if settings.eviction != self.settings.eviction { cluster.node.adopt(settings.eviction) }
        self.settings = settings
    }

    package func registryChanged(_ view: RegistryView) {
        guard case let version = view.lastRestore?.version, version != lastRestore else { return }
        lastRestore = version
        replication.forgetDurableLogs()
    }

    package func answer(
        _ question: PeerQuestion, _ payload: [UInt8], from peer: PeerIdentity,
        completion: @escaping @Sendable ([UInt8]) -> Void
    ) {
        if question == .hotKeys {
            loop.run { [node = cluster.node] in completion(await HotKeyReport.answerPeer(node, prefix: payload)) }
        } else if question == .keyCount {
            loop.run { [node = cluster.node] in completion(await KeyCount.answerPeer(node, payload)) }
        } else if question == .move {
            let keeper = keepers.first { $0.move.rawValue == payload.first ?? 0 }
            let staying = CacheSet(bits: payload.dropFirst().first ?? 0)
            loop.run { completion(await keeper?.makeReport(staying: staying).bytes ?? []) }
        } else if question == .invalidate {
            invalidate(payload, completion: completion)
        } else {
            // This is `.clock`, the first round of a tag invalidation. It may come without tags.
            let asked = (try? TagQuestion(decoding: payload.span)) ?? TagQuestion(time: 0, tags: [])
            loop.run { [node = cluster.node] in
                completion(ClockAnswer.encode(await node.readClocks(voiding: asked.tags, until: asked.time)))
            }
        }
    }

    /// Applies a peer's tag invalidation. The answer is empty if the question is malformed or its time is too far ahead
    /// (cache rule: clock skew).
    private func invalidate(_ payload: [UInt8], completion: @escaping @Sendable ([UInt8]) -> Void) {
        guard let question = try? TagQuestion(decoding: payload.span),
            WallTime(hybrid: question.time) <= loop.now + HybridClock.aheadMax
        else { return completion([]) }
        loop.run { [node = cluster.node] in
            await node.invalidate(question)
            completion([TagQuestion.done])
        }
    }

    package nonisolated func handlePeerMessage(_ type: FrameType, _ payload: [UInt8], from peer: PeerIdentity) {
        replication.handlePeerMessage(type, payload, from: peer)
    }

    package func handleUnsent(_ type: FrameType, _ payload: [UInt8], to peer: NodeID) {
        replication.handleUnsent(payload, to: peer)
    }

    package func handleLinkLost(_ peer: NodeID) { replication.handleLinkLost(peer) }

    package func handleReconnect(_ peer: NodeID) { replication.handleReconnect(peer) }

    package func stop() async {
        trimmer?.close()
        guard let snapshots else { return }
        await withCheckedContinuation { waiter in snapshots.finish { waiter.resume() } }
    }
}

extension NodeContext {
    package var cache: CacheDirectory { CacheService.of(self).directory }

    /// Sets the eviction policy. Each loop applies it as soon as it is notified.
    package func adopt(_ eviction: Eviction) {
        live.eviction = eviction
        cache.adopt(CacheTable.Policy(eviction))
    }
}

extension CacheTable.Policy {
    fileprivate init(_ eviction: Eviction) {
        switch eviction {
        case .evict: self = .evict
        case .refuse: self = .refuse
        }
    }
}

extension NodeSettings {
    /// A hash of the node id that distinguishes this node's clock stamps from those of other nodes. Every copy keeps
    /// the newest version of a key (cache rule: versions). If two nodes have the same hash and stamp the same time, the
    /// stored values break the tie.
    fileprivate var clockNode: UInt16 {
        guard let own = ownNode else { return 0 }
        let name = own.id.text
        return UInt16(truncatingIfNeeded: XXH3.hash(name.utf8.span, seed: 0))
    }
}
