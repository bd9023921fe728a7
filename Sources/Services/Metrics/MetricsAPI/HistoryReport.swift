import Cluster
import Host
import MetricsEngine
import Reactor
import Web

/// `GET /v1/metrics/history`: an hour of what applications reported to any node, or 14 days of a dashboard series.
struct HistoryReport: Sendable {
    let points: [HistoryPoint]
    let isTimed: Bool
    /// Members whose values are not included.
    let missing: [NodeID]

    static let handle: APIRoute.Handler = { service, exchange, _ in
        exchange.perform { [node = service.node] in
            let report = await gather(Metrics.of(node), try HistoryQuery(of: exchange))
            guard exchange.isAnswerable else { return }
            var json = JSONWriter()
            report.write(to: &json)
            exchange.answer(json: json.span)
        }
    }

    private static func gather(_ metrics: Metrics, _ query: HistoryQuery) async -> HistoryReport {
        func merged(_ points: [HistoryPoint]) -> [HistoryPoint] {
            HistoryPoint.merged(points.filter { query.times.contains($0.time) }, step: query.step)
        }
        switch query.series {
        case .line(let line):
            let points = await metrics.history(of: line, from: query.from)
            return HistoryReport(points: merged(points), isTimed: false, missing: [])
        case .reported(let selection, let text):
            let (documents, missing) = await metrics.documents(.init(kind: .history, argument: text))
            let points = documents.flatMap { (try? Self.points(reading: $0)) ?? [] }
            return HistoryReport(points: merged(points), isTimed: selection.isTimed, missing: missing)
        }
    }

    private static func points(reading bytes: [UInt8]) throws(WireError) -> [HistoryPoint] {
        var reader = WireReader(bytes.span)
        return try HistoryPoint.read(from: &reader)
    }

    private func write(to json: inout JSONWriter) {
        json.object { json in
            json.array("items") { json in
                for point in points {
                    json.object { json in
                        json.member("time", time: point.time)
                        json.member("count", Int(clamping: point.tally.count))
                        json.member("errors", Int(clamping: point.tally.errors))
                        json.key("average")
                        json.double(isTimed ? (point.tally.average).rounded() / 1_000 : point.tally.average)
                        json.key("sum")
                        json.double(isTimed ? point.tally.sum / 1_000 : point.tally.sum)
                    }
                }
            }
            json.key("next")
            json.null()
            json.array("missing") { json in for id in missing { json.string(id.text) } }
        }
    }
}
