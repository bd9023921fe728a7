package import Cluster
import Host
import MetricsEngine
import Reactor
import Web

// Ended alerts, which are kept in the timeline's file.
extension Metrics {
    package func registryChanged(_ view: RegistryView) {
        for alert in alertHistory.update(AlertDocument.alerts(in: view), now: loop.now) {
            timeline.file?.keepAlert(alert.json, endedAt: alert.endedAt ?? loop.now)
        }
    }

    func restoreAlertHistory() {
        timeline.file?.readAlerts { [self] stored in
            let alerts = stored.compactMap { Alert(json: $0) }
            tell { $0.alertHistory.add(alerts, now: $0.loop.now) }
        }
    }

    /// This node's part of the history. The argument is the earliest end that is wanted.
    func endedAlerts(for request: MemberDocuments.Request) -> [UInt8]? {
        let argument = request.argument
        var reader = WireReader(argument.span)
        var writer = WireWriter()
        guard let time = try? reader.number(UInt64.self) else { return nil }
        writer.append(list: alertHistory.ended.filter { ($0.endedAt ?? .zero).milliseconds >= time }) {
            $0.append(data: $1.json)
        }
        return writer.bytes
    }

    /// The alerts that any member saw end within `range`, and the members that did not answer.
    fileprivate func endedAlerts(in range: TimelineRange) async -> (alerts: [Alert], missing: [NodeID]) {
        let time = loop.now - .milliseconds(range.milliseconds)
        var argument = WireWriter()
        argument.append(time.milliseconds)
        let (documents, missing) = await documents(.init(kind: .endedAlerts, argument: argument.bytes))
        let stored = documents.flatMap { document -> [[UInt8]] in
            var reader = WireReader(document.span)
            return (try? reader.list(max: TimelineFile.alertsMax) { reader throws(WireError) in try reader.data() })
                ?? []
        }
        // Most nodes have the same text for an alert.
        return (AlertHistory.merged(Set(stored).compactMap { Alert(json: $0) }, from: time), missing)
    }
}

extension AlertHandlers {
    static let range = QueryParameter<TimelineRange>("range", .word, "When they ended; 14d by default.")

    static let history: Handler = { service, exchange, _ in
        let range = exchange[range] ?? .fortnight
        exchange.perform { [node = service.node] in
            let (alerts, missing) = await Metrics.of(node).endedAlerts(in: range)
            exchange.answer { json in
                json.array("items") { json in
                    for alert in alerts { json.object { AlertDocument.writeEpisode(alert, to: &$0) } }
                }
                json.key("next")
                json.null()
                json.array("missing") { json in for id in missing { json.string(id.text) } }
            }
        }
    }
}
