package import ArgumentParser
import Reactor

/// `tribe jobs`: single jobs from the command line.
package struct JobsCommand: ParsableCommand {
    package static let configuration = CommandConfiguration(
        commandName: "jobs",
        abstract: "Enqueue, inspect, edit, cancel and retry jobs.",
        discussion: """
            EXAMPLES
              tribe jobs enqueue send_email '{"to":"user@example.com"}'
              tribe jobs list --state dead
              tribe jobs show 019b4c2f8a100003
              tribe jobs retry 019b4c2f8a100003
            """,
        subcommands: [
            Enqueue.self, List.self, Show.self, Log.self, Notify.self, Edit.self, Cancel.self, Retry.self, Rerun.self,
            Delete.self, Begin.self, Recover.self, Salvage.self, Resume.self,
        ])

    package init() {}
}

extension JobsCommand {
    struct Enqueue: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Enqueue a job.",
            discussion: """
                Prints the id of the job once it is on disk. The payload is JSON; - reads it from standard input.

                EXAMPLES
                  tribe jobs enqueue send_email '{"to":"user@example.com"}'
                  tribe jobs enqueue report --queue slow --delay 10m --priority 1
                  tribe jobs enqueue reindex 7 --debounce tour:7 --debounce-for 30s
                  cat order.json | tribe jobs enqueue import_order -
                """)

        @Argument(help: "Type of the job.")
        var type: String

        @Argument(help: "JSON for the worker; - reads standard input. (default: null)")
        var payload: String?

        @Option(help: ArgumentHelp("Name of the queue. (default: default)", valueName: "name"))
        var queue: String?

        @Option(
            help: ArgumentHelp("Delay before the first attempt: 30s, 5m, 24h.", valueName: "duration"),
            transform: ClientOptions.summed)
        var delay: String?

        @Option(help: ArgumentHelp("Priority from 0 to 9; 9 runs first. (default: 5)", valueName: "number"))
        var priority: Int?

        @Option(
            help: ArgumentHelp("Maximum number of attempts. (default: 20)", valueName: "number"))
        var maxAttempts: Int?

        @Option(help: ArgumentHelp("Do nothing if an unfinished job of this type has this key.", valueName: "key"))
        var unique: String?

        @Option(
            help: ArgumentHelp("Give this payload to the waiting job with this key, and put it off.", valueName: "key"))
        var debounce: String?

        @Option(
            help: ArgumentHelp("How long a debounced job waits after each enqueue.", valueName: "duration"),
            transform: ClientOptions.summed)
        var debounceFor: String?

        @Option(
            help: ArgumentHelp("How long it waits in all. (default: ten times as long)", valueName: "duration"),
            transform: ClientOptions.summed)
        var debounceMax: String?

        @Option(help: ArgumentHelp("Give this payload and time to the waiting job with this key.", valueName: "key"))
        var replace: String?

        @Option(help: ArgumentHelp("Start only after all earlier jobs with this key have ended.", valueName: "key"))
        var sequence: String?

        @Flag(inversion: .prefixedNo, help: "If the job dies, keep the later jobs of its sequence waiting. (default)")
        var blockSequence: Bool?

        @Option(
            help: ArgumentHelp("Start no attempt later than this after the job is due.", valueName: "duration"),
            transform: ClientOptions.summed)
        var expiresIn: String?

        @Option(
            name: .customLong("tag"), help: ArgumentHelp("Tag to search by. May be repeated.", valueName: "text"))
        var tags: [String] = []

        @OptionGroup var options: ClientOptions

        func validate() throws {
            guard (debounce == nil) == (debounceFor == nil), debounce != nil || debounceMax == nil else {
                throw ValidationError("To debounce, give both --debounce KEY and --debounce-for DURATION.")
            }
            if let blockSequence, sequence == nil {
                throw ValidationError("--\(blockSequence ? "" : "no-")block-sequence needs --sequence KEY.")
            }
        }

        func run() throws {
            try reportingFailures {
                let payload = try readJSON(payload, called: "payload")
                if payload == nil, type.hasPrefix("{") || type.hasPrefix("[") {
                    HostProcess.writeToStandardError(
                        "tribe: this JSON was taken as the job's type, which comes first\n")
                }
                var json = JSONWriter()
                json.object { json in
                    json.member("type", type)
                    if let payload {
                        json.key("payload")
                        json.raw(payload.span)
                    }
                    let texts = [("queue", queue), ("delay", delay), ("replace", replace), ("expiresIn", expiresIn)]
                    for (name, text) in texts {
                        if let text { json.member(name, text) }
                    }
                    if let priority { json.member("priority", priority) }
                    if let maxAttempts { json.member("maxAttempts", maxAttempts) }
                    if let unique { json.object("unique") { $0.member("key", unique) } }
                    if let sequence {
                        json.object("sequence") { json in
                            json.member("key", sequence)
                            if let blockSequence { json.member("onDead", blockSequence ? "block" : "continue") }
                        }
                    }
                    if let debounce, let debounceFor {
                        json.object("debounce") { json in
                            json.member("key", debounce)
                            json.member("for", debounceFor)
                            if let debounceMax { json.member("max", debounceMax) }
                        }
                    }
                    if !tags.isEmpty { json.array("tags") { json in for tag in tags { json.string(tag) } } }
                }
                let answer = try options.client().send("POST", "/v1/jobs", json.bytes)
                guard !options.json else { return Terminal.print(json: answer.body) }
                HostProcess.writeToStandardOutput(JobText.id(inAnswer: try JSONDocument(answer.body)) + "\n")
            }
        }
    }

    /// Reads an argument, or with - standard input. Nil if none is given.
    static func readJSON(_ payload: String?, called noun: String) throws -> [UInt8]? {
        guard let payload else { return nil }
        let bytes = Array((payload == "-" ? try readInput() : payload).utf8)
        if let failure = Self.syntaxError(in: bytes) {
            throw CommandFailure(kind: .usage, message: "the \(noun) is not valid JSON: \(failure)")
        }
        return bytes
    }

    static func readInput() throws(CommandFailure) -> String {
        do {
            return try HostFile.pipedText(of: "/dev/stdin", bytesMax: inputBytesMax)
        } catch {
            throw CommandFailure(kind: .usage, message: "\(error)")
        }
    }

    /// Room for a thousand edits of the largest payloads that nodes take by default.
    private static let inputBytesMax = 1 << 30

    private static func syntaxError(in json: [UInt8]) -> JSONError? {
        do throws(JSONError) {
            _ = try JSONDocument(json, limits: .payloads)
            return nil
        } catch {
            return error
        }
    }

    struct Show: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Show a job with its attempts, or with its steps and where they failed.",
            discussion: """
                EXAMPLES
                  tribe jobs show 019b4c2f8a100003
                  tribe jobs show 019b4c2f8a100003 --wait 30s --json
                """)

        @Argument(help: "Id of the job.")
        var id: String

        @Option(
            help: ArgumentHelp("Wait up to this long for the job to finish; at most 60s.", valueName: "duration"),
            transform: ClientOptions.summed)
        var wait: String?

        @OptionGroup var options: ClientOptions

        func run() throws {
            try reportingFailures {
                let time = try wait.map { try ClientOptions.milliseconds($0, of: "--wait") } ?? 0
                let query = wait.map { "?wait=" + NodeClient.percentEncoded($0) } ?? ""
                let path = JobsCommand.path(of: id)
                let client = try options.client()
                let answer = try client.ask("GET", path + query, waitingFor: time)
                guard answer.status == 200 else { throw NodeClient.failure(answer) }
                let steps = try client.ask("GET", path + "/steps")
                try print(answer.body, steps: steps.status == 200 ? steps.body : nil, client)
                // The job may have just been removed.
                if steps.status != 200, steps.status != 404 { throw NodeClient.failure(steps) }
            }
        }

        /// Both are JSON objects.
        private func print(_ job: [UInt8], steps: [UInt8]?, _ client: NodeClient) throws {
            guard !options.json else {
                guard let steps, let end = job.lastIndex(of: UInt8(ascii: "}")) else {
                    return Terminal.print(json: job)
                }
                return Terminal.print(json: Array(job[..<end]) + [UInt8(ascii: ",")] + steps.dropFirst())
            }
            let document = try JSONDocument(job, limits: .payloads)
            let first = (document.root.member("behind")?.string).flatMap { describe($0, client) }
            let list = try JSONDocument(steps ?? Array("{}".utf8), limits: .payloads)
            HostProcess.writeToStandardOutput(StepText.details(list.root, of: document.root, behind: first))
        }

        /// The job that this one waits behind, unless it has just gone.
        private func describe(_ id: String, _ client: NodeClient) -> String? {
            guard let answer = try? client.request("GET", JobsCommand.path(of: id)),
                let job = try? JSONDocument(answer.body, limits: .payloads)
            else { return nil }
            return JobText.brief(job.root)
        }
    }

    static func path(of id: String) -> String { "/v1/jobs/" + NodeClient.percentEncoded(id) }

    /// The requests that are under way together, and so share the node's syncs.
    static let requestsAtOnce = 32

    /// Makes a request for each job, and shows the answers in order. Goes on after a job that is refused, and names it.
    /// Stops at any other failure, such as a lost node, and names the jobs that are left. The requests for one job keep
    /// their order.
    ///
    /// - Parameters:
    ///   - groupEnd: the requests from this index on wait for all earlier ones.
    ///   - prepare: gets the indexes of the requests that are about to be made together.
    static func forEach(
        _ ids: [String], isInOrder: Bool = false, groupEnd: Int = 0, prepare: ([Int]) -> Void = { _ in },
        ask: @escaping @Sendable (_ index: Int, _ path: String) throws -> HTTPTransfer.Response,
        show: (_ id: String, HTTPTransfer.Response) throws -> Void
    ) throws {
        var exit: ExitCode?
        var rest = ids[...]
        var isStopped = false
        var isGoingWell = false
        while !rest.isEmpty, !isStopped {
            // Requests go alone until one has succeeded, so that a lasting outage is reported once.
            let end = rest.startIndex < groupEnd ? groupEnd : rest.endIndex
            var seen: Set<String> = []
            let group = rest[..<end].prefix(isGoingWell && !isInOrder ? requestsAtOnce : 1).prefix {
                seen.insert($0).inserted
            }
            rest = rest.dropFirst(group.count)
            prepare(Array(group.indices))
            let answers = Array(group.indices).mapOnThreads { try ask($0, path(of: ids[$0])) }
            for (id, answer) in zip(group, answers) {
                do {
                    try show(id, try answer.get())
                    isGoingWell = true
                } catch let failure as CommandFailure {
                    let untried = failure.wouldRecur && !isStopped ? rest.joined(separator: " ") : ""
                    let jobs = "job \(id)" + (untried.isEmpty ? "" : "; not tried: \(untried)")
                    let message = failure.namingOptions(among: CommandLine.arguments).message
                    let code = CommandFailure(kind: failure.kind, message: "\(message) (\(jobs))").report()
                    if !isStopped { exit = code }
                    isStopped = isStopped || failure.wouldRecur
                }
            }
        }
        if let exit { throw exit }
    }

    struct Delete: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Delete dead jobs.",
            discussion: """
                EXAMPLES
                  tribe jobs delete 019b4c2f8a100003
                """)

        @Argument(help: "Ids of the jobs.")
        var ids: [String]

        @OptionGroup var options: ClientOptions

        func run() throws {
            try reportingFailures {
                let client = try options.client()
                try JobsCommand.forEach(ids) { _, path in
                    try client.request("DELETE", path)
                } show: { id, _ in
                    if options.json { Terminal.print { $0.member("deleted", id) } }
                }
            }
        }
    }
}
