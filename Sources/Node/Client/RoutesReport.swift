import Reactor

/// The routes of `GET /v1/metrics/application` for people, the slowest first.
struct RoutesReport {
    let text: String

    /// Nil: it is no such document.
    init?(_ root: JSONValue) {
        guard var routes = root.member("routes")?.elements, var nodes = root.member("missing")?.elements else {
            return nil
        }
        var rows: [(p95: Double, cells: [String])] = []
        while let route = routes.next() { rows.append((route.member("p95")?.double ?? -1, Self.cells(of: route))) }
        let header = ["PER MINUTE", "FAILED", "MEDIAN", "95% WITHIN", "LAST HOUR", "ROUTE"]
        let table = Terminal.table([header] + rows.sorted { $0.p95 > $1.p95 }.map(\.cells))
        var missing: [String] = []
        while let node = nodes.next() { missing.append(Terminal.plain(node.string ?? "")) }
        let warning = "Not included (no answer): \(missing.joined(separator: ", "))"
        text =
            (rows.isEmpty ? "No requests were reported in the last hour.\n" : table)
            + (missing.isEmpty ? "" : "\n" + Terminal.coloured(warning, .yellow) + "\n")
    }

    /// The name comes last, so that a long one does not push the figures off the screen.
    private static func cells(of route: JSONValue) -> [String] {
        func count(_ name: String, of value: JSONValue?) -> String {
            value?.member(name)?.integer(as: UInt64.self).map { "\($0)" } ?? "-"
        }
        func time(_ name: String) -> String {
            route.member(name)?.double.map(DurationText.measured) ?? "-"
        }
        return [
            count("count", of: route), count("errors", of: route), time("median"), time("p95"),
            count("count", of: route.member("lastHour")), MetricsReport.printable(route.member("name")?.string ?? ""),
        ]
    }
}
