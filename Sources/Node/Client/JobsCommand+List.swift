import ArgumentParser
import Reactor

extension JobsCommand {
    struct List: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "List jobs.",
            discussion: """
                Newest first. With --state, unfinished jobs are listed in the order they will run, and dead or \
                retrying ones with their last error. SINCE: when a job became ready or finished, else when it was \
                enqueued. The line of a scheduled or retrying job ends with when it is due; a wait may end \
                sooner. --json prints one object per line.

                EXAMPLES
                  tribe jobs list
                  tribe jobs list --queue mail --state dead --limit 100
                  tribe jobs list --search user@example.com
                  tribe jobs list --state dead --limit 1000 --json | jq -r .id |
                    xargs tribe jobs retry
                """)

        @Option(help: ArgumentHelp("Only jobs of this queue.", valueName: "name"))
        var queue: String?

        @Option(
            help: ArgumentHelp(
                "Only jobs in this state: scheduled, ready, held, leased, retrying, completed, dead, cancelled; "
                    + "or, with --tag, unfinished.",
                valueName: "state"))
        var state: String?

        @Option(help: ArgumentHelp("Only jobs of this type.", valueName: "name"))
        var type: String?

        @Option(help: ArgumentHelp("Only jobs with this tag.", valueName: "text"))
        var tag: String?

        @Option(
            help: ArgumentHelp("With --queue: the jobs that are still in this sequence, in order.", valueName: "key"))
        var sequence: String?

        @Option(help: ArgumentHelp("Only jobs with this text in their payload or in an error.", valueName: "text"))
        var search: String?

        @Option(help: ArgumentHelp("Maximum number of jobs. (default: 20)", valueName: "number"))
        var limit: Int?

        @OptionGroup var options: ClientOptions

        func validate() throws {
            if let limit, limit < 1 { throw ValidationError("--limit: at least 1") }
        }

        func run() throws {
            try reportingFailures {
                let state = state.map(JobText.state(named:))
                let given = [
                    ("queue", queue), ("state", state), ("type", type), ("tag", tag), ("sequence", sequence),
                    ("search", search),
                ]
                let filters = given.compactMap { name, value in
                    value.map { "\(name)=\(NodeClient.percentEncoded($0))" }
                }
                let extras = state == "dead" || state == "retrying" ? ["with=lastError"] : []
                var rows = [["ID", "QUEUE", "TYPE", "STATE", "TRIES", "SINCE"]]
                var dues: [String?] = [nil]
                let missing = try options.client().list("/v1/jobs", filters, extras: extras, max: limit ?? 20) { job in
                    if options.json {
                        HostProcess.writeToStandardOutput(job.sourceText + "\n")
                    } else {
                        rows.append(JobText.row(job))
                        dues.append(JobText.due(job, now: WallClock.now))
                    }
                }
                if rows.contains(where: { $0.count > rows[0].count }) { rows[0].append("LAST ERROR") }
                for case (let index, let due?) in dues.enumerated() {
                    rows[index] += repeatElement("", count: rows[0].count - rows[index].count) + [due]
                }
                if !options.json { HostProcess.writeToStandardOutput(Terminal.table(rows)) }
                if let missing { HostProcess.writeToStandardError(missing) }
            }
        }
    }
}

extension NodeClient {
    /// Calls `body` with up to `max` items of a list, page by page. Returns a warning if the list is incomplete.
    ///
    /// - Parameter extras: parameters that only add detail. They are dropped if the node is too old to know them.
    func list(
        _ path: String, _ parameters: [String], extras: [String] = [], max: Int = .max, pageMax: Int = 1_000,
        _ body: (JSONValue) throws -> Void
    ) throws -> String? {
        var left: Int = max
        var cursor: String?
        var missing: String?
        repeat {
            let query = parameters + ["limit=\(min(left, pageMax))"] + (cursor.map { ["cursor=\($0)"] } ?? [])
            var answer = try ask("GET", path + "?" + (query + extras).joined(separator: "&"))
            if answer.status == 422, !extras.isEmpty {
                answer = try ask("GET", path + "?" + query.joined(separator: "&"))
            }
            guard answer.status == 200 else { throw Self.failure(answer) }
            let page = try JSONDocument(answer.body, limits: .payloads)
            if var items = page.root.member("items")?.elements {
                while let item = items.next() {
                    left -= 1
                    try body(item)
                }
            }
            if let parts = page.root.member("missing")?.elements {
                let noun = parts.count == 1 ? "job partition" : "job partitions"
                missing = "this list is incomplete: \(parts.count) \(noun) did not answer; see tribe status\n"
            }
            cursor = page.root.member("next")?.string
        } while cursor != nil && left > 0
        return cursor == nil ? missing : (missing ?? "") + "more may match; raise --limit\n"
    }
}

/// Jobs for people.
enum JobText {
    /// Returns the job id from an enqueue response. Prints a notice if the job was a duplicate.
    static func id(inAnswer document: JSONDocument) -> String {
        if let isDuplicate = document.root.member("duplicate")?.boolean, isDuplicate {
            HostProcess.writeToStandardError("a job with this key already exists\n")
        }
        return document.root.member("id")?.string ?? ""
    }

    /// The state that people mean by an everyday word. Other words stay as they are, for the node to judge.
    static func state(named word: String) -> String {
        ["waiting": "ready", "running": "leased", "done": "completed", "failed": "dead"][word] ?? word
    }

    static func row(_ job: JSONValue) -> [String] {
        let cause = ["expired", "replaced"].first { job.member($0)?.boolean == true }
        let state = (job.member("state")?.string ?? "") + (cause.map { " (\($0))" } ?? "")
        let tries = "\(job.member("attempt")?.int64 ?? 0)/\(job.member("maxAttempts")?.int64 ?? 0)"
        let names = [("queue", 14), ("type", 40)].map { Terminal.cut(job.member($0)?.string ?? "", to: $1) }
        return [job.member("id")?.string ?? "", names[0], names[1], state, tries, time(job)] + lastError(job)
    }

    /// When a scheduled or retrying job may run, such as "due in 5m".
    static func due(_ job: JSONValue, now: WallTime) -> String? {
        guard let text = job.member("runAt")?.string, let time = try? Timestamp(rfc3339: text.utf8.span) else {
            return nil
        }
        let left = time.milliseconds - Int64(now.milliseconds)
        return left < 1_000 ? "due now" : "due in \(CountText.age(left))"
    }

    private static let errorWidth = 60

    /// One cell, or none if the job has no error.
    private static func lastError(_ job: JSONValue) -> [String] {
        let parts = ["class", "message"].compactMap { job.member("lastError")?.member($0)?.string }
        let words = parts.filter { !$0.isEmpty }.joined(separator: ": ").split(whereSeparator: \.isWhitespace)
        return words.isEmpty ? [] : [Terminal.cut(words.joined(separator: " "), to: errorWidth)]
    }

    /// To the second. A list does not say when a wait or a lease began, so those jobs show when they were enqueued.
    private static func time(_ job: JSONValue) -> String {
        for name in ["readyAt", "finishedAt", "enqueuedAt"] {
            if let time = job.member(name)?.string { return String(time.prefix(19)) + "Z" }
        }
        return ""
    }

    /// The trace's id from `traceparent` (version-id-span-flags) or `sentry-trace` (id-span).
    static func traceID(of job: JSONValue) -> String? {
        for (name, index) in [("traceparent", 1), ("sentry-trace", 0)] {
            let parts = job.member("trace")?.member(name)?.string?.split(separator: "-") ?? []
            guard index < parts.count, parts[index].utf8.count == 32, parts[index].allSatisfy(\.isHexDigit) else {
                continue
            }
            return String(parts[index])
        }
        return nil
    }

    static func details(_ job: JSONValue, hasAttempts: Bool = true) -> String {
        var rows: [[String]] = []
        let names = [
            "id", "queue", "type", "state", "priority", "enqueuedAt", "runAt", "readyAt", "expiresAt", "finishedAt",
            "startBy", "expired", "replaced", "oneAtATime", "sequence", "behind", "payload", "progress", "result",
        ]
        for name in names {
            guard let value = job.member(name) else { continue }
            rows.append([name, Terminal.printable(value.string ?? value.sourceText)])
        }
        if let id = traceID(of: job) { rows.append(["trace", id]) }
        if let children = job.member("children") {
            var counts: [String] = []
            for name in ["unfinished", "completed", "dead", "cancelled"] {
                counts.append("\(children.member(name)?.int64 ?? 0) \(name)")
            }
            rows.append(["children", counts.joined(separator: ", ")])
        }
        guard hasAttempts, var attempts = job.member("attempts")?.elements else { return Terminal.table(rows) }
        while let attempt = attempts.next() {
            let words = ["outcome", "startedAt", "worker"].compactMap { attempt.member($0)?.string }
            rows.append([
                "attempt \(attempt.member("number")?.int64 ?? 0)", Terminal.printable(words.joined(separator: "  ")),
            ])
            guard let error = attempt.member("error") else { continue }
            for name in ["class", "message", "detail"] {
                if let text = error.member(name)?.string, !text.isEmpty {
                    rows.append(["  \(name)", Terminal.printable(text)])
                }
            }
        }
        return Terminal.table(rows)
    }
}
