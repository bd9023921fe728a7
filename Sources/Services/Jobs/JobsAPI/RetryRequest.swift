import Host
import JobEngine
import Reactor
import Web

/// A request to retry one job. Unless it is forced, it spares a job that has completed, is in a wait, whose work a
/// newer job has taken over, or whose sequence has gone on. Its caller may have seen the job fail a moment ago, and
/// would get its effect twice.
struct RetryRequest: Sendable {
    /// Retry only while the job is in this state.
    var seen: SeenState?
    var isForced = false
    /// Lifts only the guard for a job that has completed.
    var takesCompleted = false
    /// Adds a guard for a caller who reruns many jobs at once, among which this one's relatives may be.
    var needsIndependent = false
    /// The first step that is to run again.
    var step: String?

    static let force = QueryParameter(
        "force", .boolean,
        "true: also rerun a completed job, end a wait, or run a job that a newer one has replaced or overtaken.")
    static let completed = QueryParameter(
        "completed", .boolean, "true: also rerun a completed job. The other guards stay.")
    static let independent = QueryParameter(
        "independent", .boolean, "true: also spare a follow-up, and a job that has spawned children.")
    static let safe = QueryParameter("safe", .boolean, "The opposite of force; true by default.")

    static let handler: APIRoute.Handler = { service, exchange, body in
        if let isForced = exchange[force], isForced == exchange[safe] {
            return exchange.respond(invalid: [force.makeError("safe says the opposite: leave it out.")])
        }
        let request = exchange.readJSON(body, isOptional: true) { fields in
            RetryRequest(
                seen: fields.optional("if", seenState), isForced: exchange[force] ?? (exchange[safe] == false),
                takesCompleted: exchange[completed] == true, needsIndependent: exchange[independent] == true,
                step: fields.optional("from", .jobName))
        }
        if let request { JobHandlers.change(service, exchange, request.perform) }
    }

    private static let seenState = JSONShape<SeenState>.object { fields in
        let state = fields.required("state", .text("a job's state", parse: state(named:)))
        let isWaitingForWorker = state == .ready || state == .held
        let at = isWaitingForWorker ? fields.optional("at", .time) : fields.required("at", .time)
        return state.map { SeenState($0, at: at) }
    }

    private static func state(named word: String) -> JobState? { JobState.allCases.first { $0.word == word } }
}

// MARK: - Retrying

extension RetryRequest {
    private func perform(_ call: JobExchange, _ id: JobID) async throws -> JobAnswer {
        let job = try await read(id, call)
        if step != nil { try requireRerunnable(job.summary.state, call) }
        if let first = job.summary.sequencePosition?.behind {
            throw Problem(.conflict, "The job waits behind job \(first), and runs after that one.")
        }
        guard !isForced else { return try await retry(id, if: seen, call) }

        guard job.summary.state != .completed || takesCompleted else {
            throw Problem(.jobSpared, "The job has completed.")
        }
        if needsIndependent { try Self.requireIndependent(job) }
        if step == nil, try await isParkedOnWait(job, call) {
            throw Problem(.jobSpared, "The job is in one of its waits, which a retry would end.")
        }
        return try await retry(id, if: SeenState(job.summary.state, at: job.summary.shownAt), call)
    }

    /// A parent that runs again adds its follow-ups anew, and does not wait for children that run again beside it.
    private static func requireIndependent(_ job: JobDetails) throws {
        guard job.children == nil else { throw Problem(.jobSpared, "It has children, which should run again first.") }
        let parents = job.summary.tags.values(after: "parent:").compactMap { JobID($0) }
        guard !parents.contains(where: job.isFollowUp) else {
            throw Problem(.jobSpared, "It is a follow-up, which its parent's next run adds anew.")
        }
    }

    private func requireRerunnable(_ state: JobState, _ call: JobExchange) throws {
        guard state != .leased else { throw Problem(.conflict, "A running job cannot run again from a step.") }
        guard state != .completed || call.node.live.isUpgradeFinished else {
            throw Problem(JobRefusal.awaitsFinish)
        }
        guard state.isSettled || !call.node.live.awaitsTables12 else {
            throw Problem(.upgradePending, "Until `tribe upgrade finish`, cancel the job before you rerun its steps.")
        }
    }

    /// Throws unless the job meets the caller's condition.
    private func read(_ id: JobID, _ call: JobExchange) async throws -> JobDetails {
        guard case .job(let job) = try await call.ask(.job(id), in: call.jobPartition(of: id)) else {
            throw Problem.unexpectedAnswer
        }
        guard seen?.matches(job.summary) != false else {
            throw Problem(.conflict, "The job is no longer as `if` describes it.")
        }
        return job
    }

    /// In an ordered queue a waiting job is `retrying`, so only its last attempt tells it from a failed one.
    private func isParkedOnWait(_ job: JobDetails, _ call: JobExchange) async throws -> Bool {
        guard [.scheduled, .retrying].contains(job.summary.state), job.attempts.last?.ending != .failed else {
            return false
        }
        let reply = await call.askEach(.steps(job.summary.id), of: [call.jobPartition(of: job.summary.id)])[0]
        if case .answer(.refused(.damagedSteps)) = reply { return true }
        guard case .steps(let steps) = try reply.answer else { throw Problem.unexpectedAnswer }
        return steps.contains { $0.state == .waiting }
    }

    private func retry(_ id: JobID, if condition: SeenState?, _ call: JobExchange) async throws -> JobAnswer {
        try await call.run(.retry(id, if: condition, spares: !isForced, from: step), in: call.jobPartition(of: id))
    }
}
