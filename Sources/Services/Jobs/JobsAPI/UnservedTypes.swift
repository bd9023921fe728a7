import Host
import JobEngine
import Reactor
import Web

/// `GET /v1/queues/{queue}/unserved`: the types of ready jobs that no worker asks for, as after a misspelled name or
/// half a deployment. Such jobs gather at the front of their queue, so the first page of ready jobs shows them.
enum UnservedTypes {
    /// A worker that has just started may not have asked yet.
    private static let patience = Interval.seconds(5)

    static let handle: APIRoute.Handler = { service, exchange, _ in
        let call = JobExchange(service, exchange)
        guard let queue = call.queueInPath() else { return }
        call.perform {
            let types = try await find(in: queue, call)
            call.answer { $0.member("types", texts: types.sorted()) }
        }
    }

    private static func find(in queue: String, _ call: JobExchange) async throws -> Set<String> {
        guard case .queues(let all) = try await call.ask(.queue(queue), in: call.jobs.partition(of: queue)),
            let figures = all.first
        else { throw Problem.unexpectedAnswer }
        guard figures.count(of: .ready) > 0, !figures.isPaused, figures.setup?.rules.isPushed != true,
            case .only(let asked) = await WorkerService.of(call.node).askedTypes(of: queue, call.node)
        else { return [] }

        // Workers whose slots are all taken by long jobs ask for nothing.
        let running = try await first(.leased, in: queue, call).map(\.type)
        guard !asked.isEmpty || running.isEmpty else { return [] }
        let waiting = try await first(.ready, in: queue, call).filter {
            $0.stateAt + patience <= call.exchange.loop.now
        }
        return Set(waiting.map(\.type)).subtracting(asked).subtracting(running)
    }

    private static func first(_ state: JobState, in queue: String, _ call: JobExchange) async throws -> [JobSummary] {
        var filter = JobFilter()
        filter.queue = queue
        filter.state = state
        let query = JobQuery.list(filter, after: nil, limit: JobLimits.rowsPerPageMax)
        guard case .jobs(let jobs, _) = try await call.ask(query, in: call.jobs.partition(of: queue)) else {
            throw Problem.unexpectedAnswer
        }
        return jobs
    }
}

extension Operation {
    static let getUnservedTypes = Operation(
        "getUnservedTypes", "Get the job types of a queue that no worker takes",
        detail: """
            Those of the first 1,000 ready jobs that have waited for 5 seconds, unless a worker is running one or has \
            asked for it within the last minute. Empty if the queue is paused or pushed, or a node does not answer.
            """,
        tag: .jobs, role: [.read, .jobs], parameters: [queue],
        answers: [Answer(200, "The types.", [.json(.object([.required("types", .array(.string), "By name.")]))])],
        problems: [.invalidKey, .notFound] + jobProblems)
}
