package import Cluster
package import Logging
package import Reactor
package import Settings
package import Web

/// A service adds settings, routes and lifecycle hooks to a node. The top target lists the services; Host knows them
/// only through this protocol.
///
/// A service is an actor on the first loop. Its state for each of the loops is a `LoopPart`.
package protocol NodeService: LoopActor {
    /// Its rows of the settings table.
    static var settings: [Setting] { get }
    static var routes: [APIRoute] { get }
    /// The peer questions that the service answers.
    static var questions: [PeerQuestion] { get }
    /// The types of peer messages that the service receives.
    static var messages: [FrameType] { get }

    /// Called before the node listens. An error stops the node from starting.
    init(_ start: ServiceStart) throws

    /// Returns the state that it keeps on a loop, if any. Called on each loop in turn, before `start`.
    nonisolated func attach(to parts: LoopParts) -> (any LoopPart)?

    /// The loops run and no request has come yet. `cluster` is valid for as long as the service lives.
    func start(_ node: NodeContext, _ cluster: NodeCluster)

    /// These settings are in force from now on.
    func adopt(_ settings: NodeSettings)

    /// Its partitions that still need this node, which is leaving.
    var needing: Int { get }

    /// What other nodes have to do, or stop doing, before `needing` can fall to 0. A phrase for each cause.
    var drainObstacles: [String] { get }

    /// The nodes that its partitions count on, whether the roster lists them or not.
    var holders: Set<NodeID> { get }

    /// Whether it holds data that has no other copy, and that a drain does not move.
    var holdsOnlyCopies: Bool { get }

    /// Its present problems, for `tribe status` and `tribe_condition`.
    var diagnostics: [Diagnostic] { get }

    /// Texts that should be the same on all nodes. Only a short hash of each leaves this one.
    var comparedTexts: [NodeFigures.Compared: String] { get }

    /// Members, links or the roster have changed.
    func clusterChanged(_ view: ClusterView)

    /// Delivers the operators' runtime changes. Called once after `start`, and after each change.
    func registryChanged(_ view: RegistryView)

    /// Answers one of `questions` for another node. `payload` excludes the question's byte. An empty answer means that
    /// the service does not understand the question.
    func answer(
        _ question: PeerQuestion, _ payload: [UInt8], from peer: PeerIdentity,
        completion: @escaping @Sendable ([UInt8]) -> Void)

    /// A message of one of the types `messages`, on the first loop. Forwarded cache requests come this way, so each
    /// service decides whether to enter its actor.
    nonisolated func handlePeerMessage(_ type: FrameType, _ payload: [UInt8], from peer: PeerIdentity)

    /// A message to `peer` could not be sent.
    func handleUnsent(_ type: FrameType, _ payload: [UInt8], to peer: NodeID)

    /// A link to `peer` has broken: what was sent last may not have arrived.
    func handleLinkLost(_ peer: NodeID)

    /// A link to `peer` has a new connection. The peer is alive, but may have got `handleLinkLost` for this node.
    func handleReconnect(_ peer: NodeID)

    /// The node is about to stop: requests that wait for something are answered now, and nothing new is begun.
    func drain()

    /// Called after the last request has been answered. Must finish writing to disk before it returns.
    func stop() async

    /// Its figures for `/metrics`, alerts and health.
    func gatherMetrics() async -> [MetricFamily]

    /// The JSON that the service adds to node-wide documents under `name`, if any. Called on any loop.
    nonisolated func section(_ name: String, on loop: EventLoop) -> [UInt8]?
}

extension NodeService {
    package static var settings: [Setting] { [] }
    package static var routes: [APIRoute] { [] }
    package static var questions: [PeerQuestion] { [] }
    package static var messages: [FrameType] { [] }

    package nonisolated func attach(to parts: LoopParts) -> (any LoopPart)? { nil }
    package func start(_ node: NodeContext, _ cluster: NodeCluster) {}
    package func adopt(_ settings: NodeSettings) {}
    package var needing: Int { 0 }
    package var drainObstacles: [String] { [] }
    package var holders: Set<NodeID> { [] }
    package var holdsOnlyCopies: Bool { false }
    package var diagnostics: [Diagnostic] { [] }
    package var comparedTexts: [NodeFigures.Compared: String] { [:] }
    package func clusterChanged(_ view: ClusterView) {}
    package func registryChanged(_ view: RegistryView) {}

    package func answer(
        _ question: PeerQuestion, _ payload: [UInt8], from peer: PeerIdentity,
        completion: @escaping @Sendable ([UInt8]) -> Void
    ) {
        completion([])
    }

    package nonisolated func handlePeerMessage(_ type: FrameType, _ payload: [UInt8], from peer: PeerIdentity) {}
    package func handleUnsent(_ type: FrameType, _ payload: [UInt8], to peer: NodeID) {}
    package func handleLinkLost(_ peer: NodeID) {}
    package func handleReconnect(_ peer: NodeID) {}
    package func drain() {}
    package func stop() {}
    package func gatherMetrics() -> [MetricFamily] { [] }
    package nonisolated func section(_ name: String, on loop: EventLoop) -> [UInt8]? { nil }

    /// The service of this type that `node` runs.
    package static func of(_ node: NodeContext) -> Self { node.services[Self.self] }
}

/// The service that knows circuit breakers, for those that wait on one.
package protocol BreakerStates: NodeService {
    /// On the first loop. An unknown breaker is closed.
    nonisolated func position(ofBreaker name: String) -> BreakerPosition
}

package enum BreakerPosition: String, Sendable {
    case closed, open
    case halfOpen = "half_open"
}

/// The inputs for creating a service.
package struct ServiceStart: Sendable {
    package let settings: NodeSettings
    package let identity: NodeIdentity
    package let loopSet: LoopSet
    /// The node's data folder, or nil if nothing is stored on disk (`tribe dev`).
    package let dataDirectory: DataDirectory?
    /// The port of the Redis protocol.
    package let respClaim: PortClaim
    package let logger: Logger
    /// The services that stand before this one in the list.
    package var earlier = NodeServices()

    package init(
        settings: NodeSettings, identity: NodeIdentity, loopSet: LoopSet, dataDirectory: DataDirectory?,
        respClaim: PortClaim, logger: Logger
    ) {
        self.settings = settings
        self.identity = identity
        self.loopSet = loopSet
        self.dataDirectory = dataDirectory
        self.respClaim = respClaim
        self.logger = logger
    }
}

/// The services of a node.
package struct NodeServices: Sendable {
    package private(set) var all: [any NodeService] = []
    private var hasDataDirectory = false

    init() {}

    package init(_ types: [any NodeService.Type], _ start: ServiceStart) throws {
        hasDataDirectory = start.dataDirectory != nil
        var start = start
        for type in types {
            all.append(try type.init(start))
            start.earlier = self
        }
    }

    package subscript<Service: NodeService>(_ type: Service.Type) -> Service {
        for service in all where Swift.type(of: service) == type {
            if let found = service as AnyObject as? Service { return found }
        }
        preconditionFailure("\(type) is not in the list of services")
    }

    /// Returns the service that answers `question`, or nil if Host answers it.
    func service(answering question: PeerQuestion) -> (any NodeService)? {
        all.first { Swift.type(of: $0).questions.contains(question) }
    }

    func service(taking message: FrameType) -> (any NodeService)? {
        all.first { Swift.type(of: $0).messages.contains(message) }
    }

    /// See `NodeService.section`.
    package func section(_ name: String, on loop: EventLoop) -> [UInt8]? {
        for service in all {
            if let section = service.section(name, on: loop) { return section }
        }
        return nil
    }

    /// Runs `body` in each service, in their order. On the first loop.
    @discardableResult
    package func enterEach<Value: Sendable>(_ body: @Sendable (isolated any NodeService) -> Value) -> [Value] {
        func enter(_ service: some NodeService) -> Value { service.assumeIsolated { body($0) } }
        return all.map { enter($0) }
    }

    package var diagnostics: [Diagnostic] { enterEach { $0.diagnostics }.flatMap(\.self) }

    var needing: Int { enterEach { $0.needing }.reduce(0, +) }

    /// Stops all at once.
    package func stop(on loop: EventLoop) async { _ = await loop.gather(all) { await $0.stop() } }

    /// Asks the services for their figures on `loop`, all at once. The result is in the order of the services, and ends
    /// with their conditions.
    package func gather(on loop: EventLoop, except asker: (any NodeService)? = nil) async -> [MetricFamily] {
        let parts = await loop.gather(all.filter { $0 !== asker }) { (await $0.gatherMetrics(), await $0.diagnostics) }
        return parts.flatMap(\.0) + [parts.flatMap(\.1).gauges(hasDataDirectory: hasDataDirectory)]
    }
}
