import Host
import Reactor
import Web

/// The routes of what applications report, and of the node's metrics.
enum MetricsHandlers {
    static let events: APIRoute.Handler = { service, exchange, body in
        let metrics = Metrics.of(service.node)
        let events = exchange.readJSON(body) { fields in
            fields.required(
                "events",
                .array(of: MetricEvents.shape(userSeed: metrics.userSeed), countMax: MetricEvents.countMax))
        }
        guard let events else { return }
        service.loop.run {
            await metrics.record(events)
            guard exchange.isAnswerable else { return }
            var json = JSONWriter()
            json.object { $0.member("accepted", events.count) }
            exchange.answer(HTTPStatus(202), json: json.span)
        }
    }

    static let summary: APIRoute.Handler = { service, exchange, _ in
        let node = service.node
        let callerLoop = service.loop
        callerLoop.run {
            let figures = await Metrics.of(node).figures(.users)
            guard exchange.isAnswerable else { return }
            var json = JSONWriter()
            MetricsSummary(figures, breakers: node.services.section("circuitBreakers", on: callerLoop)).write(to: &json)
            exchange.answer(json: json.span)
        }
    }

    // MARK: Prometheus

    static let scope = QueryParameter("scope", .word(of: [("cluster", true)]), "cluster: include all nodes.")

    /// With `scope=cluster` the figures of services are those of all nodes. The process, loops, routes and links are
    /// this node's own.
    static let page: APIRoute.Handler = { service, exchange, _ in
        let isOfCluster = exchange[scope] ?? false
        let node = service.node
        let callerLoop = service.loop
        exchange.perform {
            let readings = await LoopReading.gather(node)
            let families =
                isOfCluster
                ? await Metrics.of(node).figures([.application, .histograms]).families
                : MetricFamily.merged([await node.services.gather(on: callerLoop)]).filter(\.isShown)
            answerPage(exchange, node, readings, families)
        }
    }

    private static func answerPage(
        _ exchange: HTTPExchange, _ node: NodeContext, _ readings: [LoopReading], _ families: [MetricFamily]
    ) {
        guard exchange.isAnswerable else { return }
        let cluster = LoopParts.of(exchange.loop).cluster.view
        let response = exchange.respond(.ok)
        response.headers("Content-Type: text/plain; version=0.0.4\r\nCache-Control: no-store\r\n")
        response.headers("X-Content-Type-Options: nosniff\r\n")
        response.finish(body: MetricsPage(node: node, readings: readings, cluster: cluster, services: families).text)
    }
}
