package import Reactor

/// A read-only request to a partition.
package enum JobQuery: Hashable, Sendable {
    case job(JobID)
    case list(JobFilter, after: JobPosition?, limit: Int)
    /// All queues, sorted by name.
    case queues
    case queue(String)
    /// A piece of the partition's file, for a backup. The file is frozen from offset 0 until the last piece. The answer
    /// is `busy` while it is frozen at an older state, and `notFound` if the transfer has to restart.
    case filePart(transfer: UInt64, offset: UInt64)
    case schedules(ScheduleFilter)
    /// Up to 1,000 schedules that were changed after this revision, in that order.
    case timings(after: UInt64)
    case key(String, queue: String)
    indirect case search(JobSearch)
    case runTimes(queue: String)
    case steps(JobID)
    indirect case durable(DurableLogCall)
    /// Answers with `runsPoisonSuspect` if the worker does.
    case suspect(worker: String)
    /// Answers with `hasNotEnded` while the job is there and unfinished. A leader holds that answer back until the job
    /// ends; see `JobWatchers`.
    case ending(JobID)
    case sequences(queue: String)
    indirect case keys(KeyQuery)
    /// The job's lines from this number on.
    case log(JobID, from: Int)

    /// Whether it needs the tables of version 13, and so gate 16.
    package var needsFinish: Bool {
        switch self {
        case .keys, .log: true
        case .list(let filter, _, _): filter.needsFinish
        case .search(let search): search.filter.needsFinish
        case .job, .queues, .queue, .filePart, .schedules, .timings, .key, .runTimes, .steps, .durable, .suspect,
            .ending, .sequences:
            false
        }
    }
}

package struct JobFilter: Hashable, Sendable {
    package var queue: String?
    package var state: JobState?
    package var type: String?
    package var tag: String?
    /// It needs `queue`. Lists the jobs that are still in this sequence, in its order.
    package var sequence: String?
    /// It needs `queue`, and no `sequence`. Lists the jobs that have this limit key, running ones first.
    package var key: String?
    /// Bounds on the enqueue time.
    package var from: WallTime?
    package var to: WallTime?
    /// Only settled jobs that ended at or after the one time, and before the other.
    package var endedAfter: WallTime?
    package var endedBefore: WallTime?

    package init() {}

    package var hasEndBounds: Bool { endedAfter != nil || endedBefore != nil }

    fileprivate var needsFinish: Bool { key != nil || hasEndBounds }
}

/// The last row of a page, in the order of its list.
package struct JobPosition: Hashable, Sendable {
    package var rank: UInt64
    package var id: JobID

    package init(rank: UInt64, id: JobID) {
        self.rank = rank
        self.id = id
    }
}
