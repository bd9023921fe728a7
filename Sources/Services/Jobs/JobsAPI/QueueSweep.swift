import JobEngine
import Reactor
import Web

// Bulk operations on a queue's jobs. They run in steps of at most a thousand jobs, so that other requests get a turn.
// They stop after half of the request's timeout, and the response says whether there is more to do.

extension JobExchange {
    /// `command` gets the number of jobs that a step may touch.
    func sweep(_ queue: String, max: Int = .max, command: @escaping @Sendable (_ max: Int) -> JobCommand) {
        perform {
            let end = exchange.loop.monotonicNow + time / 2
            var count = 0
            while true {
                let step = command(min(max - count, JobLimits.jobsPerEntryMax))
                guard case .changed(let changed, let hasMore) = try await run(step, in: jobs.partition(of: queue))
                else { throw Problem.unexpectedAnswer }
                count += changed
                if hasMore, changed > 0, count < max, exchange.isAnswerable, exchange.loop.monotonicNow < end {
                    continue
                }
                return answer { json in
                    json.member("jobs", count)
                    json.member("more", hasMore)
                }
            }
        }
    }

    /// Responds with the number of dead jobs that a redrive would retry.
    func countDead(in queue: String, _ asked: RedriveBody) {
        perform {
            let end = exchange.loop.monotonicNow + time / 2
            var filter = JobFilter()
            var count = 0
            var position: JobPosition?
            filter.queue = queue
            filter.state = .dead
            filter.type = asked.type

            repeat {
                let page = JobQuery.list(filter, after: position, limit: JobLimits.rowsPerPageMax)
                guard case .jobs(let found, let next) = try await ask(page, in: jobs.partition(of: queue))
                else { throw Problem.unexpectedAnswer }
                count = min(count + found.count, asked.max)
                position = next
            } while position != nil && count < asked.max && exchange.isAnswerable && exchange.loop.monotonicNow < end

            answer { json in
                json.member("jobs", count)
                json.member("more", position != nil)
                json.member("dryRun", true)
            }
        }
    }
}
