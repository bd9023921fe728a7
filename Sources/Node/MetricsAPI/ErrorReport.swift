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
        let home = service.loop
        gather(service.node) { report in
            home.executeHereOrThere {
                guard exchange.isAnswerable else { return }
                var json = JSONWriter()
                report.write(to: &json)
                MetricsHandlers.answer(exchange, json.span)
            }
        }
    }

    /// `completion` is called on the first loop.
    private static func gather(_ node: NodeContext, completion: @escaping @Sendable (ErrorReport) -> Void) {
        MemberDocuments.gather(node, .init(kind: .errors)) { own, others, missing in
            var groups = ErrorGroups()
            for document in [own] + others {
                for group in (try? Self.groups(reading: document)) ?? [] { groups.add(group) }
            }
            completion(ErrorReport(groups: groups.all, missing: missing))
        }
    }

    private static func groups(reading bytes: [UInt8]) throws(WireFault) -> [ErrorGroup] {
        var reader = WireReader(bytes.span)
        return try ErrorGroup.read(from: &reader)
    }

    private func write(to json: inout JSONWriter) {
        json.object { json in
            json.array("items") { json in
                for group in groups {
                    json.object { json in
                        json.member("class", group.kind)
                        json.key("route")
                        if group.route.isEmpty { json.null() } else { json.string(group.route) }
                        json.member("count", Int(clamping: group.count))
                        json.member("firstSeen", time: group.first)
                        json.member("lastSeen", time: group.last)
                        json.member("example", group.example)
                    }
                }
            }
            json.key("next")
            json.null()
            json.array("missing") { json in for id in missing { json.string(id.text) } }
        }
    }
}
