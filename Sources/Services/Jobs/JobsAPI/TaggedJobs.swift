import Cluster
import Host
import JobEngine
import Reactor
import Web

/// `POST /v1/jobs/cancel` and `POST /v1/jobs/notify`: one step through the jobs with a tag, newest first.
///
/// A step ends after a page of the list, or after half of the request's timeout. Its cursor leads to the next one.
///
/// With `once`, a repeat reaches no job that is newer than the first try (job rule: fences).
struct TaggedJobs: Sendable {
    private let call: JobExchange
    private let search: JobSearch
    private let end: MonotonicTime
    /// Nil without `once`.
    private let fenceKey: String?

    static let children = QueryParameter("children", .boolean, "false: let their children run.")
    static let once = QueryParameter(
        "once", .text(max: JobLimits.nameBytesMax),
        "With queue: a key for this call. For 24 hours, a repeat reaches no job that is newer than the first try, and "
            + "none at all after the last step. So cancel each step's parents before you ask for the next.")

    /// If the parameters are invalid, responds with an error and returns nil.
    ///
    /// - Parameter event: the name of the notification, or empty for a cancellation.
    private init?(_ call: JobExchange, event: String = "") {
        var filter = JobFilter()
        filter.tag = call.exchange[JobListParameters.tag]
        filter.queue = call.exchange[JobListParameters.queue]
        guard filter.tag != nil else {
            call.exchange.respond(invalid: [JobListParameters.tag.makeError("This is required.")])
            return nil
        }
        let once = call.exchange[Self.once]
        guard once == nil || filter.queue != nil else {
            call.exchange.respond(invalid: [Self.once.makeError("This needs queue.")])
            return nil
        }

        var search = JobSearch(filter, text: nil, after: nil, limit: JobLimits.rowsPerPageMax)
        guard call.admits(filter.queue.map { [$0] } ?? []), call.resume(&search) else { return nil }
        self.call = call
        self.search = search
        end = call.exchange.loop.monotonicNow + call.time / 2
        // A caller may use one key for all calls about a booking.
        fenceKey = once.map { [filter.queue ?? "", filter.tag ?? "", event, $0].joined(separator: "\n") }
    }

    static let cancel: APIRoute.Handler = { service, exchange, body in
        // A filter that was put into the body must not be ignored.
        guard exchange.readJSON(body, isOptional: true, { _ in true }) != nil,
            let tagged = TaggedJobs(JobExchange(service, exchange))
        else { return }
        let withChildren = exchange[children] != false
        exchange.perform { try await tagged.cancel(withChildren: withChildren) }
    }

    static let notify: APIRoute.Handler = { service, exchange, body in
        let event = exchange.readJSON(body) { fields -> (name: String, result: [UInt8]?)? in
            let name = fields.required("name", .jobName)
            let result = StepHandlers.readResult(&fields)
            return name.map { ($0, result) }
        }
        guard let event, let tagged = TaggedJobs(JobExchange(service, exchange), event: event.name) else { return }
        exchange.perform { try await tagged.notify(event.name, result: event.result) }
    }

    private func cancel(withChildren: Bool) async throws {
        var count = 0
        var parents: [JobID] = []
        let writeRest = try await forEachBatch { jobs in
            var walk = FamilyCancellation(call)
            let ended = try await walk.cancel(jobs.filter(\.mayBeCancelled).map(\.id))
            count += walk.cancelledCount
            guard withChildren else { return true }

            // A finished job may have unfinished descendants, as when an earlier request broke off.
            let finished = try await call.details(of: jobs.filter { !$0.mayBeCancelled }.map(\.id))
            for parent in (ended + finished).filter({ $0.children != nil }).map(\.summary) {
                if try await !walk.cancelDescendants(of: parent.id, in: parent.queue, until: end) {
                    parents.append(parent.id)
                }
            }
            return parents.isEmpty
        }
        call.answer { json in
            json.member("jobs", count)
            json.member("parents", texts: parents.map(\.description))
            writeRest(&json)
        }
    }

    private func notify(_ name: String, result: [UInt8]?) async throws {
        var counts = (unfinished: 0, notified: 0, notifiedFinished: 0)
        let writeRest = try await forEachBatch { jobs in
            let commands = jobs.map { job in
                (JobCommand.step(StepRequest(id: job.id, name: name, .notify(result: result))), job.id.jobPartition)
            }
            for (job, reply) in zip(jobs, await call.jobs.run(commands, time: call.time)) {
                if !job.state.isSettled { counts.unfinished += 1 }
                guard try Self.isNotified(reply) else { continue }
                if job.state.isSettled { counts.notifiedFinished += 1 } else { counts.notified += 1 }
            }
            return true
        }
        call.answer { json in
            json.member("unfinished", counts.unfinished)
            json.member("notified", counts.notified)
            json.member("notifiedFinished", counts.notifiedFinished)
            writeRest(&json)
        }
    }

    /// False for a job that is gone, has finished without the notification, or whose wait has run out.
    private static func isNotified(_ reply: JobReply) throws -> Bool {
        do {
            return try StepHandlers.steps(in: try reply.answer).first?.state == .notified
        } catch let problem as Problem where [404, 409].contains(problem.entry.status) {
            return false
        }
    }

    /// Passes this step's jobs to `body`, a few at a time, which returns false if it leaves work to the caller. Returns
    /// the writer of the members `next` and `missing`.
    private func forEachBatch(_ body: ([JobSummary]) async throws -> Bool) async throws -> (inout JSONWriter) -> Void {
        let fence = try await askForFence(closes: false)
        // A cursor may be from a request without this fence.
        let starts = [search.position, fence.map { JobPosition(rank: 0, id: JobID(rawValue: $0.rawValue + 1)) }]
        let start = starts.compactMap(\.self).min { $0.id < $1.id }
        let filter = search.filter
        let (merging, missing, _) = try await call.pages(
            of: .list(filter, after: start, limit: search.limit), filter,
            in: filter.queue.map { [call.jobs.partition(of: $0)] } ?? call.jobs.partitions)
        let page = merging.page(limit: search.limit) { call.permits($0.queue) }
        var rest = page.0[...]
        var next = page.next
        var leavesWork = false
        while !rest.isEmpty {
            let batch = Array(rest.prefix(FamilyCancellation.batchMax))
            rest = rest.dropFirst(batch.count)
            // A silent partition may have used up the time for the list.
            call.allow(wait: .zero)
            if try await !body(batch) { leavesWork = true }
            guard !rest.isEmpty, !call.mayGoOn(until: end) else { continue }
            next = batch.last.map(filter.position)
            break
        }
        // A job below the fence can still get the tag from a `replace`, or be retried after its cancellation.
        if !leavesWork, next == nil, fence != .lowest { _ = try await askForFence(closes: true) }
        return { [next] json in
            json.member("next", orNull: next?.text(of: search, call.node.sharedCursorSecret))
            missing.write(to: &json)
        }
    }

    private func askForFence(closes: Bool) async throws -> JobID? {
        guard let fenceKey, let queue = search.filter.queue else { return nil }
        call.allow(wait: .zero)
        let answer = try await call.run(.fence(key: fenceKey, closes: closes), in: call.jobs.partition(of: queue))
        guard case .fence(let id) = answer else { throw Problem.unexpectedAnswer }
        call.allow(wait: .zero)
        return id
    }
}

extension JobSummary {
    /// A dead job has a place only while it blocks its sequence.
    fileprivate var mayBeCancelled: Bool { !state.isSettled || sequencePosition?.place != nil }
}

extension Operation {
    static let cancelTaggedJobs = changingTagged(
        "cancelTaggedJobs", "Cancel the jobs with a tag, and their unfinished descendants",
        parameters: [.query(TaggedJobs.children)], body: nil,
        answer: [
            .required("jobs", .integer, "The jobs with the tag that this step has cancelled."),
            .required(
                "parents", .array(.string),
                "Jobs with more descendants than the time allowed. Cancel each of them by its id to finish that."),
        ])

    static let notifyTaggedJobs = changingTagged(
        "notifyTaggedJobs", "Notify the jobs with a tag", parameters: [],
        body: .json(.object([OpenAPIComponent.stepName, stepResult]), "The notification."),
        answer: [
            .required("unfinished", .integer, "The unfinished jobs of this step."),
            .required("notified", .integer, "Those of them that have the notification."),
            .required("notifiedFinished", .integer, "The finished jobs of this step that have it."),
        ])

    private static func changingTagged(
        _ id: String, _ summary: String, parameters: [Parameter], body: Body?, answer: [Schema.Member]
    ) -> Operation {
        let tag = Parameter.query(JobListParameters.tag, isRequired: true)
        return Operation(
            id, summary,
            detail:
                "A request takes up to \(JobLimits.rowsPerPageMax) jobs. Repeat it with a cursor until next is null.",
            tag: .jobs, role: .jobs,
            parameters: [tag, .query(JobListParameters.queue), .query(JobPaging.cursor), .query(TaggedJobs.once)]
                + parameters, body: body,
            answers: [Answer(200, "This step is done.", [.json(.object(answer + OpenAPIComponent.pageEnd))])],
            problems: [.badCursor] + jobProblems)
    }
}
