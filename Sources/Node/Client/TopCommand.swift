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
            guard Terminal.isOutput else {
                return HostProcess.writeToStandardOutput(
                    try screen(from: client).text(columns: Terminal.columns, lines: .max))
            }
            HostProcess.writeToStandardOutput("\u{1B}[2J")
            while true {
                let size = HostProcess.terminalSize ?? (columns: Terminal.columns, lines: 24)
                let text = try screen(from: client).text(columns: size.columns, lines: size.lines - 1)
                // Overwriting the previous frame avoids flicker and leaves nothing to restore on exit.
                let lines = text.split(separator: "\n", omittingEmptySubsequences: false).joined(
                    separator: "\u{1B}[K\n")
                HostProcess.writeToStandardOutput("\u{1B}[H" + lines + "\u{1B}[J")
                usleep(Self.pause)
            }
        }
    }

    private func screen(from client: NodeClient) throws -> TopScreen {
        let answer = try client.request("GET", Self.path)
        guard let document = try? JSONDocument(answer.body) else {
            throw CommandFailure(kind: .negative, message: "the response to \(Self.path) cannot be read")
        }
        return TopScreen(document.root)
    }
}
