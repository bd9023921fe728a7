import ArgumentParser
import Reactor

extension QueuesCommand {
    struct Keys: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "List the limit keys of a queue and what holds each up, or show one key.",
            discussion: """
                Lists up to 100 keys, with the longest wait first. --search and --overridden list all that match, by \
                name. A * marks a number that overrides the jobs' own. --json prints one object per line.

                EXAMPLES
                  tribe queues keys docs
                  tribe queues keys docs llm:globex
                  tribe queues keys docs --overridden
                """)

        @Argument(help: "Name of the queue.")
        var name: String

        @Argument(help: "Show only this key, with all its figures.")
        var key: String?

        @Option(help: ArgumentHelp("Only keys with this text.", valueName: "text"))
        var search: String?

        @Flag(help: "Only keys that are paused, or whose numbers were set.")
        var overridden = false

        @OptionGroup var options: ClientOptions

        func validate() throws {
            if key != nil, search != nil || overridden { throw ValidationError("Give either a key or a filter.") }
        }

        func run() throws {
            try reportingFailures {
                let client = try options.client()
                guard let key else { return try list(client) }
                let answer = try client.request("GET", try KeyReport.path(key, in: name))
                guard !options.json else { return Terminal.print(json: answer.body) }
                HostProcess.writeToStandardOutput(Terminal.table(try KeyReport(answer: answer.body).details))
            }
        }

        private func list(_ client: NodeClient) throws {
            let filters = [search.map { "search=" + NodeClient.percentEncoded($0) }, overridden ? "overridden" : nil]
                .compactMap(\.self)
            var rows = [KeyReport.headings]
            _ = try client.list(QueuesCommand.path(name, "limits"), filters, pageMax: Self.pageMax) { item in
                if options.json { HostProcess.writeToStandardOutput(item.sourceText + "\n") }
                rows.append(try KeyReport(item: item).cells)
            }
            if !options.json { HostProcess.writeToStandardOutput(Terminal.table(rows)) }
            if filters.isEmpty, rows.count > Self.pageMax {
                HostProcess.writeToStandardError("there may be more keys; use --search\n")
            }
        }

        private static let pageMax = 100
    }

    static func reset(key: String, in queue: String, _ options: ClientOptions) throws {
        _ = try options.client().request("DELETE", try KeyReport.path(key, in: queue))
    }

    /// Changes the override of a key, and says what the user may not expect.
    static func change(
        key: String, in queue: String, _ options: ClientOptions, _ members: (inout JSONWriter) -> Void
    ) throws {
        let client = try options.client()
        let path = try KeyReport.path(key, in: queue)
        var json = JSONWriter()
        json.object(members)
        let answer = try client.send("PUT", path, json.bytes)
        answer.warnIfNew("queue", queue)
        if options.json { Terminal.print(json: answer.body) }
        for note in try KeyReport(answer: answer.body).notesAfterChange {
            HostProcess.writeToStandardError("tribe: \(note)\n")
        }
    }
}
