import Host
import JobEngine
import Reactor
import Web

// Bulk operations on a queue's jobs. They run in steps of at most a thousand jobs, so that other requests get a turn.
// They stop after half of the request's timeout, and the response says whether there is more to do.

extension JobExchange {
    func purge(_ queue: String, states: [JobState]) {
        let author = exchange.authorName
        perform {
            let end = exchange.loop.monotonicNow + time / 2
            var count = 0
            // Also if a later step fails.
            defer { if count > 0 { auditPurge(of: count, in: states, queue, by: author) } }
            var step: (count: Int, superseded: Int, hasMore: Bool)
            repeat {
                step = try await change(queue, .purge(queue: queue, states: states))
                count += step.count
            } while step.hasMore && step.count > 0 && mayGoOn(until: end)

            answer { json in
                json.member("jobs", count)
                json.member("more", step.hasMore)
            }
        }
    }

    private func auditPurge(of count: Int, in states: [JobState], _ queue: String, by author: String) {
        node.audit("queues/" + queue, by: author) { json in
            json.member("purged", count)
            json.member("states", texts: states.map { "\($0)" })
        }
    }

    /// Retries each job once, even if it dies again meanwhile: only jobs that had died by `diedBy` count, and they are
    /// the oldest, which the command takes first.
    ///
    /// - Parameter diedBy: nil stands for the newest dead job's time.
    func redrive(_ queue: String, _ asked: RedriveBody, diedBy: WallTime?) {
        perform {
            let end = exchange.loop.monotonicNow + time / 2
            var left = try await deadJobs(in: queue, asked, after: diedBy.map(JobPosition.init(diedBy:))).jobs
            let diedBy = diedBy ?? left.first?.stateAt ?? .zero
            var count = 0
            // These are among `count`.
            var superseded = 0
            // An unknown queue has an empty list, but gets 404.
            if left.isEmpty { _ = try await ask(.queue(queue), in: jobs.partition(of: queue)) }

            while !left.isEmpty, count < asked.max, count == 0 || mayGoOn(until: end) {
                let max = min(left.count, asked.max - count)
                let step = try await change(
                    queue, .redrive(queue: queue, type: asked.type, max: max, spares: !asked.isForced))
                count += step.count + step.superseded
                superseded += step.superseded
                left = step.hasMore ? try await deadJobs(in: queue, asked, after: JobPosition(diedBy: diedBy)).jobs : []
            }

            answer { json in
                json.member("jobs", count - superseded)
                json.member("superseded", superseded)
                json.member("more", !left.isEmpty)
                if !left.isEmpty { json.member("diedBy", time: diedBy) }
            }
        }
    }

    /// Responds with the number of dead jobs that a redrive would retry.
    func countDead(in queue: String, _ asked: RedriveBody, diedBy: WallTime?) {
        perform {
            let end = exchange.loop.monotonicNow + time / 2
            var count = 0
            var position = diedBy.map(JobPosition.init(diedBy:))
            repeat {
                let page = try await deadJobs(in: queue, asked, after: position)
                count = min(count + page.jobs.count, asked.max)
                position = page.next
            } while position != nil && count < asked.max && mayGoOn(until: end)

            answer { json in
                json.member("jobs", count)
                json.member("more", position != nil)
                json.member("dryRun", true)
            }
        }
    }

    func mayGoOn(until end: MonotonicTime) -> Bool { exchange.isAnswerable && exchange.loop.monotonicNow < end }

    private func change(
        _ queue: String, _ command: JobCommand
    ) async throws -> (count: Int, superseded: Int, hasMore: Bool) {
        let answer = try await run(command, in: jobs.partition(of: queue))
        if case .redriven(let count, let superseded, let hasMore) = answer { return (count, superseded, hasMore) }
        guard case .changed(let count, let hasMore) = answer else { throw Problem.unexpectedAnswer }
        return (count, 0, hasMore)
    }

    /// One page, newest first.
    private func deadJobs(
        in queue: String, _ asked: RedriveBody, after position: JobPosition?
    ) async throws -> (jobs: [JobSummary], next: JobPosition?) {
        var filter = JobFilter()
        filter.queue = queue
        filter.state = .dead
        filter.type = asked.type
        let page = JobQuery.list(filter, after: position, limit: JobLimits.rowsPerPageMax)
        guard case .jobs(let found, let next) = try await ask(page, in: jobs.partition(of: queue)) else {
            throw Problem.unexpectedAnswer
        }
        return (found, next)
    }
}

extension JobPosition {
    /// The jobs that had died by this time follow it in a list. `JobFilter.to` would compare the time of the enqueue.
    fileprivate init(diedBy time: WallTime) { self.init(rank: time.milliseconds + 1, id: JobID(rawValue: 0)) }
}
