package import ArgumentParser
import JobEngine
import Reactor

/// `tribe worker`: runs a command for each job.
package struct WorkerCommand: ParsableCommand {
    package static let configuration = CommandConfiguration(
        commandName: "worker",
        abstract: "Run a command for each job of a queue.",
        discussion: """
            The command runs in /bin/sh. It gets the job's JSON payload and a line feed on standard input, and the \
            details in TRIBE_JOB_ID, TRIBE_JOB_TYPE, TRIBE_JOB_QUEUE, TRIBE_JOB_ATTEMPT and TRIBE_JOB_TOKEN. A traced \
            job has its context in TRIBE_JOB_TRACE, as JSON. Exit code \
            0 completes the job. Any other code is a failed attempt that is retried later, with the end of standard \
            error as its reason. Processes that the command leaves in the background do not keep the job.

            The lease is renewed while the command runs, without limit unless --timeout or the job's own timeout \
            sets one for an attempt. If the shorter of those is over, or a node says that the job was cancelled or \
            given to another worker, the command gets SIGTERM, and 5 seconds later it and all its children get \
            SIGKILL. If the worker dies, they get SIGKILL at once. While no node answers, the command goes on.

            On SIGTERM or Ctrl-C the worker takes no more jobs, waits for running commands and exits with 0. A second \
            signal stops the commands too; their jobs go to another worker when the leases expire.

            EXAMPLES
              tribe worker --queue mail --exec './send-mail' --timeout 2m
              tribe worker --queue urgent --queue default --concurrency 4 --exec ./work
              tribe worker --exec 'jq -r .url | xargs curl -fsS' --discard-code 22
              tribe worker --queue mail --exec './send-mail' --until-empty
            """)

    @Option(
        name: .customLong("queue"),
        help: ArgumentHelp(
            "Queue to work on. If repeated, earlier queues come first. (default: default)", valueName: "name"))
    var queues: [String] = []

    @Option(
        name: .customLong("type"), help: ArgumentHelp("Only jobs of this type. May be repeated.", valueName: "name"))
    var types: [String] = []

    @Option(help: ArgumentHelp("Command to run for each job.", valueName: "command"))
    var exec: String

    @Option(help: ArgumentHelp("Number of commands to run in parallel. (default: 1)", valueName: "number"))
    var concurrency: Int?

    @Option(
        help: ArgumentHelp(
            "Jobs go to another worker after this much silence. (default: 30s)",
            valueName: "duration"), transform: ClientOptions.summed)
    var lease: String?

    @Option(help: ArgumentHelp("Exit code after which the job is not retried.", valueName: "code"))
    var discardCode: Int?

    @Option(
        help: ArgumentHelp("Name of this worker. (default: worker- and its process id)", valueName: "text"))
    var name: String?

    @Flag(help: "Exit when no jobs are left.")
    var untilEmpty = false

    @Flag(help: "Keep the standard error of each command as its job's log.")
    var log = false

    @OptionGroup var options: ClientOptions

    private static let concurrencyMax = 1_000

    package init() {}

    package func validate() throws {
        guard concurrency.map((1...Self.concurrencyMax).contains) ?? true else {
            throw ValidationError("--concurrency: 1 to \(Self.concurrencyMax)")
        }
        guard discardCode.map((1...255).contains) ?? true else { throw ValidationError("--discard-code: 1 to 255") }
    }

    package func run() throws {
        try reportingFailures {
            HostProcess.makeThreadsForFiles()
            HostProcess.ignoreBrokenPipes()
            let lease = try ClientOptions.milliseconds(lease ?? "30s", of: "--lease")
            guard lease >= 1_000 else { throw CommandFailure(kind: .usage, message: "--lease: at least 1s") }
            var client = try options.client()
            let timeout = options.timeout.map { _ in Interval.milliseconds(UInt64(client.timeout)) }
            client.timeout = NodeClient.timeoutDefault
            var plan = WorkerPlan(command: exec, client: client, lease: .milliseconds(UInt64(lease)))
            plan.timeout = timeout
            plan.queues = queues.isEmpty ? ["default"] : queues
            plan.types = types
            plan.concurrency = concurrency ?? 1
            plan.discardCode = discardCode
            plan.name = name ?? "worker-\(HostProcess.identifier)"
            plan.endsWhenEmpty = untilEmpty
            plan.keepsLogs = log
            plan.printsJSON = options.json
            let code = try JobWorker(plan).run()
            // An orderly exit would wait for the request for jobs that is under way.
            HostProcess.endAtOnce(HostProcess.outputError == nil ? code : CommandFailure.Kind.negative.rawValue)
        }
    }
}

/// A worker's configuration.
struct WorkerPlan: Sendable {
    let command: String
    let client: NodeClient
    let lease: Interval
    /// The time limit for one attempt, if there is one.
    var timeout: Interval?
    var queues: [String] = []
    var types: [String] = []
    var concurrency = 1
    var discardCode: Int?
    var name = ""
    var endsWhenEmpty = false
    var keepsLogs = false
    var printsJSON = false

    init(command: String, client: NodeClient, lease: Interval) {
        self.command = command
        self.client = client
        self.lease = lease
    }

    /// How long a request for jobs waits for one, in seconds.
    static let patience = 20

    /// Asks for up to `max` jobs. Blocks. `holds`: the reasons for a worker that ends when none is left to stay.
    func leaseJobs(max: Int, wasHeldBack: Bool) -> Result<(jobs: [WorkerJob], holds: [JobHold]), CommandFailure> {
        let wait = !endsWhenEmpty ? Self.patience : wasHeldBack ? 1 : 0
        var json = JSONWriter()
        json.object { json in
            json.array("queues") { json in for queue in queues { json.string(queue) } }
            if !types.isEmpty { json.array("types") { json in for type in types { json.string(type) } } }
            json.member("worker", name)
            json.member("max", max)
            json.member("lease", "\(lease)ms")
            json.member("wait", "\(wait)s")
        }
        do throws(CommandFailure) {
            let headers = [(name: "Content-Type", value: "application/json")]
            let answer = try client.ask(
                "POST", "/v1/lease", headers: headers, body: json.bytes, waitingFor: wait * 1_000)
            guard answer.status != 422 else {
                let failure = NodeClient.failure(answer).namingOptions(among: CommandLine.arguments)
                throw CommandFailure(kind: .usage, message: failure.message)
            }
            guard answer.status == 200 else { throw NodeClient.failure(answer) }
            let jobs = try WorkerJob.read(answer.body)
            return .success((jobs, jobs.isEmpty && endsWhenEmpty ? try holds() : []))
        } catch {
            return .failure(error)
        }
    }

    /// Settles or extends; the status of the answer, 0 if there was none. Blocks.
    func report(
        _ word: String, _ job: WorkerJob, log: LineBatch? = nil, _ members: (inout JSONWriter) -> Void = { _ in }
    ) -> Int {
        var json = JSONWriter()
        json.object { json in
            json.member("token", job.token)
            members(&json)
            if let log, !log.lines.isEmpty { json.object("log", log.write) }
        }
        let headers = [(name: "Content-Type", value: "application/json")]
        return (try? client.ask("POST", "/v1/jobs/\(job.id)/\(word)", headers: headers, body: json.bytes).status) ?? 0
    }
}

/// A job that the worker has.
struct WorkerJob: Sendable {
    let id: String
    let queue: String
    let type: String
    let token: String
    let attempt: Int
    let payload: [UInt8]
    /// The trace context as JSON. If it is empty, `ShellCommand` unsets the variable, which the worker may have
    /// inherited.
    var trace = ""
    /// The time limit that its enqueue gave.
    var timeout: Interval?
    var acceptsLog = false

    /// The environment variables passed to the command.
    var variables: [(name: String, value: String)] {
        [
            ("TRIBE_JOB_ID", id), ("TRIBE_JOB_TYPE", type), ("TRIBE_JOB_QUEUE", queue),
            ("TRIBE_JOB_ATTEMPT", "\(attempt)"), ("TRIBE_JOB_TOKEN", token), ("TRIBE_JOB_TRACE", trace),
        ]
    }

    /// From the answer to a lease.
    static func read(_ body: [UInt8]) throws(CommandFailure) -> [WorkerJob] {
        guard let document = try? JSONDocument(body, limits: .payloads),
            var elements = document.root.member("jobs")?.elements
        else { throw CommandFailure(kind: .negative, message: "the node's answer cannot be read") }
        var jobs: [WorkerJob] = []
        while let job = elements.next() {
            func text(_ name: String) -> String { job.member(name)?.string ?? "" }
            var offers = job.member("accepts")?.elements
            var acceptsLog = false
            while let offer = offers?.next() { acceptsLog = acceptsLog || offer.string == "log" }
            jobs.append(
                WorkerJob(
                    id: text("id"), queue: text("queue"), type: text("type"), token: text("token"),
                    attempt: Int(job.member("attempt")?.int64 ?? 0),
                    payload: Array((job.member("payload")?.sourceText ?? "null").utf8),
                    trace: job.member("trace")?.sourceText ?? "",
                    timeout: DurationText.milliseconds(ofSum: text("timeout")).map { .milliseconds(UInt64($0)) },
                    acceptsLog: acceptsLog))
        }
        return jobs
    }
}

extension LineBatch {
    fileprivate func write(to json: inout JSONWriter) {
        json.member("from", first)
        json.array("lines") { json in
            for line in lines {
                json.object { json in
                    json.member("time", TypedTime.iso(Int64(line.time.milliseconds)))
                    json.member("text", line.text)
                    if line.isCut { json.member("cut", true) }
                }
            }
        }
    }
}
