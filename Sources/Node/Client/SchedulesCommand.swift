package import ArgumentParser
import JobEngine
import Reactor
import Web

/// `tribe schedules`: jobs that are enqueued by the clock.
package struct SchedulesCommand: ParsableCommand {
    package static let configuration = CommandConfiguration(
        commandName: "schedules",
        abstract: "Enqueue jobs at the times of a cron expression.",
        discussion: """
            EXAMPLES
              tribe schedules
              tribe schedules next '0 3 * * *' --zone Europe/Brussels
              tribe schedules set nightly '0 3 * * *' report --zone Europe/Brussels
              tribe schedules run nightly
            """,
        subcommands: [List.self, Next.self, Set.self, Run.self, Pause.self, Resume.self, Delete.self],
        defaultSubcommand: List.self)

    package init() {}

    struct Name: ParsableArguments {
        @Argument(help: "Id of the schedule.")
        var id: String

        @Option(help: "The queue of its jobs. (default: the one that has this id, or else `default`)")
        var queue: String?

        func path(_ options: ClientOptions) throws -> String { path(in: try findQueue(options)) }

        func path(in queue: String) -> String {
            QueuesCommand.path(queue, "schedules/" + NodeClient.percentEncoded(id))
        }

        func findQueue(_ options: ClientOptions) throws -> String {
            if let queue { return queue }
            var queues: [String] = []
            let filter = ["id=" + NodeClient.percentEncoded(id)]
            let missing = try options.client().list("/v1/schedules", [], extras: filter, pageMax: 100) { schedule in
                if schedule.member("id")?.string == id { queues.append(schedule.member("queue")?.string ?? "") }
            }
            guard queues.count <= 1 else {
                let names = queues.map { "'\($0)'" }.joined(separator: ", ")
                throw CommandFailure(kind: .usage, message: "the queues \(names) have a schedule '\(id)': give --queue")
            }
            guard queues == ["default"] || missing == nil else {
                let message = "some job partitions did not answer, and may have the schedule '\(id)': give --queue"
                throw CommandFailure(kind: .negative, message: message)
            }
            return queues.first ?? "default"
        }
    }

    static let zoneHelp = ArgumentHelp(
        "Time zone of the expression, such as Europe/Brussels. (default: UTC)", valueName: "name")

    /// `2027-03-28 03:00:00 +02:00`, or `2027-03-28 01:00:00 UTC`, also if this machine lacks the zone.
    fileprivate static func short(_ text: String?, zone name: String?) -> String {
        guard let text, let time = try? Timestamp(rfc3339: text.utf8.span) else { return "-" }
        let offset = name.flatMap { ZoneRules.read([$0])[$0] }?.offset(at: Int(time.milliseconds / 1_000)) ?? 0
        let shifted = Timestamp(milliseconds: time.milliseconds + Int64(offset) * 1_000).rfc3339
        let local = String(copying: shifted.span)
        let parts = [abs(offset) / 3_600, abs(offset) / 60 % 60].map { "0\($0)".suffix(2) }
        let suffix = offset == 0 ? "UTC" : (offset < 0 ? "-" : "+") + parts.joined(separator: ":")
        return "\(local.prefix(10)) \(local.dropFirst(11).prefix(8)) \(suffix)"
    }
}

extension SchedulesCommand {
    struct List: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "List schedules with their next time.",
            discussion: """
                --json prints one object per line, with the next five times.

                EXAMPLES
                  tribe schedules list
                """)

        @OptionGroup var options: ClientOptions

        func run() throws {
            try reportingFailures {
                var rows = [["SCHEDULE", "QUEUE", "CRON", "ZONE", "NEXT"]]
                let missing = try options.client().list("/v1/schedules", [], pageMax: 100) { schedule in
                    guard !options.json else { return HostProcess.writeToStandardOutput(schedule.sourceText + "\n") }
                    var times = schedule.member("next")?.elements
                    let time = short(times?.next()?.string, zone: schedule.member("timeZone")?.string)
                    let next = schedule.member("paused")?.boolean == true ? "paused" : time
                    let words = ["id", "queue", "cron", "timeZone"].map { schedule.member($0)?.string ?? "" }
                    rows.append(words.map { Terminal.cut($0, to: 24) } + [next])
                }
                if !options.json { HostProcess.writeToStandardOutput(Terminal.table(rows)) }
                if let missing { HostProcess.writeToStandardError(missing) }
            }
        }
    }

    struct Next: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Print the next five times of an expression, as the cluster computes them. Changes nothing.",
            discussion: """
                EXAMPLES
                  tribe schedules next '30 2 * * sun' --zone America/New_York
                """)

        @Argument(help: "A cron expression, in quotes.")
        var cron: String

        @Option(help: zoneHelp)
        var zone: String?

        @OptionGroup var options: ClientOptions

        func run() throws {
            let query =
                "cron=\(NodeClient.percentEncoded(cron))"
                + (zone.map { "&timeZone=" + NodeClient.percentEncoded($0) } ?? "")
            try reportingFailures { try send("GET", "/v1/schedules/next?" + query, options) }
        }
    }

    struct Run: ParsableCommand {
        static let configuration = described("run", "Enqueue the job of a schedule now, and print its id.")
        @OptionGroup var name: Name
        @OptionGroup var options: ClientOptions

        func run() throws { try reportingFailures { try send("POST", name.path(options) + "/run", options) } }
    }

    struct Pause: ParsableCommand {
        static let configuration = described("pause", "Pause a schedule.")
        @OptionGroup var name: Name
        @OptionGroup var options: ClientOptions

        func run() throws { try reportingFailures { try send("POST", name.path(options) + "/pause", options) } }
    }

    struct Resume: ParsableCommand {
        static let configuration = described("resume", "Resume a schedule from now, and print its next five times.")
        @OptionGroup var name: Name
        @OptionGroup var options: ClientOptions

        func run() throws { try reportingFailures { try send("POST", name.path(options) + "/resume", options) } }
    }

    struct Delete: ParsableCommand {
        static let configuration = described("delete", "Delete a schedule. Jobs that it has enqueued stay.")
        @OptionGroup var name: Name
        @OptionGroup var options: ClientOptions

        func run() throws { try reportingFailures { try send("DELETE", name.path(options), options) } }
    }

    private static func described(_ word: String, _ abstract: String) -> CommandConfiguration {
        CommandConfiguration(abstract: abstract, discussion: "EXAMPLES\n  tribe schedules \(word) nightly")
    }
}

extension SchedulesCommand {
    /// Sends a request about one schedule, and prints its next times or the id of its job.
    static func send(_ method: String, _ path: String, body: [UInt8]? = nil, _ options: ClientOptions) throws {
        let headers = body == nil ? [] : [(name: "Content-Type", value: "application/json")]
        let answer = try options.client().request(method, path, headers: headers, body: body)
        guard let document = try? JSONDocument(answer.body) else { return }
        guard !options.json else { return Terminal.print(json: answer.body) }
        guard var times = document.root.member("next")?.elements else {
            return HostProcess.writeToStandardOutput((document.root.member("id")?.string ?? "") + "\n")
        }
        let zone = document.root.member("timeZone")?.string
        while let time = times.next() {
            HostProcess.writeToStandardOutput(short(time.string, zone: zone) + "\n")
        }
    }
}
