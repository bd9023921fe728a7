import Host
import JobEngine
import Reactor
import Web

/// Routes about one job.
enum JobHandlers {
    static let wait = QueryParameter(
        "wait", .duration(in: JobRanges.wait), "How long to wait for the job to end; at most 60s.")
    static let children = QueryParameter(
        "children", .boolean,
        "false: cancel only this job. true: answer 200 even if it has finished and has no descendant to cancel.")

    static let force = QueryParameter(
        "force", .boolean,
        "true: let the next job of its sequence start at once, even if this one's handler still runs.")

    static let get: APIRoute.Handler = { service, exchange, _ in
        let call = JobExchange(service, exchange)
        guard let id = call.jobInPath() else { return }
        let wait = exchange[wait] ?? .zero
        call.allow(wait: wait)
        call.perform { try await call.watch(id, for: wait) }
    }

    static let cancel: APIRoute.Handler = { service, exchange, _ in
        let isForced = exchange[force] == true
        guard exchange[children] != false else {
            return change(service, exchange) { call, id in
                try await call.run(.cancel(id, isForced: isForced), in: call.jobPartition(of: id))
            }
        }

        let call = JobExchange(service, exchange)
        guard let id = call.jobInPath() else { return }
        let insists = exchange[children] == true
        call.admit(id) {
            call.perform { try await FamilyCancellation.perform(id, call, insists: insists, isForced: isForced) }
        }
    }

    static let delete: APIRoute.Handler = { service, exchange, _ in
        let call = JobExchange(service, exchange)
        guard let id = call.jobInPath() else { return }
        call.perform {
            let answer = try await call.ask(.job(id), in: call.jobPartition(of: id))
            guard case .job(let job) = answer else { throw Problem.unexpectedAnswer }
            guard exchange.isAnswerable, call.admits([job.summary.queue]) else { return }
            guard case .changed(count: 1, _) = try await call.run(.removeDead([id]), in: call.jobPartition(of: id))
            else {
                throw Problem(.conflict, "Only a dead job can be deleted. To end another one, cancel it.")
            }
            if exchange.isAnswerable { exchange.respond(.noContent).finish() }
        }
    }

    static func change(
        _ service: APIService, _ exchange: HTTPExchange,
        _ run: @escaping @Sendable (JobExchange, JobID) async throws -> JobAnswer
    ) {
        let call = JobExchange(service, exchange)
        guard let id = call.jobInPath() else { return }
        call.admit(id) {
            call.perform {
                guard case .job(let details) = try await run(call, id) else { throw Problem.unexpectedAnswer }
                call.answer { details.summary.write(to: &$0) }
            }
        }
    }
}

extension JobExchange {
    /// The pause before the job is read again if its leader takes no watch.
    private static let watchPause = Interval.milliseconds(250)

    /// Responds with the job once it has finished, or with its current state after `wait`.
    fileprivate func watch(_ id: JobID, for wait: Interval) async throws {
        let end = exchange.loop.monotonicNow + wait
        while exchange.isAnswerable {
            guard case .job(let job) = try await ask(.job(id), in: jobPartition(of: id)) else {
                throw Problem.unexpectedAnswer
            }
            guard exchange.isAnswerable, admits([job.summary.queue]) else { return }
            guard !job.summary.state.isSettled, exchange.loop.monotonicNow < end else {
                return answer { job.write(to: &$0) }
            }
            // The client may have closed only its sending side, and still be reading.
            exchange.whenClientLeaves { answer { job.write(to: &$0) } }
            await waitForEnd(of: id, until: end)
        }
    }

    /// May return early, so the caller reads the job.
    private func waitForEnd(of id: JobID, until end: MonotonicTime) async {
        let loop = exchange.loop
        while exchange.isAnswerable, loop.monotonicNow < end {
            let time = min(JobLimits.watchTime, end.since(loop.monotonicNow))
            switch await jobs.ask([(.ending(id), jobPartition(of: id))], time: time)[0] {
            case .answer(.hasEnded): return
            case .late: continue
            default: return await loop.sleep(for: min(Self.watchPause, time))
            }
        }
    }
}
