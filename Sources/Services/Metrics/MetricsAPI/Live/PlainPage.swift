import Cluster
import Host
import MetricsEngine
import Reactor
import Web

/// `GET /`: the dashboard. With `?plain`, a summary for browsers without JavaScript.
enum PlainPage {
    static let plain = QueryParameter(
        "plain", .flag, "A summary without JavaScript; the name alone is enough.", role: .read)

    static let handle: APIRoute.Handler = { service, exchange, _ in
        guard exchange[plain] == true else { return PageFiles.index.answer(exchange) }
        service.loop.run { [node = service.node] in
            let (_, figures, concerns) = await Metrics.of(node).surveyWithFigures()
            guard exchange.isAnswerable else { return }
            let response = exchange.respond(.ok)
            response.headers("Content-Type: text/html; charset=utf-8\r\nCache-Control: no-store\r\n")
            response.headers("X-Content-Type-Options: nosniff\r\nX-Frame-Options: DENY\r\n")
            response.headers("Content-Security-Policy: default-src 'none'; style-src 'unsafe-inline'\r\n")
            let view = LoopParts.of(exchange.loop).cluster.view
            response.finish(body: text(figures, concerns, view))
        }
    }

    static func text(_ figures: ClusterFigures, _ concerns: [Concern], _ view: ClusterView) -> String {
        let health = Health(figures)
        let issues = concerns.map(item).joined(separator: "\n")
        let name = escaped(view.snapshot.roster.cluster)
        let verdict = concerns.areHarmless ? "Nothing needs attention." : "This needs attention:"
        return """
            <!doctype html>
            <html lang="en">
            <meta charset="utf-8">
            <meta name="viewport" content="width=device-width">
            <meta name="color-scheme" content="light dark">
            <title>Tribe: \(name)</title>
            <style>body{font:16px/1.5 system-ui,sans-serif;margin:2rem auto;max-width:40rem;padding:0 1rem}
            th{text-align:left;padding-right:2rem;font-weight:500}</style>
            <h1>\(name) is \(concerns.qualifying(health.status.rawValue))</h1>
            <p>\(health.score) of 100. \(verdict)</p>
            <ul>
            \(issues)
            </ul>
            <h2>The last minute</h2>
            \(table(rows(figures)))
            <h2>Nodes</h2>
            \(table(nodes(figures, view)))
            <p>As <a href="/api/admin/metrics">JSON</a> or <a href="/metrics?scope=cluster">for Prometheus</a>.
            Reload for newer figures.</p>
            </html>

            """
    }

    private static func item(_ concern: Concern) -> String {
        let remedy = concern.remedy.map { "<br>What to do: \(escaped($0))" } ?? ""
        return "<li><b>\(concern.severity.rawValue):</b> \(escaped(concern.text))\(remedy)"
    }

    private static func rows(_ figures: ClusterFigures) -> [(String, String)] {
        let application = figures.application
        func sum(_ name: String, _ state: String? = nil) -> Int {
            let samples = figures.families.samples(of: name)
            let wanted = samples.filter { state == nil || $0.labels.last?.1 == state }
            return Int(wanted.reduce(0) { $0 + $1.value.number })
        }
        func jobs(_ state: String) -> String { figures.hasAllQueues ? "\(sum(MetricName.jobs, state))" : "unknown" }
        return [
            ("Requests", "\(application.requests.count), of which \(application.requests.errors) failed"),
            ("Average response time", DurationText.measured(milliseconds: application.requests.average / 1_000)),
            ("Active users", "\(Int(application.users.estimate.rounded()))"),
            ("Cache hits", percent(figures.cacheHitRate)),
            ("Cache entries", "\(sum(MetricName.cacheEntries))"),
            ("Ready jobs", jobs("ready")),
            ("Held jobs", jobs("held")),
            ("Dead jobs", jobs("dead")),
        ]
    }

    private static func nodes(_ figures: ClusterFigures, _ view: ClusterView) -> [(String, String)] {
        view.snapshot.members.map { member in
            let vitals = figures.nodes[member.id]
            let memory = vitals.map { ", uses \(percent($0.memoryUsage)) of its memory" } ?? ", does not answer"
            return (member.id.text, member.state.word + memory)
        }
    }

    private static func percent(_ rate: Double) -> String { "\(Int((rate * 100).rounded()))%" }

    private static func table(_ rows: [(String, String)]) -> String {
        let lines = rows.map { "<tr><th scope=\"row\">\(escaped($0.0))<td>\(escaped($0.1))" }
        return "<table>\n\(lines.joined(separator: "\n"))\n</table>"
    }

    static func escaped(_ text: String) -> String {
        var result = ""
        for character in text.unicodeScalars {
            switch character {
            case "<": result += "&lt;"
            case ">": result += "&gt;"
            case "&": result += "&amp;"
            case "\"": result += "&quot;"
            default: result.unicodeScalars.append(character)
            }
        }
        return result
    }
}
