package import ArgumentParser
import Reactor

/// `tribe breakers`: circuit breakers from the command line.
package struct BreakersCommand: ParsableCommand {
    package static let configuration = CommandConfiguration(
        commandName: "breakers",
        abstract: "List, open and close circuit breakers.",
        discussion: """
            Any node will do: they all have the same breakers. Changes need the role admin.

            EXAMPLES
              tribe breakers
              tribe breakers show stripe
              tribe breakers open stripe --for 30m --reason 'moving to the new API'
              tribe breakers reset stripe
              tribe breakers settings stripe minimumCalls=50 openFor=10s
            """,
        subcommands: [
            List.self, Show.self, Reset.self, Open.self, Close.self, Disable.self, Observe.self, Settings.self,
        ],
        defaultSubcommand: List.self)

    static func path(_ name: String) -> String { "/v1/breakers/" + NodeClient.percentEncoded(name) }

    /// Asks a node, and prints the breaker that it answers with.
    static func postAction(_ name: String, _ action: String, _ body: [UInt8], _ options: ClientOptions) throws {
        let answer = try options.client().send("POST", path(name) + "/" + action, body)
        answer.warnIfNew("breaker", name)
        try printBreaker(answer.body, options)
    }

    static func printBreaker(_ answer: [UInt8], _ options: ClientOptions) throws {
        guard !options.json else { return Terminal.print(json: answer) }
        let document = try JSONDocument(answer)
        let settings = BreakerReport.settings("settings", of: document.root).map { [$0.0, $0.1] }
        // A prefix, or a breaker that was only just named, has settings and no state.
        let status = document.root.member("state") == nil ? [] : try BreakerReport(answer: answer).statusRows
        HostProcess.writeToStandardOutput(Terminal.table(status + settings))
    }

    package init() {}
}

extension BreakersCommand {
    struct List: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "List all breakers.",
            discussion: """
                FAILED: failed calls out of all calls in the window.

                EXAMPLES
                  tribe breakers
                  tribe breakers list --json | jq -r .name
                """)

        @OptionGroup var options: ClientOptions

        func run() throws {
            try reportingFailures {
                var rows = [[String]]()
                _ = try options.client().list("/v1/breakers", []) { item in
                    if options.json { Terminal.print(json: Array(item.sourceText.utf8)) }
                    rows.append(try BreakerReport(item: item).row)
                }
                guard !options.json else { return }
                let heads = [["STATE", "FAILED", "PROBE IN", "NAME"]]
                HostProcess.writeToStandardOutput(
                    rows.isEmpty ? "no breaker has been used yet\n" : Terminal.table(heads + rows))
            }
        }
    }

    struct Show: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Show one breaker with its settings.",
            discussion: """
                EXAMPLES
                  tribe breakers show stripe
                """)

        @Argument(help: "Name of the breaker.")
        var name: String

        @OptionGroup var options: ClientOptions

        func run() throws {
            try reportingFailures {
                try BreakersCommand.printBreaker(
                    options.client().request("GET", BreakersCommand.path(name)).body, options)
            }
        }
    }

    struct Settings: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Replace the settings of a breaker.",
            discussion: """
                Settings you leave out return to their defaults; without any, the breaker's own settings are removed. \
                A name that ends in * applies to every breaker with that prefix. docs/breakers.md lists the settings.

                EXAMPLES
                  tribe breakers settings stripe minimumCalls=50 openFor=10s
                  tribe breakers settings 'mail.*' failureRate=0.2
                  tribe breakers settings stripe
                """)

        @Argument(help: "Name of the breaker, or a prefix followed by *.")
        var name: String

        @Argument(help: ArgumentHelp("Such as openFor=10s.", valueName: "key=value"))
        var pairs: [String] = []

        @OptionGroup var options: ClientOptions

        func validate() throws {
            if let wrong = pairs.first(where: { !$0.contains("=") }) {
                throw ValidationError("'\(wrong)' is not a setting such as openFor=10s")
            }
        }

        func run() throws {
            try reportingFailures {
                var json = JSONWriter()
                json.object { json in
                    for pair in pairs {
                        let parts = pair.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
                        json.key(String(parts[0]))
                        let value = Array(parts[1].utf8)
                        let isJSON = (try? JSONDocument(value)) != nil
                        if isJSON { json.raw(value.span) } else { json.string(utf8: value.span) }
                    }
                }
                let answer = try options.client().send("PUT", BreakersCommand.path(name), json.bytes)
                answer.warnIfNew("breaker", name)
                reportResets(in: answer.body)
                try BreakersCommand.printBreaker(answer.body, options)
            }
        }

        private func reportResets(in answer: [UInt8]) {
            guard let document = try? JSONDocument(answer) else { return }
            let present = BreakerReport.settings("settings", of: document.root)
            let resets = BreakerReport.settings("formerSettings", of: document.root).filter { key, value in
                !pairs.contains { $0.hasPrefix(key + "=") } && !present.contains { $0 == (key, value) }
            }
            guard !resets.isEmpty else { return }
            let list = resets.map { "\($0) (was \(Terminal.plain($1)))" }.joined(separator: ", ")
            HostProcess.writeToStandardError("tribe: left out, and therefore reset: \(list)\n")
        }
    }
}
