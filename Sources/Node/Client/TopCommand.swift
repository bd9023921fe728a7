package import ArgumentParser
import Glibc
import Host
import Reactor

/// `tribe top`: the overview of the dashboard, in a terminal.
package struct TopCommand: ParsableCommand {
    package static let configuration = CommandConfiguration(
        commandName: "top",
        abstract: "Watch the cluster, updated every second.",
        discussion: """
            Shows what needs attention first, then applications, nodes, queues and breakers, as far as they fit. Press \
            Ctrl-C to stop. Without a terminal it prints once.

            EXAMPLES
              tribe top
              tribe top --url http://10.0.0.5:8080
              tribe top --json
            """)

    @OptionGroup var options: ClientOptions

    private static let path = "/v1/metrics/figures"
    private static let pause: UInt32 = 1_000_000

    package init() {}

    package func run() throws {
        try reportingFailures {
            let client = try options.client()
            guard !options.json else { return Terminal.print(json: try client.request("GET", Self.path).body) }
            var screens = Screens(client: client)
            guard Terminal.isOutput else {
                return HostProcess.writeToStandardOutput(
                    try screens.next().text(columns: Terminal.columns, lines: .max))
            }
            HostProcess.writeToStandardOutput("\u{1B}[2J")
            while true {
                let size = HostProcess.terminalSize ?? (columns: Terminal.columns, lines: 24)
                let text = try screens.next().text(columns: size.columns, lines: size.lines - 1)
                // Overwriting the previous frame avoids flicker and leaves nothing to restore on exit.
                let lines = text.split(separator: "\n", omittingEmptySubsequences: false).joined(
                    separator: "\u{1B}[K\n")
                HostProcess.writeToStandardOutput("\u{1B}[H" + lines + "\u{1B}[J")
                usleep(Self.pause)
            }
        }
    }

    /// Asks the node for one screen after another.
    private struct Screens {
        let client: NodeClient
        /// A node of 0.9.0 has its warnings only in its status, for which it asks all nodes.
        private var ofStatus: [Concern] = []
        private var count = 0

        private static let screensPerStatus = 10

        init(client: NodeClient) { self.client = client }

        mutating func next() throws -> TopScreen {
            let answer = try client.request("GET", TopCommand.path)
            guard let document = try? JSONDocument(answer.body) else {
                throw CommandFailure(kind: .negative, message: "the answer to \(TopCommand.path) cannot be read")
            }
            if document.root.member("concerns") == nil, count % Self.screensPerStatus == 0 {
                let status = try? client.request("GET", StatusCommand.path)
                ofStatus =
                    status.flatMap { StatusReport($0.body)?.concerns }
                    ?? [Concern(.unknown, "the node did not tell the cluster's status")]
            }
            count += 1
            return TopScreen(document.root, ofStatus: ofStatus)
        }
    }
}
