import ArgumentParser
import Reactor
import Web

extension QueuesCommand {
    struct Purge: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Delete jobs of a queue.",
            discussion: """
                Deletes all unfinished jobs that no worker has, or only those in the given --state. Held jobs that \
                become ready meanwhile are spared, unless the states include held. Asks for \
                confirmation unless --yes is given.

                EXAMPLES
                  tribe queues purge mail
                  tribe queues purge mail --state dead --yes
                """)

        @Argument(help: "Name of the queue.")
        var name: String

        @Option(
            name: .customLong("state"), help: ArgumentHelp("Only in this state. May be repeated.", valueName: "state"))
        var states: [String] = []

        @Flag(help: "Do not ask for confirmation.")
        var yes = false

        @OptionGroup var options: ClientOptions

        private static let unfinishedStates = ["scheduled", "ready", "held", "retrying"]
        private static let knownStates = unfinishedStates + ["completed", "dead", "cancelled"]

        private var asked: [String] { states.isEmpty ? Self.unfinishedStates : states.map(JobText.state(named:)) }

        func validate() throws {
            guard let state = states.first(where: { !Self.knownStates.contains(JobText.state(named: $0)) }) else {
                return
            }
            throw ValidationError("--state: '\(state)' is not one of \(Self.knownStates.joined(separator: ", "))")
        }

        func run() throws {
            try reportingFailures {
                guard try yes ? true : Terminal.confirmOrAskForYes(question()) else {
                    throw CommandFailure(kind: .negative, message: "nothing was deleted")
                }
                var json = JSONWriter()
                json.object { $0.member("states", texts: asked) }
                try QueuesCommand.sweep(name, "purge", json.bytes, options, what: "deleted")
            }
        }

        /// Counts the jobs of each state that will go.
        private func question() throws -> String {
            let answer = try options.client().request("GET", "/v1/queues/" + NodeClient.percentEncoded(name))
            let document = try JSONDocument(answer.body)
            func count(_ state: String) -> Int64 { document.root.member("counts")?.member(state)?.int64 ?? 0 }
            let present = Self.knownStates.filter { asked.contains($0) && count($0) > 0 }
            let total = present.map(count).reduce(0, +)

            let parts = total == 0 ? "" : " (" + present.map { "\(count($0)) \($0)" }.joined(separator: ", ") + ")"
            let held = present.contains("ready") && !asked.contains("held") ? count("held") : 0
            let more = held == 0 ? "" : ", and up to \(held) held ones that become ready meanwhile"
            return "Delete \(total) \(total == 1 ? "job" : "jobs") of the queue '\(name)'\(parts)\(more)?"
        }
    }

    struct Delete: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Delete an empty queue and its settings.",
            discussion: """
                Refused while the queue has a schedule or a job, even a finished one. It is also refused until the \
                idempotency keys of its jobs have expired, after 24 hours by default, and their unique windows too. \
                The next enqueue creates the queue anew.

                EXAMPLES
                  tribe queues delete mial
                """)

        @Argument(help: "Name of the queue.")
        var name: String

        @OptionGroup var options: ClientOptions

        func run() throws {
            try reportingFailures {
                _ = try options.client().request("DELETE", "/v1/queues/" + NodeClient.percentEncoded(name))
                if options.json { Terminal.print { $0.member("deleted", name) } }
            }
        }
    }

    struct Redrive: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Retry the dead jobs of a queue, with a full set of attempts.",
            discussion: """
                A job whose unique, debounce or replace key a newer job has taken is cancelled instead. One whose \
                sequence has gone on stays dead.

                EXAMPLES
                  tribe queues redrive mail --dry-run
                  tribe queues redrive mail --type send_email --max 100
                """)

        @Argument(help: "Name of the queue.")
        var name: String

        @Option(help: ArgumentHelp("Only jobs of this type.", valueName: "name"))
        var type: String?

        @Option(help: ArgumentHelp("Maximum number of jobs. (default: all)", valueName: "number"))
        var max: Int?

        @Flag(help: "Only count the jobs.")
        var dryRun = false

        @Flag(help: "Also retry jobs whose key a newer job has taken, or whose sequence has gone on.")
        var force = false

        @OptionGroup var options: ClientOptions

        func run() throws {
            try reportingFailures {
                var json = JSONWriter()
                json.object { json in
                    if let type { json.object("filter") { $0.member("type", type) } }
                    if let max { json.member("max", max) }
                    if dryRun { json.member("dryRun", true) }
                    if force { json.member("force", true) }
                }
                try QueuesCommand.sweep(
                    name, "redrive", json.bytes, options, what: dryRun ? "dead" : "ready again",
                    once: dryRun || max != nil)
            }
        }
    }

    /// Asks until there is no more to do, as each request has its time, or `once`.
    private static func sweep(
        _ name: String, _ word: String, _ body: [UInt8], _ options: ClientOptions, what: String, once: Bool = false
    ) throws {
        let client = try options.client()
        var count: Int64 = 0
        var superseded: Int64 = 0
        var overtaken: Int64 = 0
        var hasMore = true
        var query = ""
        while hasMore {
            let answer = try client.send("POST", path(name, word) + query, body)
            let document = try JSONDocument(answer.body)
            count += document.root.member("jobs")?.int64 ?? 0
            superseded += document.root.member("superseded")?.int64 ?? 0
            overtaken += document.root.member("overtaken")?.int64 ?? 0
            hasMore = (document.root.member("more")?.boolean ?? false) && !once
            if let time = document.root.member("diedBy")?.string {
                query = "?diedBy=" + NodeClient.percentEncoded(time)
            }
        }
        guard !options.json else {
            return Terminal.print { json in
                json.member("jobs", Int(count))
                if superseded > 0 { json.member("superseded", Int(superseded)) }
                if overtaken > 0 { json.member("overtaken", Int(overtaken)) }
            }
        }
        HostProcess.writeToStandardOutput("\(count) \(count == 1 ? "job" : "jobs") \(what)\n")
        if overtaken > 0 {
            let advice = "left dead, because later jobs of their sequences may have run; add --force to run them"
            HostProcess.writeToStandardOutput("\(overtaken) \(overtaken == 1 ? "job" : "jobs") \(advice)\n")
        }
        guard superseded > 0 else { return }
        HostProcess.writeToStandardOutput(
            "\(superseded) \(superseded == 1 ? "job" : "jobs") cancelled, because newer jobs have taken over\n")
    }
}
