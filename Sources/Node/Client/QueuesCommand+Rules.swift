import ArgumentParser
import Reactor

extension QueuesCommand {
    struct Push: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Have Tribe send each job of a queue to a URL.",
            discussion: """
                The nodes need jobs.push.keysFile, and the token needs the role admin. See docs/push.md.

                EXAMPLES
                  tribe queues push mail https://shop.example.com/api/jobs
                  tribe queues push mail --test
                  tribe queues push mail off
                """)

        @Argument(help: "Name of the queue.")
        var name: String

        @Argument(help: ArgumentHelp("Where to send its jobs, or off.", valueName: "url"))
        var target: String?

        @Flag(help: "Push a job of the type tribe.test, and print how that went.")
        var test = false

        @Option(
            help: ArgumentHelp(
                "File with further headers, one `Name: value` per line. Other users could read them in an argument.",
                valueName: "file"))
        var headers: String?

        @OptionGroup var options: ClientOptions

        func validate() throws {
            if target == nil, !test { throw ValidationError("Give a URL, off or --test.") }
            if target == nil, headers != nil { throw ValidationError("--headers needs the URL too.") }
            if target == "off", test { throw ValidationError("Give either off or --test.") }
        }

        func run() throws {
            try reportingFailures {
                if let target { try set(target) }
                if test { try PushTrial(queue: name, client: options.client()).run(printsJSON: options.json) }
            }
        }

        private func set(_ target: String) throws {
            let fields = try headers.map(Self.read) ?? []
            try QueuesCommand.put(name, options, isQuiet: test) { json in
                json.key("push")
                guard target != "off" else { return json.null() }
                json.object { json in
                    json.member("url", target)
                    json.object("headers") { json in for (name, value) in fields { json.member(name, value) } }
                }
            }
        }

        private static func read(_ path: String) throws -> [(String, String)] {
            let text: String
            do {
                text = try HostFile.pipedText(of: path, bytesMax: 32 << 10)
            } catch {
                throw CommandFailure(kind: .usage, message: "\(error)")
            }
            let lines = text.split(whereSeparator: \.isNewline)
            return try lines.filter { !$0.allSatisfy(\.isWhitespace) }.map { line in
                let parts = line.split(separator: ":", maxSplits: 1).map { String($0.drop(while: \.isWhitespace)) }
                guard parts.count == 2 else {
                    throw CommandFailure(kind: .usage, message: "\(path): each line must be `Name: value`")
                }
                return (parts[0], parts[1])
            }
        }
    }

    struct Limit: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Limit how many jobs of a queue or of a key run, or hold them back while a breaker is open.",
            discussion: """
                Settings that you leave out stay as they are, and the value off removes one. With --key, each number \
                that you set outranks the one that the key's jobs give.

                EXAMPLES
                  tribe queues limit mail --rate 2/1s --breaker email
                  tribe queues limit imports --concurrency 1 --ordered on
                  tribe queues limit mail --rate off
                  tribe queues limit docs --key llm:globex --concurrency 10 --rate 600/1m
                  tribe queues limit docs --key llm:globex --reset
                """)

        @Argument(help: "Name of the queue.")
        var name: String

        @Option(help: ArgumentHelp("Jobs that may run at once.", valueName: "count"))
        var concurrency: String?

        @Option(help: ArgumentHelp("Jobs that may start within a period, such as 100/1m.", valueName: "count/period"))
        var rate: String?

        @Option(help: ArgumentHelp("Whether a job that is retried keeps its place.", valueName: "on|off"))
        var ordered: String?

        @Option(help: ArgumentHelp("No jobs start while this breaker is open.", valueName: "name"))
        var breaker: String?

        @Option(help: ArgumentHelp("Set the concurrency or rate of this limit key.", valueName: "key"))
        var key: String?

        @Flag(help: "With --key: the jobs' own numbers apply again, and a pause ends.")
        var reset = false

        @OptionGroup var options: ClientOptions

        private var rateParts: (count: Int, period: String)? {
            guard let parts = rate?.split(separator: "/"), parts.count == 2, let count = Int(parts[0]) else {
                return nil
            }
            return (count, (parts[1].first?.isLetter == true ? "1" : "") + parts[1])
        }

        func validate() throws {
            let hasNumbers = (concurrency ?? rate) != nil
            let errors = [
                (reset && key == nil, "--reset needs --key."),
                (key != nil && (ordered ?? breaker) != nil, "A key has neither --ordered nor --breaker."),
                (key != nil && reset == hasNumbers, "With --key, give either --concurrency and --rate, or --reset."),
                (
                    key == nil && !hasNumbers && (ordered ?? breaker) == nil,
                    "Give --concurrency, --rate, --ordered or --breaker."
                ),
                (concurrency.map { $0 != "off" && Int($0) == nil } ?? false, "--concurrency takes a number, or off."),
                (rate != nil && rate != "off" && rateParts == nil, "--rate takes a form like 2/1s or 100/1m, or off."),
                (!["on", "off"].contains(ordered ?? "on"), "--ordered takes on or off."),
            ]
            if let failure = errors.first(where: \.0) { throw ValidationError(failure.1) }
        }

        func run() throws {
            try reportingFailures {
                if let key, reset { return try QueuesCommand.reset(key: key, in: name, options) }
                if let key { return try QueuesCommand.change(key: key, in: name, options, writeSettings) }
                try QueuesCommand.put(name, options, writeSettings)
                guard let breaker, breaker != "off",
                    (try? options.client().ask("GET", "/v1/breakers/" + NodeClient.percentEncoded(breaker)))?.status
                        == 404
                else { return }
                HostProcess.writeToStandardError(
                    "tribe: the breaker '\(breaker)' is unknown, and counts as closed until it is used\n")
            }
        }

        private func writeSettings(to json: inout JSONWriter) {
            let all = [
                ("concurrency", concurrency), ("rate", rate), ("ordered", ordered), ("breaker", breaker),
            ]
            for (name, value) in all where value == "off" {
                json.key(name)
                json.null()
            }
            if let count = concurrency.flatMap({ Int($0) }) { json.member("concurrency", count) }
            if ordered == "on" { json.member("ordered", true) }
            if let breaker, breaker != "off" { json.member("breaker", breaker) }
            guard let (count, period) = rateParts else { return }
            json.object("rate") { json in
                json.member("count", count)
                json.member("per", period)
            }
        }
    }

    private static func put(
        _ name: String, _ options: ClientOptions, isQuiet: Bool = false, _ members: (inout JSONWriter) -> Void
    ) throws {
        var json = JSONWriter()
        json.object(members)
        let answer = try options.client().send("PUT", "/v1/queues/\(NodeClient.percentEncoded(name))", json.bytes)
        answer.warnIfNew("queue", name)
        if options.json, !isQuiet { Terminal.print(json: answer.body) }
    }
}

extension JobsCommand {
    struct Resume: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Start pushes and schedules, which a restore or a copy leaves paused.",
            discussion: """
                Do not run this in a drill: the cluster would call your production application.

                EXAMPLES
                  tribe jobs resume
                """)

        @OptionGroup var options: ClientOptions

        func run() throws {
            try reportingFailures {
                let answer = try options.client().request("POST", "/v1/cluster/jobs/resume")
                guard !options.json else { return Terminal.print(json: answer.body) }
                HostProcess.writeToStandardOutput("pushes and schedules are running\n")
            }
        }
    }
}
