import Cluster
import Host
import MetricsAPI
import Reactor
import Web

/// The routes about the cluster, as this node sees it.
enum ClusterHandlers {
    static let members: APIRoute.Handler = { service, exchange, _ in
        var json = JSONWriter()
        ClusterDocument(LoopParts.of(service.loop).cluster.view).writeMembers(to: &json)
        exchange.answer(json: json.span)
    }

    /// The records are on the first loop.
    static let partitions: APIRoute.Handler = { service, exchange, _ in
        let callerLoop = service.loop
        let first = service.node.loopSet.loops[0]
        first.executeHereOrThere {
            let cluster = LoopParts.of(first).nodeCluster
            let view = cluster.view
            let states = cluster.replication?.partitions
            let jobs = cluster.node.services.section("jobPartitions", on: first)
            callerLoop.executeHereOrThere {
                guard exchange.isAnswerable else { return }
                var json = JSONWriter()
                ClusterDocument(view).writePartitions(states, jobs: jobs, to: &json)
                exchange.answer(json: json.span)
            }
        }
    }

    /// Asks all members on the first loop.
    static let status: APIRoute.Handler = { service, exchange, _ in
        exchange.perform { [node = service.node] in
            let (status, concerns) = await Metrics.of(node).survey()
            var json = JSONWriter()
            status.write(concerns, to: &json)
            exchange.answer(json: json.span)
        }
    }

    static let events: APIRoute.Handler = { service, exchange, _ in
        let cluster = LoopParts.of(service.loop).cluster
        cluster.events.answer(
            exchange, isDraining: service.node.isDraining, snapshot: ClusterDocument(cluster.view).membersText)
    }

    static let drain: APIRoute.Handler = { service, exchange, _ in drain(service, exchange, true) }
    static let undrain: APIRoute.Handler = { service, exchange, _ in drain(service, exchange, false) }

    private static func drain(_ service: APIService, _ exchange: HTTPExchange, _ isLeaving: Bool) {
        let callerLoop = service.loop
        let first = service.node.loopSet.loops[0]
        guard let match = exchange.match else { preconditionFailure("a node's route without a match") }
        let head = exchange.head
        let name = String(copying: head.path.extracting(match.parameters[0]))
        guard let id = NodeID(name), LoopParts.of(callerLoop).cluster.view.snapshot.roster[id] != nil else {
            return exchange.respond(.notFound, "The roster has no such node.")
        }
        let node = service.node
        let author = exchange.authorName
        first.executeHereOrThere {
            LoopParts.of(first).nodeCluster.drain(id, isLeaving) { answer in
                if answer == .done { node.audit("nodes/\(id)", by: author) { $0.member("draining", isLeaving) } }
                callerLoop.executeHereOrThere {
                    guard exchange.isAnswerable else { return }
                    answerDrain(exchange, id, isLeaving, answer)
                }
            }
        }
    }

    private static func answerDrain(
        _ exchange: HTTPExchange, _ id: NodeID, _ isLeaving: Bool, _ answer: NodeCluster.DrainAnswer?
    ) {
        switch answer {
        case .done:
            exchange.answer { json in
                json.member("id", id.text)
                json.member("draining", isLeaving)
            }
        case .alone: exchange.respond(.conflict, "No other node could take over the data of \(id).")
        case .onlyCopies:
            exchange.respond(
                .conflict,
                "\(id) has the only replica of some jobs (jobReplicas is 1), and a drain does not move them. Remove it "
                    + "from the roster while it runs, and stop it when `tribe status --wait all` succeeds.")
        case .stopping: exchange.respond(.draining, "\(id) is stopping.")
        case nil: exchange.respond(.deadline, "\(id) has not answered.")
        }
    }
}
