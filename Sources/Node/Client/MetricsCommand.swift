package import ArgumentParser
import Reactor

/// `tribe metrics`: how the applications are.
package struct MetricsCommand: ParsableCommand {
    package static let configuration = CommandConfiguration(
        commandName: "metrics",
        abstract: "Show application metrics of the last minute.",
        discussion: """
            The figures cover all nodes, whichever you ask. Exits with 1 if the cluster is unhealthy.

            EXAMPLES
              tribe metrics
              tribe metrics --routes
              tribe metrics --json
            """)

    @Flag(help: "List the routes of the last hour instead, slowest first, without checking health.")
    var routes = false

    @OptionGroup var options: ClientOptions

    package init() {}

    package func run() throws {
        try reportingFailures {
            guard !routes else { return try listRoutes() }
            let answer = try options.client().request("GET", "/api/admin/metrics")
            guard let document = try? JSONDocument(answer.body), let report = MetricsReport(document.root) else {
                throw CommandFailure(kind: .negative, message: "the answer to /api/admin/metrics cannot be read")
            }
            HostProcess.writeToStandardOutput(
                options.json ? answer.line : Array(report.text.utf8))
            if report.status == "unhealthy" { throw ExitCode(CommandFailure.Kind.negative.rawValue) }
        }
    }

    private func listRoutes() throws {
        let answer = try options.client().request("GET", "/v1/metrics/application")
        guard let document = try? JSONDocument(answer.body), let report = RoutesReport(document.root) else {
            throw CommandFailure(kind: .negative, message: "the answer to /v1/metrics/application cannot be read")
        }
        HostProcess.writeToStandardOutput(options.json ? answer.line : Array(report.text.utf8))
    }
}

/// The figures of `GET /api/admin/metrics`, for people.
struct MetricsReport {
    let status: String
    let text: String

    /// Nil: it is no such document.
    init?(_ root: JSONValue) {
        guard let metrics = root.member("metrics"), let health = root.member("health"),
            let status = health.member("status")?.string, let score = health.member("score")?.integer(as: Int.self)
        else { return nil }
        func number(_ name: String, of value: JSONValue) -> Double { value.member(name)?.double ?? 0 }
        func count(_ name: String, of value: JSONValue) -> String { "\(Int(number(name, of: value)))" }
        func time(_ name: String, of value: JSONValue) -> String {
            DurationText.measured(milliseconds: number(name, of: value))
        }
        func percent(_ name: String, of value: JSONValue) -> String {
            Self.tenths(number(name, of: value) * 100) + " %"
        }
        var text = Terminal.table([
            ["requests", count("requestsPerMinute", of: metrics)],
            ["failed", percent("errorRate", of: metrics)],
            ["average", time("avgResponseTime", of: metrics)],
            ["95 % within", time("p95ResponseTime", of: metrics)],
            ["99 % within", time("p99ResponseTime", of: metrics)],
            ["active users", count("activeUsers", of: metrics)],
            ["cache hits", percent("cacheHitRate", of: metrics)],
        ])
        var rows = [["CALLS TO", "COUNT", "FAILED", "AVERAGE"]]
        if let database = metrics.member("database"), number("queries", of: database) > 0 {
            rows.append(["database", count("queries", of: database), "-", time("avgTime", of: database)])
        }
        if var operations = metrics.member("operations")?.members {
            while let operation = operations.next() {
                let value = operation.value
                rows.append([
                    Self.printable(operation.name.string ?? ""), count("calls", of: value), count("errors", of: value),
                    time("avgTime", of: value),
                ])
            }
        }
        if rows.count > 1 { text += "\n" + Terminal.table(rows) }
        var issues: [String] = []
        if var texts = health.member("issues")?.elements {
            while let issue = texts.next() { issues.append(Self.printable(issue.string ?? "")) }
        }
        let colour: Terminal.Colour = status == "healthy" ? .green : status == "degraded" ? .yellow : .red
        let verdict = ([status] + issues).joined(separator: "; ")
        self.status = status
        self.text = text + "\n" + Terminal.coloured("health \(score): \(verdict)", colour) + "\n"
    }

    private static func tenths(_ value: Double) -> String { "\((value * 10).rounded() / 10)" }

    /// Names come from applications: no control character of theirs gets to a terminal.
    static func printable(_ text: String) -> String { Terminal.printable(text, keeping: "") }
}
