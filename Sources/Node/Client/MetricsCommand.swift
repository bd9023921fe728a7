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
            let report = try MetricsReport(answer: answer.body)
            HostProcess.writeToStandardOutput(options.json ? answer.line : Array(report.text.utf8))
            if report.health.status == "unhealthy" { throw ExitCode(CommandFailure.Kind.negative.rawValue) }
        }
    }

    private func listRoutes() throws {
        let answer = try options.client().request("GET", "/v1/metrics/application")
        let report = try RoutesReport(answer: answer.body)
        HostProcess.writeToStandardOutput(options.json ? answer.line : Array(report.text.utf8))
    }
}

/// The figures of `GET /api/admin/metrics`, for people.
struct MetricsReport: Decodable {
    struct Health: Decodable {
        let status: String
        let score: Int
        let issues: [String]
    }

    /// Times are in milliseconds.
    private struct Metrics: Decodable {
        let requestsPerMinute: Int
        let errorRate: Double
        let avgResponseTime: Double
        let p95ResponseTime: Double
        let p99ResponseTime: Double
        let activeUsers: Int
        let cacheHitRate: Double
        let database: Database
        let operations: [String: Operation]
    }

    private struct Database: Decodable {
        let queries: Int
        let avgTime: Double
    }

    private struct Operation: Decodable {
        let calls: Int
        let errors: Int
        let avgTime: Double
    }

    let health: Health
    private let metrics: Metrics

    var text: String {
        let figures = Terminal.table([
            ["requests", "\(metrics.requestsPerMinute)"],
            ["failed", Self.percent(metrics.errorRate)],
            ["average", DurationText.measured(milliseconds: metrics.avgResponseTime)],
            ["95 % within", DurationText.measured(milliseconds: metrics.p95ResponseTime)],
            ["99 % within", DurationText.measured(milliseconds: metrics.p99ResponseTime)],
            ["active users", "\(metrics.activeUsers)"],
            ["cache hits", Self.percent(metrics.cacheHitRate)],
        ])
        let colour: Terminal.Colour = health.status == "healthy" ? .green : health.status == "degraded" ? .yellow : .red
        let verdict = ([health.status] + health.issues.map(Self.printable)).joined(separator: "; ")
        return figures + callsText + "\n" + Terminal.coloured("health \(health.score): \(verdict)", colour) + "\n"
    }

    private var callsText: String {
        let database = metrics.database
        var rows: [[String]] = []
        if database.queries > 0 {
            rows.append(["database", "\(database.queries)", "-", DurationText.measured(milliseconds: database.avgTime)])
        }
        for (name, operation) in metrics.operations.sorted(by: { $0.key < $1.key }) {
            let time = DurationText.measured(milliseconds: operation.avgTime)
            rows.append([Self.printable(name), "\(operation.calls)", "\(operation.errors)", time])
        }
        return rows.isEmpty ? "" : "\n" + Terminal.table([["CALLS TO", "COUNT", "FAILED", "AVERAGE"]] + rows)
    }

    private static func percent(_ rate: Double) -> String { "\((rate * 1_000).rounded() / 10) %" }

    /// Names come from applications: no control character of theirs gets to a terminal.
    static func printable(_ text: String) -> String { Terminal.printable(text, keeping: "") }
}
