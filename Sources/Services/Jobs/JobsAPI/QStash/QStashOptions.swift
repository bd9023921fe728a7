import JobEngine
import Reactor
import Web

/// Turns a message's `Upstash-…` headers into a job. Header names are case-insensitive, and unknown ones are ignored.
struct QStashOptions {
    private let headers: [PushTarget.Header]

    private static let methods = ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"]
    static let defaultParallelism = 100
    private static let dedupeWindow = Interval.minutes(10)

    init(_ headers: [PushTarget.Header]) { self.headers = headers }

    /// The value of `Upstash-name`.
    subscript(name: String) -> String? { value(of: "Upstash-" + name) }

    private func value(of name: String) -> String? {
        headers.first { $0.name.lowercased() == name.lowercased() }?.value
    }

    func job(to destination: String, body: [UInt8], queue: String) throws -> NewJob {
        guard self["Workflow-RunId"] == nil else { throw Problem.noWorkflows }
        try refuseOtherForms(destination)

        let text = String(validating: body, as: UTF8.self)
        var payload = JSONWriter(capacity: body.count + 16)
        payload.string(text ?? body.base64)
        var job = try request(text == nil ? .base64 : .text, "", to: destination, queue: queue)
        job.payload = payload.bytes
        job.start = try start()
        job.tags = try labels()
        job.unique = try uniqueKey(of: job, body: body)
        if let limit = try flowControl() { job.plan?.limit = limit }

        let callbacks: [(FollowUp.Trigger, PushMessage.Kind, String)] = [
            (.attempt, .callback, "Callback"), (.dead, .failureCallback, "Failure-Callback"),
        ]
        for (trigger, kind, name) in callbacks {
            guard let url = self[name] else { continue }
            var callback = try request(kind, name + "-", to: url, queue: queue)
            callback.priority = JobLimits.priorityMax
            callback.start = try duration(name + "-Delay", in: JobRanges.delay).map { .after($0) } ?? .now
            if self[name + "-Retries"] == nil { callback.attemptsMax = job.attemptsMax }
            job.plan?.followUps.append(FollowUp(on: trigger, callback))
        }

        guard (job.plan?.bytes.count ?? 0) <= JobLimits.planBytesMax else {
            throw Problem(.payloadTooLarge, "The URLs and headers of a message may take 64 KiB together.")
        }
        return job
    }

    /// Rejects option forms that only QStash supports. Ignoring them would deliver the message too early or without its
    /// headers.
    private func refuseOtherForms(_ destination: String) throws {
        let names = destination.drop { $0 != "?" }.split { $0 == "?" || $0 == "&" }.map { $0.prefix { $0 != "=" } }
        if let name = names.first(where: { $0.lowercased().hasPrefix("upstash-") }) {
            throw Problem.invalid("Tribe takes no options in the query: send \(name) as a header.")
        }
        guard !names.contains(where: { $0.lowercased() == "qstash_token" }) else {
            throw Problem.invalid("The destination would get qstash_token: send the token as Authorization: Bearer.")
        }
        guard self["Header-Forward"]?.lowercased() != "true" else {
            throw Problem.invalid(
                "Tribe does not have Upstash-Header-Forward: send each header as Upstash-Forward-NAME.")
        }
    }

    /// Builds the job for the message or one of its callbacks, from the headers that start with `Upstash-` + `prefix`.
    private func request(_ kind: PushMessage.Kind, _ prefix: String, to text: String, queue: String) throws -> NewJob {
        guard let url = HTTPURL(text) else {
            if prefix.isEmpty, !text.isEmpty, !text.contains(":") { throw Problem.notBuilt("URL groups") }
            let name = prefix.isEmpty ? "The destination" : "Upstash-" + prefix.dropLast()
            throw Problem.invalid("\(name) must be a URL that begins with https:// or http://.")
        }
        let method = self[prefix + "Method"]?.uppercased() ?? "POST"
        guard Self.methods.contains(method) else { throw makeError(prefix + "Method", "an HTTP method") }

        var message = PushMessage(
            kind, method: method, PushTarget(url: text, origin: url.origin, headers: try forwarded(prefix)))
        message.retryDelay = self[prefix + "Retry-Delay"]
        guard message.retryDelay.map({ RetryDelay.milliseconds($0, retried: 0) != nil }) ?? true else {
            throw makeError(prefix + "Retry-Delay", "an expression such as 1000 * pow(2, retried)")
        }
        let redacted = self[prefix + "Redact-Fields"].map(Self.items) ?? []
        message.isRedacted = redacted.contains("body")

        var job = NewJob(type: QStashName.type, payload: Array("null".utf8))
        var plan = JobPlan()
        job.attemptsMax = UInt32(try number(prefix + "Retries", in: 0...Int(JobRanges.attemptsMax) - 1) ?? 3) + 1
        job.timeout = try duration(prefix + "Timeout", in: JobRanges.lease) ?? .minutes(15)
        plan.message = message
        // Limit each origin, or one hanging host could take every slot of the shared queue.
        if queue == QStashName.commonQueue {
            plan.limit = KeyLimit(key: url.origin, JobLimit(concurrency: Self.defaultParallelism))
        }
        job.plan = plan
        return job
    }

    private func forwarded(_ prefix: String) throws -> [PushTarget.Header] {
        let marker = "upstash-\(prefix.lowercased())forward-"
        var found = headers.filter { $0.name.lowercased().hasPrefix(marker) }.map {
            PushTarget.Header(String($0.name.dropFirst(marker.count)), $0.value)
        }
        // A relay forwards all headers that it got, including those that framed its own request.
        found.removeAll(where: PushTarget.isReserved)
        let hasType = found.contains { $0.name.lowercased() == "content-type" }
        if !hasType, let type = prefix.isEmpty ? value(of: "Content-Type") : "application/json" {
            found.append(PushTarget.Header("Content-Type", type))
        }
        if let reason = found.compactMap(PushTarget.syntaxError).first {
            throw Problem.invalid("Cannot forward: \(reason).")
        }
        guard found.count <= JobLimits.headersMax else { throw Problem.invalid("At most 100 headers are forwarded.") }
        return found
    }

    private func start() throws -> NewJob.Start {
        let latest = Int((WallClock.now + JobLimits.waitMax).wholeSeconds)
        if let time = try number("Not-Before", in: 0...latest) {
            return .at(WallTime(milliseconds: UInt64(time) * 1_000))
        }
        return try duration("Delay", in: JobRanges.delay).map { .after($0) } ?? .now
    }

    private func labels() throws -> [String] {
        let tags = (self["Label"].map(Self.items) ?? []).map { QStashName.label + $0 }
        guard tags.count <= JobLimits.scheduleTagsMax, tags.allSatisfy(JobName.isValid) else {
            throw makeError("Label", "up to \(JobLimits.scheduleTagsMax) short labels with commas between")
        }
        return tags
    }

    private func uniqueKey(of job: NewJob, body: [UInt8]) throws -> UniqueKey? {
        var key = self["Deduplication-Id"]
        if key == nil, self["Content-Based-Deduplication"]?.lowercased() == "true",
            let target = job.plan?.message?.target
        {
            let lines = [target.url] + target.headers.map { "\($0.name.lowercased()):\($0.value)" }.sorted() + ["\n"]
            let content = Array(lines.joined(separator: "\n").utf8) + body
            key = SHA256Digest(of: content.span).hex
        }
        guard key.map(JobName.isValid) ?? true else { throw makeError("Deduplication-Id", "text of 1 to 512 bytes") }
        return key.map { UniqueKey(key: $0, until: .window(Self.dedupeWindow)) }
    }

    private func flowControl() throws -> KeyLimit? {
        guard let key = self["Flow-Control-Key"] else { return nil }
        guard JobName.isValid(key) else { throw makeError("Flow-Control-Key", "text of 1 to 512 bytes") }
        var limit: JobLimit = JobLimit(concurrency: Self.defaultParallelism)
        var count: Int?
        var period = Interval.seconds(1)
        for item in self["Flow-Control-Value"].map(Self.items) ?? [] {
            let value = String(item.drop { $0 != "=" }.dropFirst())
            switch (
                item.prefix { $0 != "=" }.lowercased(), Int(value),
                DurationText.milliseconds(ofSum: value).map(Interval.init(milliseconds:))
            ) {
            case ("parallelism", let number?, _) where 1...JobLimits.concurrencyMax ~= number:
                limit.concurrency = number
            case ("rate", let number?, _) where 1...JobLimits.rateMax ~= number: count = number
            case ("period", _, let time?) where JobRanges.ratePeriod ~= time: period = time
            default: throw makeError("Flow-Control-Value", "a list like parallelism=3, rate=4, period=2s")
            }
        }
        limit.rate = count.map { JobRate(count: $0, per: period) }
        return KeyLimit(key: key, limit)
    }

    // MARK: Values

    private func number(_ name: String, in range: ClosedRange<Int>) throws -> Int? {
        try self[name].map { text in
            if let number = Int(text), range.contains(number) { return number }
            throw makeError(name, "a number from \(range.lowerBound) to \(range.upperBound)")
        }
    }

    private func duration(_ name: String, in range: ClosedRange<Interval>) throws -> Interval? {
        try self[name].map { text in
            if let time = DurationText.milliseconds(ofSum: text), range.contains(.milliseconds(time)) {
                return .milliseconds(time)
            }
            let longest = range.upperBound.text
            throw makeError(name, "a duration like 90s or 1h30m, up to \(longest)")
        }
    }

    private static func items(_ list: String) -> [String] {
        list.split(separator: ",").map { $0.split(separator: " ").joined(separator: " ") }.filter { !$0.isEmpty }
    }

    private func makeError(_ name: String, _ expected: String) -> Problem {
        .invalid("Upstash-\(name) must be \(expected).")
    }
}
