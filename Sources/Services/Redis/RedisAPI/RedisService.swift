import CacheAPI
import CacheEngine
package import Cluster
package import Host
package import Reactor
package import Settings
import Synchronization
package import Web

/// The Redis protocol and the Upstash front as a service of the node: the state that all their loops share.
package actor RedisService: NodeService {
    nonisolated let pubsub: PubSubState
    nonisolated let scripts = ScriptControl()
    nonisolated let keyEvents: KeyEventSwitch
    nonisolated let singleNodeCalls = SingleNodeCalls()
    nonisolated let traffic = RedisTraffic()
    package nonisolated let loop: EventLoop
    private let latestClientID = Atomic<UInt64>(0)
    private let writesByUpstash = Atomic<UInt64>(0)
    nonisolated let claim: PortClaim
    /// Connections on all loops.
    nonisolated let connections = SharedCount()
    var cluster: NodeCluster { LoopParts.of(loop).nodeCluster }
    /// Messages from and to subscribers on other nodes.
    private(set) lazy var relay = PubSubRelay(cluster)

    var recentRefusals = RecentRefusals()
    var endedScripts = RecentRefusals()
    var missingCommands = RecentRefusals()
    var wrongDatabaseSubscriptions = WrongDatabaseSubscriptions()

    /// The value last sent to the loops. Nil while they still have their initial one.
    private var hasMajority: Bool?
    private var announcer = MasterAnnouncer()
    private var announceTimer: LoopTimer?
    private var isStopped = false

    package static let settings = [KeyEventSwitch.setting]
    package static let questions: [PeerQuestion] = [.subscribers, .receivers, .slowCommands]
    package static let messages: [FrameType] = [.publish]

    package static let routes: [APIRoute] = upstashRoutes + [SlowCommands.route]

    /// Besides these the Upstash front has every path whose first segment is a command, and takes other methods too.
    private static let upstashRoutes: [APIRoute] = UpstashBase.allCases.flatMap { base -> [APIRoute] in
        let routes: [Route<RouteHandler>] = [
            Route(.post, base == .plain ? "/" : base.rawValue, .runCommand(base), .fallback),
            Route(.post, base.rawValue + "/pipeline", .runPipeline(base), .fallback),
            Route(.post, base.rawValue + "/multi-exec", .runTransaction(base), .fallback),
        ]
        return routes.map { APIRoute($0, bodyMax: { $0.live.upstashBodyMax }) }
    }

    package init(_ start: ServiceStart) {
        loop = start.loopSet.loops[0]
        claim = start.respClaim
        keyEvents = KeyEventSwitch(start)
        pubsub = PubSubState(
            settings: start.settings, loops: start.loopSet.loops.count,
            account: start.earlier[CacheService.self].directory.account)
    }

    package nonisolated func attach(to parts: LoopParts) -> (any LoopPart)? { LoopRedis(parts) }

    package func adopt(_ settings: NodeSettings) {
        pubsub.backlog.bytesMax = settings.pushBacklogMax
        keyEvents.adopt(settings)
    }

    package func registryChanged(_ view: RegistryView) {
        keyEvents.adopt(view)
    }

    package func clusterChanged(_ view: ClusterView) {
        if case let has = view.hasMajority, has != hasMajority {
            hasMajority = has
            for loop in cluster.node.loopSet.loops {
                loop.execute { LoopRedis.of(loop).resp.adopt(hasMajority: has) }
            }
        }

        guard !isStopped, announcer.updateMaster(SentinelMaster(view)) else { return }
        announceTimer = announceTimer ?? LoopTimer(loop: loop) { [unowned self] in announceMaster() }
        announceTimer?.start(after: MasterAnnouncer.delay)
    }

    /// Notifies only this node's subscribers, since every node acts as a separate Sentinel.
    private func announceMaster() {
        for (name, text) in announcer.announce(name: cluster.node.settings.cluster) {
            let channel = Array(name.utf8)
            let payload = Array(text.utf8)
            guard let message = PublishedMessage(channel: channel.span, payload: payload.span, budget: pubsub.backlog)
            else { continue }
            PubSubHub.of(loop).deliverUncounted(message)
        }
    }

    package func stop() {
        keyEvents.stop()
        isStopped = true
        announceTimer.take()?.close()
    }

    package var diagnostics: [Diagnostic] {
        let now = loop.monotonicNow
        let scripts = endedScripts.summary(now: now).map { Diagnostic(.scriptsEnded, $0) }
        let missing = missingCommands.summary(now: now).map { Diagnostic(.commandsMissing, $0) }
        return [recentRefusals.diagnostic(now: now), scripts, missing, singleNodeCalls.diagnostic].compactMap(\.self)
            + wrongDatabaseSubscriptions.diagnostics(now: now)
    }

    package func gatherMetrics() -> [MetricFamily] { traffic.families(member: cluster.node.identity.id) }

    package func answer(
        _ question: PeerQuestion, _ payload: [UInt8], from peer: PeerIdentity,
        completion: @escaping @Sendable ([UInt8]) -> Void
    ) {
        guard question != .receivers else { return completion(answerReceivers(payload)) }
        loop.run { [node = cluster.node] in
            completion(
                question == .slowCommands ? await SlowCommands.json(of: node) : await self.answerSubscribers(payload))
        }
    }

    package nonisolated func handlePeerMessage(_ type: FrameType, _ payload: [UInt8], from peer: PeerIdentity) {
        assumeIsolated { $0.relay.handleFrame(payload, from: peer) }
    }

    /// A number for a new client of the Redis protocol, never used again.
    nonisolated func makeClientID() -> UInt64 { latestClientID.add(1, ordering: .relaxed).newValue }

    /// The number of writes through the Upstash front. Its sync tokens include this count.
    nonisolated var upstashWrites: UInt64 { writesByUpstash.load(ordering: .relaxed) }

    nonisolated func countUpstashWrite() { writesByUpstash.add(1, ordering: .relaxed) }
}

extension NodeContext {
    var redis: RedisService { RedisService.of(self) }
}
