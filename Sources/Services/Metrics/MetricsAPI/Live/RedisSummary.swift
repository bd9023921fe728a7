import Cluster
import Host
import Reactor
import Web

/// `GET /v1/metrics/redis`: the cluster's Redis connections, and its most frequent commands.
enum RedisSummary {
    static let route = APIRoute(Route(.get, "/v1/metrics/redis", operation, .anywhere(handle)))

    private static let commandsMax = 10

    private static let handle: APIRoute.Handler = { service, exchange, _ in
        exchange.perform { [node = service.node] in
            let figures = await Metrics.of(node).figures(.node)
            exchange.answer(.ok) { write(figures, to: &$0) }
        }
    }

    private static func write(_ figures: ClusterFigures, to json: inout JSONWriter) {
        var calls: [String: Double] = [:]
        for sample in figures.families.samples(of: MetricName.respCommands) {
            if let name = sample.labels.first?.1 { calls[name, default: 0] += sample.value.number }
        }
        let connections = figures.families.samples(of: MetricName.respConnections).reduce(0) { $0 + $1.value.number }
        json.member("connections", Int(exactly: connections) ?? 0)
        json.array("commands") { json in
            for (name, count) in calls.sorted(by: { ($1.value, $0.key) < ($0.value, $1.key) }).prefix(commandsMax) {
                json.object { json in
                    json.member("name", name)
                    json.member("calls", Int(exactly: count) ?? .max)
                }
            }
        }
        json.member("missing", texts: figures.missing.map(\.text))
    }

    private static let operation = Operation(
        "getRedisSummary", "Redis connections and frequent commands", tag: .metrics, role: .read,
        answers: [Operation.Answer(200, "The sums of all nodes that answered.", [.json(summary)])])

    private static let summary = Schema.object([
        .required("connections", .integer, "Open connections of the Redis protocol."),
        .required("commands", .array(.object(command)), "The \(commandsMax) most frequent ones, in that order."),
        .required("missing", .array(.string), "Nodes that did not answer."),
    ])

    private static let command: [Schema.Member] = [
        .required("name", .string, "In lower case."), .required("calls", .integer, "Since the nodes started."),
    ]
}
