import Cluster

// The requests that a job partition accepts. The requesting node validates everything that does not depend on the
// stored jobs, so the machine trusts these values. Times are in milliseconds.

/// Changes a partition. `JobEntry` writes it down. Large cases are indirect, because a command is copied often.
package enum JobCommand: Hashable, Sendable {
    /// All of them or none. At most 1,000 jobs.
    indirect case enqueue(EnqueueRequest)
    indirect case lease(LeaseRequest)
    /// Each by itself; the answers are in the same order.
    case settle([Settlement])
    /// Ends jobs that have not settled. A worker that has one learns it at its next settlement.
    case cancel(JobID)
    /// A settled job starts anew with all its attempts; one that waits for its time starts now.
    case retry(JobID)
    indirect case configure(queue: String, QueueChange)
    /// Removes up to 1,000 waiting jobs of these states; the answer says how many are left.
    case purge(queue: String, states: [JobState])
    /// Makes up to `max` dead jobs ready again.
    case redrive(queue: String, type: String?, max: Int)
    indirect case setRules(queue: String, RulesChange)
    indirect case schedule(ScheduleRequest)
    case fire([Firing])
    /// Deletes those of up to 1,000 jobs that are dead.
    case removeDead([JobID])
    /// Lets pushes and schedules go on after a restore.
    case resume
    /// A claim or an append.
    indirect case group(DurableLogCall)
    /// Enqueues that need no raise, each by itself and in order.
    case many([EnqueueRequest])
    indirect case step(StepRequest)

    /// Whether it needs the tables of version 3 (Job rule 46).
    package var needsRaise: Bool {
        switch self {
        case .enqueue(let request): request.$rules || request.jobs.contains { $0.$plan }
        case .lease, .settle, .cancel, .retry, .configure, .purge, .redrive, .many: false
        case .setRules, .schedule, .fire, .removeDead, .resume, .group, .step: true
        }
    }

    /// Whether it stores anything that a restore would replace.
    package var addsData: Bool { if case .group(let call) = self { call.request.byteCount > 0 } else { addsJobs } }

    /// Whether it is refused while the disk is below its reserve.
    package var addsJobs: Bool {
        switch self {
        case .enqueue, .many, .fire: true
        case .schedule(let request): if case .put = request.change { true } else { request.change == .run }
        case .lease, .settle, .cancel, .retry, .configure, .purge, .redrive, .setRules, .removeDead, .resume, .group,
            .step:
            false
        }
    }
}

package struct EnqueueRequest: Hashable, Sendable {
    package var queue: String
    package var jobs: [NewJob]
    /// Nil: a request that comes twice enqueues twice.
    package var idempotency: IdempotencyKey?
    /// For a queue that takes no messages yet.
    @Boxed package var rules: QueueRules?

    package init(queue: String, jobs: [NewJob], idempotency: IdempotencyKey? = nil) {
        self.queue = queue
        self.jobs = jobs
        self.idempotency = idempotency
    }
}

/// The same key with the same body gets the first answer again for as long as it is kept (Job rule 24).
package struct IdempotencyKey: Hashable, Sendable {
    package var key: String
    /// XXH3 of the body.
    package var body: UInt64
    package var keptFor: UInt64 = 24 * 3_600_000

    package init(key: String, body: UInt64, keptFor: UInt64 = 24 * 3_600_000) {
        self.key = key
        self.body = body
        self.keptFor = keptFor
    }
}

package struct NewJob: Hashable, Sendable {
    package var type: String
    /// JSON as it came, byte for byte.
    package var payload: [UInt8]
    package var start = Start.now
    /// 0 to 9; 9 is first.
    package var priority: UInt8 = 5
    /// The first included.
    package var attemptsMax: UInt32 = 20
    package var backoff = Backoff()
    /// How long an attempt may take: the lease that a worker gets unless it asks for another.
    package var timeout: UInt64 = 60_000
    package var unique: UniqueKey?
    package var tags: [String] = []
    @Boxed package var plan: JobPlan?

    package enum Start: Hashable, Sendable {
        case now
        case after(UInt64)
        /// Since 1970.
        case at(UInt64)
    }

    package init(type: String, payload: [UInt8]) {
        self.type = type
        self.payload = payload
    }
}

/// How long a failed job waits for its next attempt.
package struct Backoff: Hashable, Sendable {
    package enum Kind: UInt8, CaseIterable, Sendable {
        case fixed = 0
        case linear = 1
        case exponential = 2
    }

    package var kind = Kind.exponential
    package var base: UInt64 = 15_000
    package var max: UInt64 = 3_600_000
    /// Thousandths by which each wait varies, up or down.
    package var jitter: UInt16 = 200

    package init() {}
}

/// While a job holds the key, another one with it is not enqueued: the answer names the one that is there.
package struct UniqueKey: Hashable, Sendable {
    package enum Until: Hashable, Sendable {
        case started
        case finished
        /// For so long, whatever becomes of the job.
        case window(UInt64)
    }

    package var key: String
    package var until: Until

    package init(key: String, until: Until) {
        self.key = key
        self.until = until
    }
}

package struct LeaseRequest: Hashable, Sendable {
    /// In the order in which they are looked at; all are of this partition.
    package var queues: [String]
    /// None: any type.
    package var types: [String] = []
    package var max = 1
    /// Nil: each job's own timeout.
    package var time: UInt64?
    /// As the worker calls itself.
    package var worker = ""

    package init(queues: [String]) { self.queues = queues }
}

package struct Settlement: Hashable, Sendable {
    package enum Outcome: Hashable, Sendable {
        /// `result`: JSON.
        case complete(result: [UInt8]?)
        /// `retryIn`: in place of the backoff. `isFinal`: no further attempt.
        case fail(JobError, retryIn: UInt64?, isFinal: Bool)
        /// Nil: as long as the lease was at first. `progress`: JSON.
        case extend(lease: UInt64?, progress: [UInt8]?)
        /// Back to the queue at once, or after a while. It is no attempt.
        case release(after: UInt64?)
    }

    package var id: JobID
    package var token: JobToken
    package var outcome: Outcome

    package init(id: JobID, token: JobToken, outcome: Outcome) {
        self.id = id
        self.token = token
        self.outcome = outcome
    }
}

package struct JobError: Hashable, Sendable {
    package var kind: String
    package var message: String
    package var detail: String

    package init(kind: String = "", message: String = "", detail: String = "") {
        self.kind = kind
        self.message = message
        self.detail = detail
    }
}

/// Nil leaves a setting as it is.
package struct QueueChange: Hashable, Sendable {
    package var isPaused: Bool?
    package var retention: JobRetention?

    package init() {}
}

/// Retention limits for settled jobs, except dead ones. The first limit reached applies (Job rule 25).
package struct JobRetention: Hashable, Sendable {
    package var count: Int
    package var age: UInt64
    package var bytes: Int

    package init(count: Int = 100_000, age: UInt64 = 7 * 86_400_000, bytes: Int = 1 << 30) {
        self.count = count
        self.age = age
        self.bytes = bytes
    }
}

/// Changes nothing.
package enum JobQuery: Hashable, Sendable {
    case job(JobID)
    case list(JobFilter, after: JobPosition?, limit: Int)
    /// All, by name.
    case queues
    case queue(String)
    /// A piece of the partition's file, for a backup. The file stands still from offset 0 to the last piece. The answer
    /// is `busy` while it stands still for something older, and `notFound` if the transfer has to begin again.
    case filePart(transfer: UInt64, offset: UInt64)
    case schedules(ScheduleFilter)
    /// Up to 1,000 schedules that were changed after this revision, in that order.
    case timings(after: UInt64)
    case key(String, queue: String)
    indirect case search(JobSearch)
    case runTimes(queue: String)
    case steps(JobID)
    indirect case group(DurableLogCall)
}

package struct JobFilter: Hashable, Sendable {
    package var queue: String?
    package var state: JobState?
    package var type: String?
    package var tag: String?
    /// When they were enqueued, since 1970.
    package var from: UInt64?
    package var to: UInt64?

    package init() {}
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
