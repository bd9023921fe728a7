import Reactor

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

    /// The reason why a scheduled or held job waits. Nil for a mere delay.
    static func wait(_ job: JSONValue) -> String? {
        let name = (job.member("waitsFor")?.member("name")?.string).map { Terminal.cut($0, to: errorWidth) }
        if let first = job.member("behind")?.string {
            return "behind job \(first)" + (name.map { " in the sequence \($0)" } ?? "")
        }
        return switch job.member("waitsFor")?.member("kind")?.string {
        case "step": "in the wait \(name ?? "")"
        case "children": "waits for its children"
        case "release": name
        case "limit": "waits for " + (name.map { "the limit of \($0)" } ?? "a limit")
        default: nil
        }
    }

    /// Such as "019b4c2f8a100003 (pay, dead)".
    static func brief(_ job: JSONValue) -> String {
        let words = ["id", "type", "state"].map { Terminal.cut(job.member($0)?.string ?? "", to: 40) }
        return "\(words[0]) (\(words[1]), \(words[2]))"
    }

    /// A payload keeps the line breaks of its enqueue. In JSON they are only white space.
    static func oneLine(_ json: [UInt8]) -> String {
        let bytes = json.map { $0 == UInt8(ascii: "\n") || $0 == UInt8(ascii: "\r") ? UInt8(ascii: " ") : $0 }
        return String(decoding: bytes, as: UTF8.self)
    }

    private static let errorWidth = 60

    /// One cell, or none if the job has no error.
    static func lastError(_ job: JSONValue) -> [String] {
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

    /// - Parameter behind: the `brief` of the job that this one waits behind.
    static func details(_ job: JSONValue, behind: String? = nil, hasAttempts: Bool = true) -> String {
        var rows: [[String]] = []
        let names = [
            "id", "queue", "type", "state", "priority", "enqueuedAt", "runAt", "readyAt", "expiresAt", "finishedAt",
            "startBy", "expired", "replaced", "oneAtATime", "sequence", "payload", "progress", "result", "edits",
            "editedAt",
        ]
        for name in names {
            guard let value = job.member(name) else { continue }
            rows.append([name, Terminal.printable(value.string ?? value.sourceText)])
        }
        if let first = job.member("behind")?.string {
            rows.append(["behind", behind ?? first])
        } else if let wait = wait(job) {
            rows.append(["waiting", wait])
        }
        if case let tags = job.strings("tags"), !tags.isEmpty {
            rows.append(["tags", Terminal.plain(tags.joined(separator: ", "))])
        }
        if let id = traceID(of: job) { rows.append(["trace", id]) }
        if let children = job.member("children") {
            var counts: [String] = []
            for name in ["unfinished", "completed", "dead", "cancelled"] {
                counts.append("\(children.member(name)?.int64 ?? 0) \(name)")
            }
            rows.append(["children", counts.joined(separator: ", ")])
        }
        return Terminal.table(rows + (hasAttempts ? attemptRows(of: job) : []))
    }

    private static func attemptRows(of job: JSONValue) -> [[String]] {
        var rows: [[String]] = []
        var attempts = job.member("attempts")?.elements
        var stacks = RepeatedStacks()
        while let attempt = attempts?.next() {
            let words = ["outcome", "startedAt", "worker"].compactMap { attempt.member($0)?.string }
            rows.append([
                "attempt \(attempt.member("number")?.int64 ?? 0)", Terminal.printable(words.joined(separator: "  ")),
            ])
            guard let error = attempt.member("error") else { continue }
            for name in ["class", "message", "detail"] {
                guard let text = error.member(name)?.string, !text.isEmpty else { continue }
                rows.append(["  \(name)", Terminal.printable(name == "detail" ? stacks.shown(text) : text)])
            }
        }
        return rows
    }
}

/// Prints each stack trace of a job once.
struct RepeatedStacks {
    private var seen: Set<String> = []

    mutating func shown(_ detail: String) -> String {
        detail.isEmpty || seen.insert(detail).inserted ? detail : "(the same as above)"
    }
}
