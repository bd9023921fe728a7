import Services
import Cluster
import Logging
import Reactor

/// What a service brings to a node: its settings, its routes, and its part in the node's life. The top target lists
/// the services; Host knows them by this protocol alone.
///
/// Everything but `init`, `attach`, `gather` and `section` is called on the first loop.
protocol NodeService: AnyObject, Sendable {
    /// Its rows of the settings table.
    static var settings: [Setting] { get }
    static var routes: [APIRoute] { get }
    /// Questions of other nodes that it answers.
    static var questions: [PeerQuestion] { get }
    /// Messages of other nodes that are for it.
    static var messages: [FrameType] { get }

    /// Before the node listens. Throws what stops it from starting.
    init(_ start: ServiceStart) throws

    /// Returns the state that it keeps on a loop, if any. Called on each loop in turn, before `start`.
    func attach(to parts: LoopParts) -> (any LoopPart)?

    /// The loops run and no request has come yet. `cluster` is valid for as long as the service lives.
    func start(_ node: NodeContext, _ cluster: NodeCluster)

    /// These settings are in force from now on.
    func adopt(_ settings: NodeSettings)

    /// Its partitions that still need this node, which is leaving.
    var needing: Int { get }

    /// What keeps it from being well in the whole cluster, for `tribe status`.
    var issues: [String] { get }

    /// Members, links or the roster have changed.
    func clusterChanged(_ view: ClusterView)

    /// What operators changed at run time, each time that it changes and once after `start`.
    func registryChanged(_ view: RegistryView)

    /// Another node asks one of `questions`. `payload` begins behind the question's byte. An empty answer says that the
    /// question makes no sense here.
    func answer(
        _ question: PeerQuestion, _ payload: [UInt8], from peer: PeerIdentity, completion: @escaping ([UInt8]) -> Void)

    /// A message of one of the types `messages`.
    func received(_ type: FrameType, _ payload: [UInt8], from peer: PeerIdentity)

    /// A message to `peer` did not leave.
    func unsent(_ type: FrameType, _ payload: [UInt8], to peer: NodeID)

    /// A link to `peer` has broken: what was sent last may not have arrived.
    func lost(_ peer: NodeID)

    /// The node is about to stop: requests that wait for something are answered now, and nothing new is begun.
    func drain()

    /// The last request is answered. Whatever is to be on disk is there when `completion` is called.
    func stop(completion: @escaping () -> Void)

    /// Its figures for `/metrics`, alerts and health. On any loop; `completion` is called there.
    func gather(on loop: EventLoop, completion: @escaping @Sendable ([MetricFamily]) -> Void)

    /// What it adds to documents of the whole node under `name`, as JSON; nil: nothing. On any loop.
    func section(_ name: String, on loop: EventLoop) -> [UInt8]?
}

extension NodeService {
    static var settings: [Setting] { [] }
    static var routes: [APIRoute] { [] }
    static var questions: [PeerQuestion] { [] }
    static var messages: [FrameType] { [] }

    func attach(to parts: LoopParts) -> (any LoopPart)? { nil }
    func start(_ node: NodeContext, _ cluster: NodeCluster) {}
    func adopt(_ settings: NodeSettings) {}
    var needing: Int { 0 }
    var issues: [String] { [] }
    func clusterChanged(_ view: ClusterView) {}
    func registryChanged(_ view: RegistryView) {}

    func answer(
        _ question: PeerQuestion, _ payload: [UInt8], from peer: PeerIdentity, completion: @escaping ([UInt8]) -> Void
    ) {
        completion([])
    }

    func received(_ type: FrameType, _ payload: [UInt8], from peer: PeerIdentity) {}
    func unsent(_ type: FrameType, _ payload: [UInt8], to peer: NodeID) {}
    func lost(_ peer: NodeID) {}
    func drain() {}
    func stop(completion: @escaping () -> Void) { completion() }
    func gather(on loop: EventLoop, completion: @escaping @Sendable ([MetricFamily]) -> Void) { completion([]) }
    func section(_ name: String, on loop: EventLoop) -> [UInt8]? { nil }

    /// The service of this type that `node` runs.
    static func of(_ node: NodeContext) -> Self { node.services[Self.self] }
}

/// What a service is made from.
struct ServiceStart: Sendable {
    let settings: NodeSettings
    let identity: NodeIdentity
    let group: LoopGroup
    /// The node's own folder; nil: nothing is kept on disk (`tribe dev`).
    let dataDirectory: DataDirectory?
    /// The port of the Redis protocol.
    let respClaim: PortClaim
    let logger: Logger
    /// The services that stand before this one in the list.
    var earlier = NodeServices()
}

/// The services of a node.
struct NodeServices: Sendable {
    private(set) var all: [any NodeService] = []

    init() {}

    init(_ types: [any NodeService.Type], _ start: ServiceStart) throws {
        var start = start
        for type in types {
            all.append(try type.init(start))
            start.earlier = self
        }
    }

    subscript<Service: NodeService>(_ type: Service.Type) -> Service {
        for service in all where Swift.type(of: service) == type {
            if let found = service as AnyObject as? Service { return found }
        }
        preconditionFailure("\(type) is not in the list of services")
    }

    /// The one that answers `question`; nil: Host does.
    func service(answering question: PeerQuestion) -> (any NodeService)? {
        all.first { Swift.type(of: $0).questions.contains(question) }
    }

    func service(taking message: FrameType) -> (any NodeService)? {
        all.first { Swift.type(of: $0).messages.contains(message) }
    }

    /// See `NodeService.section`.
    func section(_ name: String, on loop: EventLoop) -> [UInt8]? {
        for service in all {
            if let section = service.section(name, on: loop) { return section }
        }
        return nil
    }

    var needing: Int { all.reduce(0) { $0 + $1.needing } }

    /// On the first loop, when all have stopped.
    func stop(completion: @escaping () -> Void) {
        let countdown = Countdown(from: all.count, action: completion)
        for service in all { service.stop { countdown.arrive() } }
    }

    /// The figures of all services. On any loop; `completion` is called there.
    func gather(on loop: EventLoop, completion: @escaping @Sendable ([MetricFamily]) -> Void) {
        let collected = Collected<[MetricFamily]>(from: all.count) { completion($0.flatMap { $0 }) }
        for service in all { service.gather(on: loop) { collected.add([$0]) } }
    }
}
