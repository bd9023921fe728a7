import ArgumentParser
import JobEngine
import Reactor
import Web

extension SchedulesCommand {
    struct Set: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Create or change a schedule, and print its next five times.",
            discussion: """
                An existing schedule keeps all that you leave out, such as its zone, its payload and its unique key. \
                To start afresh, delete it first.

                EXAMPLES
                  tribe schedules set nightly @daily report '{"days":1}' --zone Europe/Paris
                  tribe schedules set nightly '0 4 * * *'
                """)

        @OptionGroup var name: Name

        @Argument(help: "A cron expression, in quotes.")
        var cron: String

        @Argument(help: "Type of its jobs. A new schedule needs one.")
        var type: String?

        @Argument(help: "Payload of its jobs, as JSON. (default: null)")
        var payload: String?

        @Option(help: zoneHelp)
        var zone: String?

        @Flag(inversion: .prefixedNo, help: "Enqueue no job for ticks that were missed by over a minute.")
        var skipMissed: Bool?

        @Flag(inversion: .prefixedNo, help: "Let its jobs run side by side, and not one at a time.")
        var overlap: Bool?

        @Option(
            help: ArgumentHelp("Start no attempt later than this after a tick.", valueName: "duration"),
            transform: ClientOptions.summed)
        var expiresIn: String?

        @Flag(help: "Create it even if another queue has a schedule with this id and job type.")
        var alsoInOtherQueues = false

        @OptionGroup var options: ClientOptions

        func validate() throws {
            guard let payload, (try? JSONDocument(Array(payload.utf8))) == nil else { return }
            throw ValidationError(#"The payload must be JSON, such as '{"days":1}' or '"text"'."#)
        }

        func run() throws {
            try reportingFailures {
                let queue = try name.findQueue(options)
                let stored = try readStored(in: queue)
                try requireSameJob(as: stored.root, in: queue)
                var json = JSONWriter()
                json.object { write(over: stored.root, to: &$0) }
                let query = alsoInOtherQueues ? "?alsoInOtherQueues=true" : ""
                try send("PUT", name.path(in: queue) + query, body: json.bytes, options)
            }
        }

        /// With another type and no queue, the caller may mean a new schedule, and not know of this one.
        private func requireSameJob(as stored: JSONValue, in queue: String) throws {
            guard name.queue == nil, queue != "default", let type,
                let old = stored.member("job")?.member("type")?.string, old != type
            else { return }
            let message = "the queue '\(queue)' has a schedule '\(name.id)' of the type '\(old)': give --queue"
            throw CommandFailure(kind: .usage, message: message)
        }

        /// An empty object if the schedule is new.
        private func readStored(in queue: String) throws -> JSONDocument {
            let answer = try options.client().ask("GET", name.path(in: queue))
            if answer.hasProblem(.notFound) {
                guard type == nil else { return try JSONDocument(Array("{}".utf8)) }
                let message = "the queue '\(queue)' has no schedule '\(name.id)'. To create it, name a job type"
                throw CommandFailure(kind: .negative, message: message)
            }

            guard answer.status == 200 else { throw NodeClient.failure(answer) }
            let stored = try JSONDocument(answer.body, limits: .payloads)
            // A node never shows the URL and headers of such a schedule, so they would be lost.
            guard !queue.hasPrefix("qstash") || stored.root.member("job")?.member("type")?.string != "qstash"
            else {
                throw CommandFailure(kind: .negative, message: "this schedule is QStash's: change it with that client")
            }
            return stored
        }

        private func write(over stored: JSONValue, to json: inout JSONWriter) {
            json.member("cron", cron)
            let storedZone = CronSpelling.namesZone(cron) ? nil : stored.member("timeZone")?.string
            if let zone = zone ?? storedZone { json.member("timeZone", zone) }
            let misfire = skipMissed.map { $0 ? "skip" : "fire_once" } ?? stored.member("misfire")?.string
            if let misfire { json.member("misfire", misfire) }
            if let overlap = overlap ?? stored.member("overlap")?.boolean { json.member("overlap", overlap) }

            json.object("job") { json in
                if let type { json.member("type", type) }
                if let payload { json.member("payload", json: Array(payload.utf8)) }
                if let expiresIn { json.member("expiresIn", expiresIn) }
                let given = ["type": type, "payload": payload, "expiresIn": expiresIn].compactMapValues(\.self)
                var members = stored.member("job")?.members
                while let member = members?.next() {
                    guard let name = member.name.string, given[name] == nil else { continue }
                    json.key(name)
                    json.raw(member.value.sourceText.utf8.span)
                }
            }
        }
    }
}
