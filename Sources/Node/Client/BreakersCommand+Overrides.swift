import ArgumentParser
import Reactor

/// The arguments shared by all manual breaker changes.
struct BreakerChange: ParsableArguments {
    @Argument(help: "Name of the breaker.")
    var name: String

    @Option(help: ArgumentHelp("Reason, shown to other operators and in the audit log.", valueName: "text"))
    var reason: String?

    @OptionGroup var unknown: CreateOption
    @OptionGroup var options: ClientOptions

    func send(_ action: String, for time: String? = nil) throws {
        var json = JSONWriter()
        json.object { json in
            if let reason { json.member("reason", reason) }
            if let time { json.member("for", time) }
        }
        try BreakersCommand.postAction(name, action + unknown.query, json.bytes, options)
    }
}

extension BreakersCommand {
    struct Reset: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Close a breaker and reset its counts.",
            discussion: """
                EXAMPLES
                  tribe breakers reset stripe
                """)

        @OptionGroup var change: BreakerChange

        func run() throws { try reportingFailures { try change.send("reset") } }
    }

    struct Close: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Return a breaker to normal operation, closed.",
            discussion: """
                EXAMPLES
                  tribe breakers close stripe
                """)

        @OptionGroup var change: BreakerChange

        func run() throws { try reportingFailures { try change.send("close") } }
    }

    struct Open: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Open a breaker: calls are refused until you close it.",
            discussion: """
                EXAMPLES
                  tribe breakers open stripe --for 30m --reason 'moving to the new API'
                """)

        @Option(
            name: .customLong("for"), help: ArgumentHelp("Undo it after this time.", valueName: "duration"),
            transform: ClientOptions.summed)
        var time: String?

        @OptionGroup var change: BreakerChange

        func run() throws { try reportingFailures { try change.send("open", for: time) } }
    }

    struct Disable: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Let every call through and count none.",
            discussion: """
                EXAMPLES
                  tribe breakers disable stripe --for 1h
                """)

        @Option(
            name: .customLong("for"), help: ArgumentHelp("Undo it after this time.", valueName: "duration"),
            transform: ClientOptions.summed)
        var time: String?

        @OptionGroup var change: BreakerChange

        func run() throws { try reportingFailures { try change.send("disable", for: time) } }
    }

    struct Observe: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Count calls but never open, to try out settings.",
            discussion: """
                EXAMPLES
                  tribe breakers observe stripe
                """)

        @Option(
            name: .customLong("for"), help: ArgumentHelp("Undo it after this time.", valueName: "duration"),
            transform: ClientOptions.summed)
        var time: String?

        @OptionGroup var change: BreakerChange

        func run() throws { try reportingFailures { try change.send("observe", for: time) } }
    }
}

/// A breaker as a node describes it.
struct BreakerReport {
    private let name: String
    private let state: String
    private let nextProbe: String?
    private let reason: String?
    /// The end of an operator's override.
    private let until: String?
    private let calls: Int
    private let failures: Int
    /// With their names.
    private let settings: [(String, String)]

    init(_ value: JSONValue) {
        name = Terminal.plain(value.member("name")?.string ?? "-")
        state = value.member("state")?.string ?? "-"
        nextProbe = value.member("nextProbe")?.string.map { DurationText.approximate($0) }
        if let override = value.member("override") {
            reason = override.member("reason")?.string
            until = override.member("until")?.string
        } else {
            until = nil
            reason = value.member("reason")?.string
        }
        if let window = value.member("window") {
            calls = window.member("calls")?.integer(as: Int.self) ?? 0
            failures = window.member("failures")?.integer(as: Int.self) ?? 0
        } else {
            calls = 0
            failures = 0
        }
        settings = Self.settings("settings", of: value)
    }

    /// The names and values in the member `name` of a breaker.
    static func settings(_ name: String, of value: JSONValue) -> [(String, String)] {
        guard var members = value.member(name)?.members else { return [] }
        var settings: [(String, String)] = []
        while let member = members.next() {
            settings.append((member.name.string ?? "", member.value.string ?? member.value.sourceText))
        }
        return settings
    }

    /// Fits a terminal of 80 columns. The name is last, so that a long one pushes nothing out of line.
    var row: [String] {
        let nameMax = 40
        let name = name.count > nameMax ? name.prefix(nameMax - 1) + "…" : name
        let colour: Terminal.Colour = state.contains("open") ? .red : state == "closed" ? .green : .yellow
        return [Terminal.coloured(state, colour), "\(failures) of \(calls)", nextProbe ?? "-", name]
    }

    var text: String {
        var rows = [["name", name], ["state", state]]
        if let nextProbe { rows.append(["next probe", "in \(nextProbe)"]) }
        if let until { rows.append(["until", until]) }
        if let reason, !reason.isEmpty { rows.append(["reason", Terminal.plain(reason)]) }
        rows.append(["failed", "\(failures) of \(calls) calls"])
        return Terminal.table(rows + settings.map { [$0.0, $0.1] })
    }
}
