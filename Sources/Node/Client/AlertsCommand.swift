package import ArgumentParser
import Reactor

/// `tribe alerts`: what fires, silences, and whether messages arrive.
package struct AlertsCommand: ParsableCommand {
    package static let configuration = CommandConfiguration(
        commandName: "alerts",
        abstract: "List alerts, silence them, and test where they are sent.",
        discussion: """
            Any node will do. The token needs the role admin.

            EXAMPLES
              tribe alerts
              tribe alerts history --range 1d
              tribe alerts silence jobs-late --for 2h --reason "big import"
              tribe alerts test
            """,
        subcommands: [ListAlerts.self, ListEndedAlerts.self, SilenceAlerts.self, TestAlerts.self],
        defaultSubcommand: ListAlerts.self)

    fileprivate static let path = "/api/admin/alerts"

    package init() {}
}

private struct ListAlerts: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "list", abstract: "List firing alerts. Exits with 1 if there are any.",
        discussion: """
            EXAMPLES
              tribe alerts list --json
            """)

    @OptionGroup var options: ClientOptions

    func run() throws {
        try reportingFailures {
            let answer = try options.client().request("GET", AlertsCommand.path)
            let rows =
                [["ALERT", "SINCE", "VALUE", "LABELS", "WHAT"]]
                + (try Answer(answer: answer.body).alerts.map(Self.cells))
            if options.json {
                HostProcess.writeToStandardOutput(answer.line)
            } else {
                HostProcess.writeToStandardOutput(rows.count == 1 ? "no alerts\n" : Terminal.table(rows))
            }
            if rows.count > 1 { throw ExitCode(CommandFailure.Kind.negative.rawValue) }
        }
    }

    private struct Answer: Decodable {
        let alerts: [AlertReport]
    }

    private static func cells(_ alert: AlertReport) -> [String] {
        alert.cells(third: alert.value.map { "\(($0 * 1_000).rounded() / 1_000)" })
    }
}

private struct AlertReport: Decodable {
    let rule: String
    let severity: String
    let since: String
    let labels: [String: String]
    let summary: String
    let endedAt: String?
    /// These two are not in the history.
    let value: Double?
    let silenced: Bool?

    /// Ready for a terminal.
    func cells(third: String?) -> [String] {
        let pairs = labels.sorted { $0.key < $1.key }.map { "\($0.key)=\($0.value)" }.joined(separator: " ")
        let texts = [
            since, third ?? "-", pairs.isEmpty ? "-" : pairs, summary + (silenced == true ? " (silenced)" : ""),
        ]
        return [Terminal.coloured(Terminal.plain(rule), severity == "critical" ? .red : .yellow)]
            + texts.map { Terminal.plain($0) }
    }
}

private struct ListEndedAlerts: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "history", abstract: "List ended alerts, newest first.",
        discussion: """
            EXAMPLES
              tribe alerts history --range 1d
            """)

    @Option(help: ArgumentHelp("Only those that ended in this time: 1h, 1d, 7d or 14d.", valueName: "time"))
    var range = "14d"

    @OptionGroup var options: ClientOptions

    func run() throws {
        try reportingFailures {
            let path = AlertsCommand.path + "/history?range=" + NodeClient.percentEncoded(ClientOptions.shortest(range))
            let answer = try options.client().request("GET", path)
            guard !options.json else { return HostProcess.writeToStandardOutput(answer.line) }
            let history = try Answer(answer: answer.body)
            let rows =
                [["ALERT", "SINCE", "UNTIL", "LABELS", "WHAT"]] + history.items.map { $0.cells(third: $0.endedAt) }
            HostProcess.writeToStandardOutput(rows.count == 1 ? "no alert ended in \(range)\n" : Terminal.table(rows))
            for id in history.missing ?? [] {
                HostProcess.writeToStandardError("tribe: \(Terminal.plain(id)) did not answer, and may know of more\n")
            }
        }
    }

    private struct Answer: Decodable {
        let items: [AlertReport]
        let missing: [String]?
    }
}

private struct SilenceAlerts: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "silence", abstract: "Mute the alerts of a rule for a while.",
        discussion: """
            EXAMPLES
              tribe alerts silence jobs-late --for 2h --reason "big import"
            """)

    @Argument(help: "Id of the rule, as shown by `tribe alerts`.")
    var rule: String

    @Option(name: .customLong("for"), help: "Duration, up to 30d.")
    var time = "1h"

    @Option(help: "Reason, shown to other operators.")
    var reason: String?

    @OptionGroup var unknown: CreateOption
    @OptionGroup var options: ClientOptions

    func run() throws {
        try reportingFailures {
            var json = JSONWriter()
            json.object { json in
                json.member("rule", rule)
                json.member("for", ClientOptions.summed(time))
                if let reason { json.member("reason", reason) }
            }
            let answer = try options.client().send("POST", AlertsCommand.path + "/silences" + unknown.query, json.bytes)
            let silence = try Answer(answer: answer.body)
            if let warning = silence.warning {
                HostProcess.writeToStandardError("tribe: \(Terminal.plain(warning))\n")
            }
            HostProcess.writeToStandardOutput(
                options.json ? answer.line : Array("\(rule) is silenced until \(silence.until)\n".utf8))
        }
    }

    private struct Answer: Decodable {
        let until: String
        let warning: String?
    }
}

private struct TestAlerts: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "test",
        abstract: "Send a test message to every target. Exits with 1 if one fails, or there is none.",
        discussion: """
            EXAMPLES
              tribe alerts test
            """)

    @OptionGroup var options: ClientOptions

    func run() throws {
        try reportingFailures {
            let answer = try options.client().request("POST", AlertsCommand.path + "/test")
            let targets = try Answer(answer: answer.body).targets
            var lines = targets.map { "\($0.name): \(Terminal.plain($0.failure ?? "taken"))\n" }.joined()
            if lines.isEmpty { lines = "no alert target is configured, so alerts only go to the log\n" }
            HostProcess.writeToStandardOutput(options.json ? answer.line : Array(lines.utf8))
            if targets.isEmpty || targets.contains(where: { $0.failure != nil }) {
                throw ExitCode(CommandFailure.Kind.negative.rawValue)
            }
        }
    }

    private struct Answer: Decodable {
        struct Target: Decodable {
            let name: String
            let failure: String?
        }

        let targets: [Target]
    }
}
