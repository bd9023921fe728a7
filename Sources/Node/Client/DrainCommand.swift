package import ArgumentParser
import Host
import Reactor

/// `tribe drain`: has a node own nothing, so that it can be stopped.
package struct DrainCommand: ParsableCommand {
    package static let configuration = CommandConfiguration(
        commandName: "drain",
        abstract: "Move all data off a node, and wait until it can be stopped.",
        discussion: """
            Any node can run this. The drained node keeps answering requests by passing them on, and its /readyz says \
            draining, until `tribe undrain` or a restart. Exits with 0 when no partition needs the node, and with 1 if \
            that takes longer than --timeout (the drain continues), if the node dies, or if no other node can take \
            over. The token needs the roles admin and read.

            EXAMPLES
              tribe drain n3
              tribe drain n3 --timeout 10m --url http://10.0.0.1:8080
            """)

    @Argument(help: "Id of the node.")
    var id: String

    @Flag(help: "Also succeed once every other node is draining, stopping or down. For a hook that runs at each stop.")
    var unlessAllLeave = false

    @OptionGroup var options: ClientOptions

    private static let waitDefault = "5m"
    /// Each look has every node report its figures.
    private static let pauseMilliseconds = 100

    package init() {}

    package func run() throws {
        try reportingFailures {
            let wait = try ClientOptions.milliseconds(options.timeout ?? Self.waitDefault, of: "--timeout")
            let client = try options.client()
            let answer = try client.ask("POST", "/v1/nodes/\(NodeClient.percentEncoded(id))/drain")
            if answer.status != 200, try !goesOn(after: answer, client) { throw NodeClient.failure(answer) }

            var told: String?
            let isDone = try Polling(for: wait, every: Self.pauseMilliseconds).until { _ in
                guard let report = try statusWhileWaiting(client) else { return false }
                guard let reason = try obstacle(in: report) else { return true }
                if !reason.isEmpty, reason != told {
                    if !options.json { HostProcess.writeToStandardError(reason + "\n") }
                    told = reason
                }
                return false
            }
            guard isDone else {
                throw CommandFailure(
                    kind: .negative, message: "\(told ?? "partitions still need \(id)"); the drain continues")
            }

            var json = JSONWriter()
            json.object { json in
                json.member("id", id)
                json.member("draining", true)
            }
            HostProcess.writeToStandardOutput(options.json ? json.bytes + [10] : Array("\(id) can be stopped\n".utf8))
        }
    }

    private func status(_ client: NodeClient) throws(CommandFailure) -> StatusReport? {
        StatusReport(try client.request("GET", "/v1/cluster/status").body)
    }

    /// A hook that fails has its node stopped at once, so it waits through an outage.
    private func statusWhileWaiting(_ client: NodeClient) throws(CommandFailure) -> StatusReport? {
        do {
            return try status(client)
        } catch {
            guard unlessAllLeave, error.isOutage || error.kind == .unreachable else { throw error }
            return nil
        }
    }

    /// A node that the roster no longer lists refuses the request, but drains by itself. The last node refuses it too.
    private func goesOn(after refusal: HTTPTransfer.Response, _ client: NodeClient) throws(CommandFailure) -> Bool {
        guard refusal.status == 404 || refusal.status == 409, let report = try? status(client) else { return false }
        guard refusal.status == 404 else { return endsWithAll(report) }
        return report.departing.contains(id) || (unlessAllLeave && isRemoved(client))
    }

    /// Whether the roster lacks the node that is asked. A hook asks its own node, which may have handed over already.
    private func isRemoved(_ client: NodeClient) -> Bool {
        guard let answer = try? client.request("GET", "/v1/cluster"), let document = try? JSONDocument(answer.body)
        else { return false }
        return document.root.member("conditions")?.member("roster_without_node") != nil
    }

    private func endsWithAll(_ report: StatusReport) -> Bool {
        unlessAllLeave
            && report.nodes.allSatisfy {
                $0.id == id || $0.state == "unreachable" || $0.state == "left" || $0.figures?.isLeaving == true
            }
    }

    /// Nil if the node can be stopped. Empty if it has not counted its partitions yet, or does not answer just now.
    private func obstacle(in report: StatusReport) throws(CommandFailure) -> String? {
        guard !endsWithAll(report) else { return nil }
        guard let node = report.nodes.first(where: { $0.id == id }) else {
            return !report.departing.contains(id) ? nil : "\(id) was removed, and is still handing over"
        }
        guard node.state != "unreachable" else {
            throw CommandFailure(
                kind: .negative,
                message: "\(id) is unreachable and cannot hand anything over; replicas on other nodes take its place")
        }
        guard node.state != "left", node.figures?.needing != 0 else { return nil }
        guard let figures = node.figures, let needing = figures.needing else { return "" }
        let causes = figures.waitsFor.isEmpty ? "" : ": " + figures.waitsFor.joined(separator: "; ")
        return "\(needing) partitions still need \(id)\(Terminal.printable(causes))"
    }
}

/// `tribe undrain`: takes a drained node back.
package struct UndrainCommand: ParsableCommand {
    package static let configuration = CommandConfiguration(
        commandName: "undrain",
        abstract: "Give a drained node its partitions back.",
        discussion: """
            `tribe partitions --moving` shows the progress; `tribe status --wait all` waits for the end.

            EXAMPLES
              tribe undrain n3
            """)

    @Argument(help: "Id of the node.")
    var id: String

    @OptionGroup var options: ClientOptions

    package init() {}

    package func run() throws {
        try reportingFailures {
            let answer = try options.client().request("POST", "/v1/nodes/\(NodeClient.percentEncoded(id))/undrain")
            HostProcess.writeToStandardOutput(
                options.json ? answer.line : Array("\(id) owns partitions again\n".utf8))
        }
    }
}
