package import ArgumentParser
import Reactor

/// `tribe status`: how the nodes of a cluster are.
package struct StatusCommand: ParsableCommand {
    package static let configuration = CommandConfiguration(
        commandName: "status",
        abstract: "Show the nodes of a cluster and any problems.",
        discussion: """
            Any node answers for the whole cluster, and names nodes that do not reply within a second. It lists the \
            same problems as the dashboard, and what to do. Exits with 0 if all is well or there are only warnings and \
            alerts, with 1 if a node is down, not ready or silent, and with 3 if the node you asked does not answer, \
            or --wait runs out of time.

            EXAMPLES
              tribe status
              tribe status --url http://10.0.0.5:8080 --json
              tribe status --wait ready --timeout 30s        # wait until this node serves
              tribe status --wait all --timeout 30s          # wait until all is well
            """)

    enum Condition: String, ExpressibleByArgument, CaseIterable {
        case ready, all
    }

    @Option(
        help: ArgumentHelp("Wait until this node or all nodes are ready, at most --timeout.", valueName: "ready or all")
    )
    var wait: Condition?

    @OptionGroup var options: ClientOptions

    private static let waitDefault = "30s"
    /// Milliseconds.
    private static let attemptTimeMin = 1_500
    static let path = "/v1/cluster/status"

    package init() {}

    package func run() throws {
        try reportingFailures {
            let body = try wait.flatMap(waitUntil) ?? options.client().request("GET", Self.path).body
            guard let report = StatusReport(body) else {
                throw CommandFailure(kind: .negative, message: "the response to \(Self.path) cannot be read")
            }
            if options.json {
                Terminal.print(json: body)
            } else {
                HostProcess.writeToStandardOutput(report.text)
            }
            if !report.isWell { throw ExitCode(CommandFailure.Kind.negative.rawValue) }
        }
    }

    /// Returns the status that met `.all`, since a later one may differ.
    private func waitUntil(_ condition: Condition) throws -> [UInt8]? {
        var client = try options.client()
        let wait = try ClientOptions.milliseconds(options.timeout ?? Self.waitDefault, of: "--timeout")
        var latest: String?
        var status: [UInt8]?
        // Whether all is well is a question to every node, which has enough to do as it starts.
        let isMet = try Polling(for: wait, every: condition == .all ? 200 : 10).until { left in
            client.timeout = left
            do throws(CommandFailure) {
                let answer = try client.ask("GET", condition == .all ? Self.path : "/readyz")
                if condition == .all { status = answer.body }
                latest = try obstacle(to: condition, in: answer)
                return latest == nil
            } catch {
                guard error.kind == .unreachable else { throw error }
                // The last attempts have too little time to say anything new.
                if left > Self.attemptTimeMin || latest == nil { latest = error.message }
                return false
            }
        }
        guard isMet else {
            let nodes = client.addresses.all.joined(separator: ", ")
            let time = DurationText.render(.milliseconds(wait))
            let subject = condition == .all ? "the cluster of \(nodes)" : nodes
            throw CommandFailure(
                kind: .unreachable, message: "\(subject) was not ready in time (\(time)): \(latest ?? "")")
        }
        return status
    }

    /// Nil: the condition is met.
    private func obstacle(to condition: Condition, in answer: HTTPTransfer.Response) throws(CommandFailure) -> String? {
        switch condition {
        case .ready:
            let words = String(decoding: answer.body.prefix(200), as: UTF8.self).prefix { !$0.isNewline }
            return answer.status == 200 ? nil : "it answers \(answer.status) \(words)"
        case .all:
            // The node is busy, as one may be that has just started.
            if answer.status == 503 { return NodeClient.failure(answer).message }
            guard answer.status == 200 else { throw NodeClient.failure(answer) }
            guard let report = StatusReport(answer.body) else { return "the response to \(Self.path) cannot be read" }
            return report.isWell ? nil : report.issues.joined(separator: "; ")
        }
    }
}
