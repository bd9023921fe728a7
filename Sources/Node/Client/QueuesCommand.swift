package import ArgumentParser
import Reactor

/// `tribe queues`: whole queues from the command line.
package struct QueuesCommand: ParsableCommand {
    package static let configuration = CommandConfiguration(
        commandName: "queues",
        abstract: "List, pause, limit, push, purge and delete queues, and retry dead jobs.",
        discussion: """
            EXAMPLES
              tribe queues
              tribe queues pause mail
              tribe queues redrive mail --type send_email --dry-run
            """,
        subcommands: [
            List.self, Show.self, Keys.self, Sequences.self, Pause.self, Resume.self, Purge.self, Redrive.self,
            Push.self, Limit.self, Delete.self,
        ],
        defaultSubcommand: List.self)

    package init() {}
}

extension QueuesCommand {
    struct List: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "List queues with job counts.",
            discussion: """
                LATER: scheduled, held and retrying jobs. OLDEST: how long the oldest ready job has waited. \
                The line of a queue that stands still ends with the cause, if that is known. \
                --json prints one object per line.

                EXAMPLES
                  tribe queues list
                  tribe queues --json | jq 'select(.counts.dead > 0)'
                """)

        @OptionGroup var options: ClientOptions

        func run() throws {
            try reportingFailures {
                var rows = [["QUEUE", "READY", "LEASED", "LATER", "COMPLETED", "DEAD", "OLDEST", ""]]
                let client = try options.client()
                let standstill = options.json ? QueueStandstill() : try Self.standstill(client)
                let missing = try client.list("/v1/queues", []) { item in
                    if options.json {
                        HostProcess.writeToStandardOutput(item.sourceText + "\n")
                    } else {
                        let queue = try QueueReport(item: item)
                        let cause = standstill.cause(of: queue) { Self.unservedTypes(of: queue.name, client) }
                        rows.append(Self.row(queue, cause: cause))
                    }
                }
                if !options.json { HostProcess.writeToStandardOutput(Terminal.table(rows)) }
                if let missing { HostProcess.writeToStandardError(missing) }
            }
        }

        /// The list is shown even if the figures are refused.
        private static func standstill(_ client: NodeClient) throws -> QueueStandstill {
            let answer = try client.ask("GET", "/v1/metrics/figures")
            return answer.status == 200 ? try QueueStandstill(answer: answer.body) : QueueStandstill()
        }

        private static func unservedTypes(of queue: String, _ client: NodeClient) -> [String] {
            struct Unserved: Decodable { let types: [String] }
            return (try? client.get(QueuesCommand.path(queue, "unserved"), as: Unserved.self))?.types ?? []
        }

        private static func row(_ queue: QueueReport, cause: String?) -> [String] {
            let counts = queue.counts
            let later = counts.scheduled + counts.retrying + counts.held
            let numbers = [counts.ready, counts.leased, later, counts.completed, counts.dead]
            let push = queue.push.map { "pushed" + ($0.origin.map { " to " + Terminal.cut($0, to: 40) } ?? "") }
            let notes = [push, cause].compactMap(\.self).joined(separator: "; ")
            return [Terminal.cut(queue.name, to: 24)] + numbers.map { CountText.short(Int64($0)) }
                + [queue.ageMilliseconds.map(CountText.age) ?? "-", notes]
        }
    }

    struct Show: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Show the counts, limits and push target of a queue.",
            discussion: """
                EXAMPLES
                  tribe queues show mail
                """)

        @Argument(help: "Name of the queue.")
        var name: String

        @OptionGroup var options: ClientOptions

        func run() throws {
            try reportingFailures {
                let answer = try options.client().request("GET", "/v1/queues/" + NodeClient.percentEncoded(name))
                guard !options.json else { return Terminal.print(json: answer.body) }
                let queue = try JSONDocument(answer.body)
                HostProcess.writeToStandardOutput(Terminal.table(Self.rows(of: queue.root)))
            }
        }

        private static func rows(of value: JSONValue, at path: [String] = []) -> [[String]] {
            guard var members = value.members else {
                return value.isNull
                    ? [] : [[path.joined(separator: "."), Terminal.plain(value.string ?? value.sourceText)]]
            }
            var all: [[String]] = []
            while let member = members.next() { all += rows(of: member.value, at: path + [member.name.string ?? ""]) }
            return all
        }
    }

    struct Pause: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Stop handing out the jobs of a queue, or of one key. Workers finish the ones they have.",
            discussion: """
                EXAMPLES
                  tribe queues pause mail
                  tribe queues pause docs --key llm:globex
                """)

        @Argument(help: "Name of the queue.")
        var name: String

        @Option(help: ArgumentHelp("Only the jobs of this limit key.", valueName: "key"))
        var key: String?

        @OptionGroup var unknown: CreateOption
        @OptionGroup var options: ClientOptions

        func run() throws {
            try reportingFailures { try QueuesCommand.setPaused(true, name, key: key, unknown, options) }
        }
    }

    struct Resume: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Resume a paused queue, or one key.",
            discussion: """
                EXAMPLES
                  tribe queues resume mail
                  tribe queues resume docs --key llm:globex
                """)

        @Argument(help: "Name of the queue.")
        var name: String

        @Option(help: ArgumentHelp("Only the jobs of this limit key.", valueName: "key"))
        var key: String?

        @OptionGroup var unknown: CreateOption
        @OptionGroup var options: ClientOptions

        func run() throws {
            try reportingFailures { try QueuesCommand.setPaused(false, name, key: key, unknown, options) }
        }
    }

    private static func setPaused(
        _ isPaused: Bool, _ name: String, key: String?, _ unknown: CreateOption, _ options: ClientOptions
    ) throws {
        let client = try options.client()
        if let key {
            // A key's route creates its queue, and a misspelled name would then pause nothing.
            if !unknown.create { _ = try client.request("GET", "/v1/queues/" + NodeClient.percentEncoded(name)) }
            return try change(key: key, in: name, options) { $0.member("paused", isPaused) }
        }

        let answer = try client.request("POST", path(name, (isPaused ? "pause" : "resume") + unknown.query))
        answer.warnIfNew("queue", name)
        if options.json { Terminal.print(json: answer.body) }
    }

    static func path(_ name: String, _ word: String) -> String {
        "/v1/queues/\(NodeClient.percentEncoded(name))/\(word)"
    }
}

/// Numbers that fit a column.
enum CountText {
    /// Exact below 100,000.
    static func short(_ count: Int64) -> String {
        switch count {
        case ..<100_000: "\(count)"
        case ..<10_000_000: "\(count / 1_000)k"
        default: "\(count / 1_000_000)M"
        }
    }

    /// In its largest unit, cut: 90 s are 1m.
    static func age(_ milliseconds: Int64) -> String {
        let units: [(Int64, String)] = [(86_400_000, "d"), (3_600_000, "h"), (60_000, "m"), (1_000, "s")]
        for (length, name) in units where milliseconds >= length { return "\(milliseconds / length)\(name)" }
        return "0s"
    }
}
