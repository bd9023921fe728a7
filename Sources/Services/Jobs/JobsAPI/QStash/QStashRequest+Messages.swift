import Host
import JobEngine
import Reactor
import Web

// Publishing, reading and cancelling messages.
extension QStashRequest {
    typealias Draft = (queue: String, job: NewJob)

    func publish(to destination: String, queue name: String?) async throws -> Answer {
        let draft = try draftOnce(to: destination, queue: name, headers, body)
        let job = try await enqueue([draft])[0]
        return (job.isDuplicate ? HTTPStatus(202) : .ok, Self.object { Self.write(job, draft, to: &$0) }.json)
    }

    /// One invalid item fails the whole batch, because the Python SDK cannot parse an error among the results.
    func publishBatch() async throws -> Answer {
        let drafts = try drafts(in: try json())
        return Self.list(Array(zip(try await enqueue(drafts), drafts))) { Self.write($0.0, $0.1, to: &$1) }
    }

    private func drafts(in document: JSONDocument) throws -> [Draft] {
        guard var items = document.root.elements, items.count <= JobLimits.jobsPerEntryMax else {
            throw Problem.invalid("The body must be a list of up to \(JobLimits.jobsPerEntryMax) messages.")
        }
        var drafts: [Draft] = []
        while let item = items.next() {
            var headers: [PushTarget.Header] = []
            if var members = item.member("headers")?.members {
                while let member = members.next() {
                    headers.append(
                        PushTarget.Header(member.name.string ?? "", member.value.string ?? member.value.sourceText))
                }
            }
            let isText = item.member("body")?.string != nil || item.member("body")?.isNull ?? true
            let body = (isText ? item.member("body")?.string : item.member("body")?.sourceText) ?? ""
            let destination = item.member("destination")?.string ?? ""
            let queue = item.member("queue")?.string
            drafts.append(try draftOnce(to: destination, queue: queue, headers, Array(body.utf8)))
        }
        return drafts
    }

    /// A message that is sent once.
    private func draftOnce(to destination: String, queue: String?, _ headers: [PushTarget.Header], _ body: [UInt8])
        throws -> Draft
    {
        let draft = try draft(to: destination, queue: queue, headers, body)
        guard QStashOptions(headers)["Cron"] == nil else {
            throw Problem.invalid("A message is sent once. For Upstash-Cron, use POST /v2/schedules/DESTINATION.")
        }
        return draft
    }

    func draft(to destination: String, queue name: String?, _ headers: [PushTarget.Header], _ body: [UInt8]) throws
        -> Draft
    {
        let queue = try QStashName.queue(name)
        try requireAccess(to: queue)
        let job = try QStashOptions(headers).job(to: destination, body: body, queue: queue)
        let max = call.node.live.jobPayloadMax
        guard job.payload.count <= max else {
            throw Problem(.payloadTooLarge, "As JSON text, a body may have \(ByteSize.render(max)) (jobs.payloadMax).")
        }
        return (queue, job)
    }

    /// Throws if a URL contains a forbidden IP address, or if there is no signing key.
    func checkDeliverable(_ drafts: [Draft]) async throws {
        let jobs = drafts.flatMap { [$0.job] + ($0.job.plan?.followUps.map(\.job) ?? []) }
        if let reason = await call.jobs.objection(to: jobs.compactMap { $0.plan?.message?.target.url }) {
            throw Problem.invalid("Cannot deliver: \(reason).")
        }
    }

    private func enqueue(_ drafts: [Draft]) async throws -> [Enqueued] {
        try await checkDeliverable(drafts)
        var results: [Int: Enqueued] = [:]
        for (queue, indexes) in Dictionary(grouping: drafts.indices, by: { drafts[$0].queue }) {
            var request = EnqueueRequest(queue: queue, jobs: indexes.map { drafts[$0].job })
            request.rules = QStashName.rules(of: queue)
            guard case .enqueued(let jobs) = try await call.run(.enqueue(request), in: call.jobs.partition(of: queue)),
                jobs.count == indexes.count
            else { throw Problem.unexpectedAnswer }
            results.merge(zip(indexes, jobs)) { $1 }
        }
        return drafts.indices.compactMap { results[$0] }
    }

    private static func write(_ job: Enqueued, _ draft: Draft, to json: inout JSONWriter) {
        json.member("messageId", QStashName.text(of: job.id))
        json.member("url", draft.job.plan?.message?.target.url ?? "")
        if job.isDuplicate { json.member("deduplicated", true) }
    }

    // MARK: Messages by id

    static let noSuchMessage = Problem(.notFound, "There is no such message.")

    func message(_ text: String) async throws -> QStashMessage {
        guard let message = try await messages([text].compactMap(QStashName.id)).first else { throw Self.noSuchMessage }
        return message
    }

    /// Skips jobs that do not exist, are not QStash messages, or are in a queue that the caller may not use.
    func messages(_ ids: [JobID]) async throws -> [QStashMessage] {
        try await call.details(of: ids).filter { call.permits($0.summary.queue) }.compactMap(QStashMessage.init)
    }

    /// Ends a message's delay or backoff. One that is due already waits only for its limits, which still apply.
    func runNow(_ text: String) async throws -> Answer {
        var message = try await message(text)
        let state = message.summary.state
        if state == .scheduled || state == .retrying,
            try await change([message], { .retry($0, if: SeenState(state, at: nil)) }).isEmpty
        {
            // Its state has changed meanwhile, perhaps through another such request.
            message = try await self.message(text)
        }
        guard message.summary.state != .leased, !message.summary.state.isSettled else {
            throw Problem(.notFound, "The message is no longer waiting.")
        }
        return Self.object { $0.member("messageId", message.id) }
    }

    func cancel(_ text: String) async throws -> Answer {
        guard try await cancel([try await message(text)]) == 1 else { throw Self.noSuchMessage }
        return Self.object { $0.member("cancelled", 1) }
    }

    func cancelMany() async throws -> Answer {
        let filter = try QStashFilter(self, idsName: "messageIds")
        guard filter.after == nil else {
            throw Problem.invalid("Cancelling takes no cursor: repeat it until none is left.")
        }
        var count = 0
        // The sweep goes the way that jobs move. A second pass finds the calls that failed during the first.
        for pass in 0..<2 where pass == 0 || count > 0 {
            for state in [JobState.scheduled, .retrying, .held, .ready, .leased] {
                count = try await sweep(filter, state, done: count) { try await cancel($0) }.count
            }
        }
        return Self.object { $0.member("cancelled", count) }
    }

    private func cancel(_ messages: [QStashMessage]) async throws -> Int {
        try await change(messages.filter { !$0.summary.state.isSettled }) { .cancel($0) }.count
    }

    /// Runs the command on each message, and returns the messages whose state allowed it.
    func change(_ messages: [QStashMessage], _ command: (JobID) -> JobCommand) async throws -> [QStashMessage] {
        let commands = messages.map { (command($0.summary.id), $0.summary.id.jobPartition) }
        return try zip(messages, await call.jobs.run(commands, time: call.time)).filter { _, reply in
            switch reply {
            case .answer(.refused(.notFound)), .answer(.refused(.conflict)): return false
            default: _ = try reply.answer
            }
            return true
        }.map(\.0)
    }
}
