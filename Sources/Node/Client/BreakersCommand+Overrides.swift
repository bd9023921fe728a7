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
