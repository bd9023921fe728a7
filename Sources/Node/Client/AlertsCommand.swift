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
            guard let document = try? JSONDocument(answer.body), var alerts = document.root.member("alerts")?.elements
            else { throw CommandFailure(kind: .negative, message: "the answer cannot be read") }
            var rows = [["ALERT", "SINCE", "VALUE", "LABELS", "WHAT"]]
            while let alert = alerts.next() { rows.append(Self.cells(alert)) }
            if options.json {
                HostProcess.writeToStandardOutput(answer.line)
            } else {
                HostProcess.writeToStandardOutput(rows.count == 1 ? "no alerts\n" : Terminal.table(rows))
            }
            if rows.count > 1 { throw ExitCode(CommandFailure.Kind.negative.rawValue) }
        }
    }

    private static func cells(_ alert: JSONValue) -> [String] {
        let cells = AlertCells(alert)
        let isSilenced = alert.member("silenced")?.boolean == true
        let value = alert.member("value")?.double.map { "\(($0 * 1_000).rounded() / 1_000)" } ?? "-"
        return [cells.rule, cells.since, value, cells.labels, cells.summary + (isSilenced ? " (silenced)" : "")]
    }
}

/// An alert's members, ready for a terminal.
private struct AlertCells {
    let (rule, since, endedAt, labels, summary): (String, String, String, String, String)

    init(_ alert: JSONValue) {
        func text(_ name: String) -> String { Terminal.plain(alert.member(name)?.string ?? "-") }
        var pairs = [String]()
        var members = alert.member("labels")?.members
        while let member = members?.next() {
            pairs.append(Terminal.plain("\(member.name.string ?? "")=\(member.value.string ?? "")"))
        }
        rule = Terminal.coloured(text("rule"), text("severity") == "critical" ? .red : .yellow)
        since = text("since")
        endedAt = text("endedAt")
        summary = text("summary")
        labels = pairs.isEmpty ? "-" : pairs.joined(separator: " ")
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
            guard let document = try? JSONDocument(answer.body), var alerts = document.root.member("items")?.elements
            else { throw CommandFailure(kind: .negative, message: "the answer cannot be read") }
            var rows = [["ALERT", "SINCE", "UNTIL", "LABELS", "WHAT"]]
            while let alert = alerts.next() {
                let cells = AlertCells(alert)
                rows.append([cells.rule, cells.since, cells.endedAt, cells.labels, cells.summary])
            }
            HostProcess.writeToStandardOutput(rows.count == 1 ? "no alert ended in \(range)\n" : Terminal.table(rows))
            var missing = document.root.member("missing")?.elements
            while let id = missing?.next()?.string {
                HostProcess.writeToStandardError("tribe: \(Terminal.plain(id)) did not answer, and may know of more\n")
            }
        }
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
            guard let document = try? JSONDocument(answer.body), let until = document.root.member("until")?.string
            else {
                throw CommandFailure(kind: .negative, message: "the answer cannot be read")
            }
            if let warning = document.root.member("warning")?.string {
                HostProcess.writeToStandardError("tribe: \(Terminal.plain(warning))\n")
            }
            HostProcess.writeToStandardOutput(
                options.json ? answer.line : Array("\(rule) is silenced until \(until)\n".utf8))
        }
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
            guard let document = try? JSONDocument(answer.body), var targets = document.root.member("targets")?.elements
            else { throw CommandFailure(kind: .negative, message: "the answer cannot be read") }
            var lines = ""
            var isWell = targets.count > 0
            while let target = targets.next() {
                let failure = target.member("failure")?.string
                isWell = isWell && failure == nil
                lines += "\(target.member("name")?.string ?? "?"): \(Terminal.plain(failure ?? "taken"))\n"
            }
            if lines.isEmpty { lines = "no alert target is configured, so alerts only go to the log\n" }
            HostProcess.writeToStandardOutput(options.json ? answer.line : Array(lines.utf8))
            if !isWell { throw ExitCode(CommandFailure.Kind.negative.rawValue) }
        }
    }
}
