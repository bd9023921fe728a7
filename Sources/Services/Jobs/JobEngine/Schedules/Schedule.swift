package import Reactor

/// A job that is enqueued at each tick of a cron expression.
package struct Schedule: Hashable, Sendable {
    package var cron: String
    package var zone: String
    /// If true, ticks missed by over a minute get no job. Otherwise they share a single job.
    package var skipsMissed = false
    package var job: NewJob
    /// Its jobs run one at a time, although a limit of their own has the place of the serial key.
    package var isGatedBesideLimit = false

    package var mayOverlap: Bool { !isGatedBesideLimit && job.plan?.limit?.isSerial != true }

    package init(cron: String, zone: String, job: NewJob) {
        self.cron = cron
        self.zone = zone
        self.job = job
    }
}

package struct ScheduleName: Hashable, Comparable, Sendable {
    package var queue: String
    package var id: String

    /// With the id, it is a tag of each of the schedule's jobs.
    static let tagPrefix = "schedule:"

    package init(queue: String, id: String) {
        self.queue = queue
        self.id = id
    }

    /// By bytes, as SQLite orders them.
    package static func < (left: ScheduleName, right: ScheduleName) -> Bool {
        left.id.utf8.elementsEqual(right.id.utf8)
            ? left.queue.utf8.lexicographicallyPrecedes(right.queue.utf8)
            : left.id.utf8.lexicographicallyPrecedes(right.id.utf8)
    }
}

package struct ScheduleRequest: Hashable, Sendable {
    package enum Change: Hashable, Sendable {
        /// A nil `isPaused` keeps the current value. `rules` are ignored if the queue already takes messages.
        case put(Schedule, isPaused: Bool?, rules: QueueRules?)
        case setPaused(Bool)
        /// Enqueues its job once, now.
        case run
        case delete
    }

    package var name: ScheduleName
    package var change: Change
    /// By the wall clock, which the leader fills in. The partition's own time may be ahead.
    package var now = WallTime.zero

    package init(_ name: ScheduleName, _ change: Change) {
        self.name = name
        self.change = change
    }
}

package struct ScheduleDetails: Hashable, Sendable {
    package var name: ScheduleName
    package var schedule: Schedule
    package var isPaused: Bool
    package var createdAt: WallTime
    /// The last tick that got a job.
    package var lastTick: WallTime?
    /// The time of its last PUT. Nil before version 12 of the tables.
    package var storedAt: WallTime?
    /// The ticks that have joined a waiting one (job rule: coalesced ticks).
    package var joinedTicks = 0
}

/// Selects schedules, in the order of their names.
package struct ScheduleFilter: Hashable, Sendable {
    package var queue: String?
    package var id: String?
    package var after: ScheduleName?
    package var limit = JobLimits.schedulesPerPageMax

    package init(queue: String? = nil, id: String? = nil) {
        self.queue = queue
        self.id = id
    }
}

/// The part of a schedule that its leader needs to compute ticks.
package struct ScheduleTiming: Hashable, Sendable {
    /// The schedule's row.
    package var number: UInt64
    /// The entry that last changed it, other than by firing.
    package var revision: UInt64
    /// The schedule has fired up to this time.
    package var last: WallTime
    package var cron: String
    package var zone: String
    package var skipsMissed: Bool
    package var isPaused: Bool
    /// Bytes of its job.
    package var size: Int
}

/// Moves a schedule's `last` on, provided that it still has this revision and `last`. So two leaders cannot fire one
/// tick twice (job rule: ticks).
package struct Firing: Hashable, Sendable {
    package var number: UInt64
    package var revision: UInt64
    package var last: WallTime
    package var through: WallTime
    /// If nil, no job is enqueued.
    package var tick: WallTime?
}
