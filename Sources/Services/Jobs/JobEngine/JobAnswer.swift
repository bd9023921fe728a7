package import Cluster
package import Reactor

/// A partition's answer to a `JobCommand` or a `JobQuery`.
package enum JobAnswer: Hashable, Sendable {
    /// In the order of the request.
    case enqueued([Enqueued])
    case leased([LeasedJob])
    case settled([Settled])
    indirect case job(JobDetails)
    /// `next` is where the following page begins, or nil on the last page.
    case jobs([JobSummary], next: JobPosition?)
    case queues([QueueFigures])
    /// How many jobs the command changed, and whether more remain.
    case changed(count: Int, hasMore: Bool)
    case refused(JobRefusal)
    case filePart(JobFilePart)
    case schedules([ScheduleDetails])
    case timings([ScheduleTiming])
    case key(KeyFigures)
    /// `next`: as in `jobs`.
    case found([FoundJob], next: JobPosition?)
    case runTimes([RunTimes])
    indirect case durable(DurableLogAnswer)
    /// For each request of `JobCommand.many`: `enqueued` or `refused`.
    case many([JobAnswer])
    case steps([JobStep])
    indirect case leftovers(QueueLeftovers)
    /// Like `changed`. `superseded` more jobs were cancelled.
    case redriven(count: Int, superseded: Int, hasMore: Bool)
    case sequences(SequenceOverview)
    case fence(JobID)
    /// The number of the job's edits so far, and the change that undoes this one.
    indirect case edited(count: Int, undo: JobEdit.Change)
    indirect case keys(KeyPage)
    indirect case log(LinePage)

    /// The answer to `JobQuery.suspect` if the worker runs one.
    package static let runsPoisonSuspect = JobAnswer.changed(count: 1, hasMore: false)

    /// The number of disks that hold the new jobs or records.
    package var copies: Int {
        if case .durable(let answer) = self { return answer.copies }
        if case .many(let answers) = self { return answers.reduce(1) { max($0, $1.copies) } }
        return if case .enqueued(let jobs) = self { jobs.first?.copies ?? 1 } else { 1 }
    }

    package func with(copies: Int) -> JobAnswer {
        if case .durable(var answer) = self {
            answer.copies = copies
            return .durable(answer)
        }
        if case .many(let answers) = self { return .many(answers.map { $0.with(copies: copies) }) }
        guard copies != self.copies, case .enqueued(var jobs) = self else { return self }
        for index in jobs.indices { jobs[index].copies = copies }
        return .enqueued(jobs)
    }
}

/// The reason a request was refused.
package enum JobRefusal: UInt8, CaseIterable, Sendable {
    case notFound = 1
    /// The idempotency key was already used with a different body.
    case keyReused = 2
    /// The job's state does not allow it: a running job can't be retried.
    case conflict = 3
    /// The disk has less room than `jobs.diskReserve`.
    case storageFull = 4
    /// The store can't be written or read; the node's log says why. The change may still have taken effect.
    case storageFailed = 5
    /// The partition has as many queues as it can (`JobLimits.queuesMax`).
    case tooManyQueues = 6
    /// Too many requests are waiting for the disk (`JobStoreSettings.waitingMax`). Nothing was done.
    case busy = 7
    /// A backup is being restored, which needs a cluster without jobs.
    case restoring = 8
    /// The partition's rules are older than the request needs.
    case upgradePending = 9
    /// The partition has as many schedules as it can (`JobLimits.schedulesMax`).
    case tooManySchedules = 10
    /// The job would exceed `JobLimits.stepsMax` or `JobLimits.stepBytesMax`.
    case tooManySteps = 11
    /// A step of the job fails its checksum, and no copy has a better one.
    case damagedSteps = 12
    /// A name is used both for a notification and for a wait that lists events.
    case nameOfWait = 13
    /// A job in an ordered queue can neither add children nor wait for them.
    case orderedParent = 14
    /// A child names a queue that is not its parent's.
    case otherQueue = 15
    /// The request needs the rules of version 10.
    case upgradeUnfinished = 16
    /// A newer job has taken over this one's work.
    case superseded = 17
    /// The request needs rules that begin when an upgrade is finished.
    case awaitsFinish = 18
    /// The job waits behind an earlier one of its sequence.
    case behindInSequence = 19
    /// The job's sequence has gone on without it.
    case overtaken = 20
    /// An ordered queue is one sequence already.
    case sequenceInOrderedQueue = 21
    /// The job has no step of that name from which it could run again.
    case noSuchStep = 22
    /// A rerun from that step would add the job's children again.
    case rerunsSpawn = 23
    /// The job is leased, or has completed under tables before version 13.
    case runsOrHasCompleted = 24
    /// The job's count of edits is not the expected one.
    case editedMeanwhile = 25
    case editsMessage = 26
    case editsSpawn = 27
    /// The step is a wait or a notification.
    case editsWait = 28
    case noSuchResult = 29
    case damagedPayload = 30
    /// The queue has as many overrides as it can (`JobLimits.overridesMax`).
    case tooManyOverrides = 31
}

/// A piece of a partition's file as it was at one moment, and the figures of that moment.
package struct JobFilePart: Hashable, Sendable {
    /// The size of the whole file, in bytes.
    package var size: UInt64 = 0
    package var queues = 0
    /// By `JobState.rawValue`.
    package var counts = [Int](repeating: 0, count: JobState.allCases.count)
    package var bytes: [UInt8] = []

    static let bytesMax = 512 << 10

    package init() {}
}

package struct Enqueued: Hashable, Sendable {
    package var id: JobID
    /// An existing job holds the unique key, and `id` is that job's.
    package var isDuplicate = false
    /// The number of disks that hold the job. The leader fills this in; it is not encoded with the answer.
    package var copies = 1

    package init(id: JobID, isDuplicate: Bool = false) {
        self.id = id
        self.isDuplicate = isDuplicate
    }
}

package struct LeasedJob: Hashable, Sendable {
    package var id: JobID
    package var queue: String
    package var type: String
    package var payload: [UInt8]
    /// Starts at 1.
    package var attempt: UInt32
    package var attemptsMax: UInt32
    package var token: JobToken
    package var expiresAt: WallTime
    package var enqueuedAt: WallTime
    package var priority: UInt8
    package var tags: [String]
    /// Set if the job's queue is pushed. It contains secrets, so it is not encoded with the answer.
    @Boxed package var push: PushOrder?
    /// Always empty before version 11 of the tables.
    package var terms = Terms()

    /// The bytes of its payload, and of the message's that a callback carries.
    package var byteCount: Int { payload.count + ($push ? push?.source?.payload.count ?? 0 : 0) }

    package struct Terms: Hashable, Sendable {
        package var isPoisonSuspect = false
        /// Only a key that the job's caller gave.
        package var limitKey: String?
        /// See `NewJob.hasOwnTimeout`.
        package var timeout: Interval?
        /// Its worker may send logs, refunds and long results, which tables before version 13 do not take.
        package var hasOffers = false
    }

    package init(
        id: JobID, queue: String, type: String, payload: [UInt8], attempt: UInt32, attemptsMax: UInt32,
        token: JobToken, expiresAt: WallTime, enqueuedAt: WallTime, priority: UInt8, tags: [String]
    ) {
        self.id = id
        self.queue = queue
        self.type = type
        self.payload = payload
        self.attempt = attempt
        self.attemptsMax = attemptsMax
        self.token = token
        self.expiresAt = expiresAt
        self.enqueuedAt = enqueuedAt
        self.priority = priority
        self.tags = tags
    }
}

package enum Settled: Hashable, Sendable {
    /// `expiresAt` is the new end of an extended lease.
    case done(JobState, expiresAt: WallTime?)
    /// The job has been leased again, or was already settled in a different way.
    case leaseLost
    case cancelled
    case notFound
}

/// Why a job was cancelled (job rule: expiry).
package enum CancelCause: UInt8, CaseIterable, Sendable {
    case request = 1
    /// It could not start before its deadline.
    case expired = 2
    /// A newer job has taken over its work.
    case replaced = 3
}

package struct JobSummary: Hashable, Sendable {
    package var id: JobID
    package var queue: String
    package var type: String
    package var state: JobState
    package var priority: UInt8
    package var attempt: UInt32
    package var attemptsMax: UInt32
    package var enqueuedAt: WallTime
    /// Depending on the state: when the job is due, loses its lease, became ready or settled. It is 0 for a job that
    /// keeps its place between two runs.
    package var stateAt: WallTime
    package var tags: [String]
    /// Nil unless the job is cancelled, and version 11 of the tables has recorded why.
    package var cause: CancelCause?
    @Boxed package var sequencePosition: SequencePosition?
    @Boxed package var waitsFor: WaitCause?
    /// The rank of its position, only in the list of a key's jobs.
    package var keyRank: UInt64?

    package init(
        id: JobID, queue: String, type: String, state: JobState, priority: UInt8, attempt: UInt32,
        attemptsMax: UInt32, enqueuedAt: WallTime, stateAt: WallTime, tags: [String]
    ) {
        self.id = id
        self.queue = queue
        self.type = type
        self.state = state
        self.priority = priority
        self.attempt = attempt
        self.attemptsMax = attemptsMax
        self.enqueuedAt = enqueuedAt
        self.stateAt = stateAt
        self.tags = tags
    }
}

package struct JobDetails: Hashable, Sendable {
    package var summary: JobSummary
    package var payload: [UInt8]
    /// JSON, if the worker has reported any.
    package var progress: [UInt8]?
    package var result: [UInt8]?
    /// The last ten.
    package var attempts: [JobAttempt]
    package var plan: JobPlan?
    /// Nil if it has never spawned any.
    package var children: ChildCounts?
    /// No attempt starts from then on.
    package var startBy: WallTime?
    /// Nil if it was never edited.
    package var edits: EditHistory?

    /// Without a recorded cause: it was cancelled after its deadline, and not in mid-run.
    package var isExpired: Bool {
        if let cause = summary.cause { return cause == .expired }
        return summary.state == .cancelled && attempts.last?.ending != .cancelled
            && startBy.map { $0 <= summary.stateAt } == true
    }

    package init(
        summary: JobSummary, payload: [UInt8], progress: [UInt8]? = nil, result: [UInt8]? = nil,
        attempts: [JobAttempt] = []
    ) {
        self.summary = summary
        self.payload = payload
        self.progress = progress
        self.result = result
        self.attempts = attempts
    }
}

package struct JobAttempt: Hashable, Sendable {
    package enum Ending: UInt8, CaseIterable, Sendable {
        case running = 0
        case completed = 1
        case failed = 2
        /// The lease ended without an answer.
        case lost = 3
        case released = 4
        case cancelled = 5
    }

    package var number: UInt32
    package var worker: String
    package var startedAt: WallTime
    package var endedAt: WallTime?
    package var ending: Ending
    package var error: JobError?

    package init(
        number: UInt32, worker: String, startedAt: WallTime, endedAt: WallTime? = nil, ending: Ending = .running,
        error: JobError? = nil
    ) {
        self.number = number
        self.worker = worker
        self.startedAt = startedAt
        self.endedAt = endedAt
        self.ending = ending
        self.error = error
    }
}

package struct QueueFigures: Hashable, Sendable {
    package var name: String
    package var isPaused = false
    package var retention: JobRetention
    /// By `JobState.rawValue`.
    package var counts: [Int]
    /// When the oldest ready job became ready or was admitted, or a job of an implicit sequence is due. Nil if there is
    /// none.
    package var oldestReadyAt: WallTime?
    /// Jobs that died in the last 5 minutes; at most 1,000 are counted.
    package var deadRecently = 0
    /// Totals since the queue was created.
    package var enqueued: UInt64 = 0
    package var completed: UInt64 = 0
    package var failed: UInt64 = 0
    /// Without the secrets of its target.
    package var setup: QueueSetup?
    /// Whether a held job waits for a key that is not paused, or for the end of a cancellation hold. Nil without held
    /// jobs, and before version 13.
    package var hasUnpausedHeld: Bool?
    /// The earliest `WaitingSequence.since` whose first job is not scheduled. This and the later members are for the
    /// leader's metrics, and not encoded.
    package var oldestSequenceAt: WallTime?
    /// Sequences whose first job is dead; at most 1,000 are counted.
    package var blockedSequences = 0
    package var stalledKey: StalledKey?

    package init(name: String, retention: JobRetention, counts: [Int]) {
        self.name = name
        self.retention = retention
        self.counts = counts
    }

    package func count(of state: JobState) -> Int { counts[Int(state.rawValue)] }
}
