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

    @OptionGroup var options: ClientOptions

    private static let waitDefault = "5m"

    package init() {}

    package func run() throws {
        try reportingFailures {
            let wait = try ClientOptions.milliseconds(options.timeout ?? Self.waitDefault, of: "--timeout")
            let client = try options.client()
            let answer = try client.request("POST", "/v1/nodes/\(NodeClient.percentEncoded(id))/drain")
            var told = ""
            var causes = ""
            let isDone = try Polling(for: wait).until { _ in
                guard let (needing, waitsFor) = try progress(client) else { return false }
                causes = waitsFor.isEmpty ? "" : ": " + waitsFor.joined(separator: "; ")
                let line = "\(needing) partitions still need \(id)\(causes)\n"
                if needing > 0, line != told, !options.json { HostProcess.writeToStandardError(line) }
                told = line
                return needing == 0
            }
            guard isDone else {
                throw CommandFailure(
                    kind: .negative, message: "partitions still need \(id)\(causes); the drain continues")
            }
            HostProcess.writeToStandardOutput(
                options.json ? answer.line : Array("\(id) can be stopped\n".utf8))
        }
    }

    /// Nil: the node has not looked yet, or does not answer just now.
    private func progress(_ client: NodeClient) throws(CommandFailure) -> (needing: Int, waitsFor: [String])? {
        let report = StatusReport(try client.request("GET", "/v1/cluster/status").body)
        let node = report?.nodes.first { $0.id == id }
        guard node?.state != "unreachable" else {
            throw CommandFailure(
                kind: .negative,
                message: "\(id) is unreachable and cannot hand anything over; copies on other nodes take its place")
        }
        guard node?.state != "left" else { return (0, []) }
        return node?.figures.flatMap { figures in figures.needing.map { ($0, figures.waitsFor) } }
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
