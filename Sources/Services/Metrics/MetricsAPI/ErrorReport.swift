import Cluster
import Host
import MetricsEngine
import Reactor
import Web

/// The errors that applications reported lately to any node: `GET /v1/metrics/errors`.
struct ErrorReport: Sendable {
    /// The newest first.
    let groups: [ErrorGroup]
    /// Members whose errors are not included.
    let missing: [NodeID]

    static let handle: APIRoute.Handler = { service, exchange, _ in
        service.loop.run { [node = service.node] in
            let report = await gather(Metrics.of(node))
            guard exchange.isAnswerable else { return }
            var json = JSONWriter()
            report.write(to: &json)
            exchange.answer(json: json.span)
        }
    }

    private static func gather(_ metrics: Metrics) async -> ErrorReport {
        let (documents, missing) = await metrics.documents(.init(kind: .errors))
        var groups = ErrorGroups()
        for document in documents {
            for group in (try? Self.groups(reading: document)) ?? [] { groups.add(group) }
        }
        return ErrorReport(groups: groups.all, missing: missing)
    }

    private static func groups(reading bytes: [UInt8]) throws(WireError) -> [ErrorGroup] {
        var reader = WireReader(bytes.span)
        return try ErrorGroup.read(from: &reader)
    }

    private func write(to json: inout JSONWriter) {
        json.object { json in
            json.array("items") { json in
                for group in groups {
                    json.object { json in
                        json.member("class", ForeignText.withoutSecrets(group.kind))
                        json.key("route")
                        if group.route.isEmpty {
                            json.null()
                        } else {
                            json.string(ForeignText.withoutSecrets(group.route))
                        }
                        json.member("count", Int(clamping: group.count))
                        json.member("firstSeen", time: group.first)
                        json.member("lastSeen", time: group.last)
                        json.member("example", ForeignText.withoutSecrets(group.example))
                    }
                }
            }
            json.key("next")
            json.null()
            json.array("missing") { json in for id in missing { json.string(id.text) } }
        }
    }
}
