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
            } while step.hasMore && mayGoOn(until: end)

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
            var page = try await deadJobs(in: queue, asked, after: diedBy.map(JobPosition.init(diedBy:)))
            let diedBy = diedBy ?? page.newestAt ?? .zero
            var count = 0
            // These are among `count`.
            var superseded = 0
            // An unknown queue has an empty list, but gets 404.
            if page.jobs.isEmpty { _ = try await ask(.queue(queue), in: jobs.partition(of: queue)) }

            while !page.jobs.isEmpty, count < asked.max, count == 0 || mayGoOn(until: end) {
                let max = min(page.jobs.count, asked.max - count)
                let step = try await change(
                    queue, .redrive(queue: queue, type: asked.type, max: max, spares: !asked.isForced))
                count += step.count + step.superseded
                superseded += step.superseded
                page = try await deadJobs(in: queue, asked, after: JobPosition(diedBy: diedBy))
            }

            answer { json in
                json.member("jobs", count - superseded)
                json.member("superseded", superseded)
                if page.jobs.isEmpty, page.overtaken > 0 { json.member("overtaken", page.overtaken) }
                json.member("more", !page.jobs.isEmpty)
                if !page.jobs.isEmpty { json.member("diedBy", time: diedBy) }
            }
        }
    }

    /// Responds with the number of dead jobs that a redrive would retry.
    func countDead(in queue: String, _ asked: RedriveBody, diedBy: WallTime?) {
        perform {
            let end = exchange.loop.monotonicNow + time / 2
            var count = 0
            var overtaken = 0
            var position = diedBy.map(JobPosition.init(diedBy:))
            repeat {
                let page = try await deadJobs(in: queue, asked, after: position)
                count = min(count + page.jobs.count, asked.max)
                overtaken += page.overtaken
                position = page.next
            } while position != nil && count < asked.max && mayGoOn(until: end)

            answer { json in
                json.member("jobs", count)
                if overtaken > 0 { json.member("overtaken", overtaken) }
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

    private struct DeadPage {
        /// Those that the redrive takes, newest first.
        var jobs: [JobSummary] = []
        /// The number of those that it leaves dead, because their sequences have gone on.
        var overtaken = 0
        /// When the first job of either kind has died.
        var newestAt: WallTime?
        var next: JobPosition?
    }

    /// Reads on until it has a job for the redrive, or there is none.
    private func deadJobs(in queue: String, _ asked: RedriveBody, after position: JobPosition?) async throws -> DeadPage
    {
        var filter = JobFilter()
        filter.queue = queue
        filter.state = .dead
        filter.type = asked.type
        var page = DeadPage(next: position)
        repeat {
            let query = JobQuery.list(filter, after: page.next, limit: JobLimits.rowsPerPageMax)
            guard case .jobs(let found, let next) = try await ask(query, in: jobs.partition(of: queue)) else {
                throw Problem.unexpectedAnswer
            }
            page.jobs = asked.isForced ? found : found.filter { $0.sequencePosition?.isOvertaken != true }
            page.overtaken += found.count - page.jobs.count
            page.newestAt = page.newestAt ?? found.first?.stateAt
            page.next = next
        } while page.jobs.isEmpty && page.next != nil
        return page
    }
}

extension JobPosition {
    /// The jobs that had died by this time follow it in a list. `JobFilter.to` would compare the time of the enqueue.
    fileprivate init(diedBy time: WallTime) { self.init(rank: time.milliseconds + 1, id: JobID(rawValue: 0)) }
}
