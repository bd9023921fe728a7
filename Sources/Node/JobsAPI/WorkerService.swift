package import Cluster
package import Host
import JobEngine
package import Reactor
import Web

/// Knows which workers have asked this node for jobs within the last minute, and asks the other nodes for theirs:
/// `GET /v1/workers`.
package actor WorkerService: NodeService {
    package static let questions: [PeerQuestion] = [.workers]
    package static let routes: [APIRoute] = [
        APIRoute(Route(.get, "/v1/workers", .listWorkers, .anywhere(list)))
    ]

    private let begin: ServiceStart
    private var cluster: NodeCluster?

    package init(_ start: ServiceStart) { begin = start }

    package nonisolated var loop: EventLoop { begin.group.loops[0] }

    package nonisolated func attach(to parts: LoopParts) -> (any LoopPart)? { WorkerRegister() }

    package func start(_ node: NodeContext, _ cluster: NodeCluster) { self.cluster = cluster }

    /// A worker asks for jobs on `loop`, or has got so many.
    nonisolated func note(_ request: LeaseRequest, from address: SocketAddress?, jobs: Int, on loop: EventLoop) {
        WorkerRegister.of(loop).note(request, from: address?.description ?? "", jobs: jobs, at: loop.now)
    }

    // MARK: Who is there

    private static let list: APIRoute.Handler = { service, exchange, _ in
        let (call, workers) = (JobCall(service, exchange), WorkerService.of(service.node))
        guard !call.isBound else {
            return exchange.respond(.forbidden, "This lists workers of all queues; the token is limited to some.")
        }
        workers.gatherOwn(on: exchange.loop) { own in
            workers.askOthers(on: exchange.loop) { others, missing in
                call.answer { json in
                    json.array("items") { json in for worker in own + others { json.raw(worker.span) } }
                    json.nullMember("next")
                    if !missing.isEmpty { json.member("missing", texts: missing) }
                }
            }
        }
    }

    /// The workers of this node, a JSON object each.
    private nonisolated func gatherOwn(on home: EventLoop, completion: @escaping @Sendable ([[UInt8]]) -> Void) {
        let node = begin.identity.id
        begin.group.gather(on: home) { loop in
            WorkerRegister.of(loop).list(node: node, at: loop.now)
        } completion: { lists in
            completion(lists.flatMap { $0 })
        }
    }

    /// The workers of the other nodes, and the nodes that did not answer.
    private nonisolated func askOthers(
        on home: EventLoop, completion: @escaping @Sendable ([[UInt8]], _ missing: [String]) -> Void
    ) {
        tell { service in
            let cluster = service.cluster
            let snapshot = cluster?.view.snapshot
            let others = snapshot?.members.map(\.id).filter { $0 != snapshot?.own.id } ?? []
            let answers = Collected<NodeWorkers>(from: others.count + 1) { answers in
                let missing = answers.filter { $0.workers == nil }.map(\.node).sorted()
                home.executeHereOrThere { completion(answers.flatMap { $0.workers ?? [] }, missing) }
            }
            for node in others {
                cluster?.ask(node, .workers) { answers.add([NodeWorkers(node: node.text, $0)]) }
            }
            answers.add([])
        }
    }

    package func answer(
        _ question: PeerQuestion, _ payload: [UInt8], from peer: PeerIdentity,
        completion: @escaping @Sendable ([UInt8]) -> Void
    ) {
        gatherOwn(on: loop) { completion(WorkerRegister.answer($0)) }
    }
}

/// What another node says of its workers.
private struct NodeWorkers: Sendable {
    let node: String
    /// A JSON object each; nil: it did not answer, or is of a version that does not know the question.
    let workers: [[UInt8]]?

    init(node: String, _ answer: [UInt8]?) {
        self.node = node
        workers = answer.flatMap { Self.objects(in: $0) }
    }

    private static func objects(in answer: [UInt8]) -> [[UInt8]]? {
        guard let document = try? JSONDocument(answer), var elements = document.root.elements else { return nil }
        var objects: [[UInt8]] = []
        while let element = elements.next() { objects.append(Array(element.sourceText.utf8)) }
        return objects
    }
}
