import JobEngine
import Reactor

/// A command about all jobs of a queue, step by step: each touches at most a thousand, so that others get their turn.
/// It ends with the request's time, and the answer says whether there is more to do.
final class QueueSweep: @unchecked Sendable {
    // Used on the loop of the exchange.

    private var oneLoop = OneLoop()
    private let call: JobCall
    private let queue: String
    /// `max`: how many jobs the step may touch.
    private let command: (_ max: Int) -> JobCommand
    /// Monotonic milliseconds.
    private let end: UInt64
    private let max: Int
    private var count = 0

    init(_ call: JobCall, _ queue: String, max: Int = .max, command: @escaping (_ max: Int) -> JobCommand) {
        (self.call, self.queue, self.max, self.command) = (call, queue, max, command)
        end = call.exchange.loop.monotonicNow + call.time / 2
    }

    func step() {
        oneLoop.assertSame()
        let share = min(max - count, JobLimits.jobsPerEntryMax)
        call.run(command(share), in: call.jobs.partition(of: queue)) { [self] answer in
            guard case .changed(let changed, let hasMore) = answer else { return call.unexpected(answer) }
            count += changed
            let isDone = !hasMore || changed == 0 || count >= max
            guard isDone || call.exchange.loop.monotonicNow >= end else { return step() }
            call.answer { json in
                json.member("jobs", count)
                json.member("more", hasMore)
            }
        }
    }
}

/// How many dead jobs a redrive would take, found page by page.
final class DeadCount: @unchecked Sendable {
    // Used on the loop of the exchange.

    private var oneLoop = OneLoop()
    private let call: JobCall
    private let filter: JobFilter
    private let max: Int
    /// Monotonic milliseconds.
    private let end: UInt64
    private var count = 0

    init(_ call: JobCall, _ queue: String, _ asked: RedriveBody) {
        var filter = JobFilter()
        (filter.queue, filter.state, filter.type) = (queue, .dead, asked.type)
        (self.call, self.filter, max) = (call, filter, asked.max)
        end = call.exchange.loop.monotonicNow + call.time / 2
    }

    func step(after position: JobPosition?) {
        oneLoop.assertSame()
        guard let queue = filter.queue else { preconditionFailure("dead jobs of no queue") }
        call.ask(
            .list(filter, after: position, limit: JobLimits.rowsPerPageMax), in: call.jobs.partition(of: queue)
        ) { [self] answer in
            guard case .jobs(let jobs, let next) = answer else { return call.unexpected(answer) }
            count = min(count + jobs.count, max)
            if let next, count < max, call.exchange.loop.monotonicNow < end { return step(after: next) }
            call.answer { json in
                json.member("jobs", count)
                json.member("more", next != nil)
                json.member("dryRun", true)
            }
        }
    }
}
