import Reactor

/// The routes of `GET /v1/metrics/application` for people, the slowest first.
struct RoutesReport: Decodable {
    private struct Route: Decodable {
        let name: String
        let count: UInt64
        let errors: UInt64
        /// Milliseconds. Nil without requests.
        let median: Double?
        let p95: Double?
        let lastHour: Hour
    }

    private struct Hour: Decodable {
        let count: UInt64
    }

    private let routes: [Route]
    private let missing: [String]

    var text: String {
        let header = ["PER MINUTE", "FAILED", "MEDIAN", "95% WITHIN", "LAST HOUR", "ROUTE"]
        let table = Terminal.table([header] + routes.sorted { $0.p95 ?? -1 > $1.p95 ?? -1 }.map(Self.cells))
        let warning = "Not included (no response): " + Terminal.plain(missing.joined(separator: ", "))
        return (routes.isEmpty ? "No requests were reported in the last hour.\n" : table)
            + (missing.isEmpty ? "" : "\n" + Terminal.coloured(warning, .yellow) + "\n")
    }

    /// The name comes last, so that a long one does not push the figures off the screen.
    private static func cells(of route: Route) -> [String] {
        let times = [route.median, route.p95].map { $0.map(DurationText.measured) ?? "-" }
        return ["\(route.count)", "\(route.errors)"] + times
            + ["\(route.lastHour.count)", MetricsReport.printable(route.name)]
    }
}
