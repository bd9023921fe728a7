import Cluster
package import Reactor

/// A job as its table holds it: all but the payload.
struct JobRow: Sendable {
    let id: JobID
    let queue: QueueID
    let type: String
    var state: JobState
    /// The sort key among jobs in the same state. For ready jobs, see `JobRank`. For others, it is the time at which
    /// they are due, lose their lease, or ended.
    var rank: UInt64
    /// The number of the current or last attempt, starting at 1. It is 0 before the first.
    var attempt: UInt32 = 0
    /// The number of leases in a row that have expired without an answer.
    var lostCount: UInt8 = 0
    /// The token of the last lease. It stays valid until another is issued (job rule: late settlement).
    var token = JobToken(rawValue: 0)
    /// How the last lease ended. With a token of 0 it means nothing.
    var ending = JobAttempt.Ending.running
    /// The original length of the lease.
    var leaseTime = Interval.zero
    var startedAt = WallTime.zero
    var worker = ""
    /// Bytes of payload, result and steps.
    var size: Int
    var extras: Extras = []
    var head: JobHead

    /// Rows of other tables that go with the job, and the flags of versions 11 to 13.
    struct Extras: OptionSet, Sendable {
        let rawValue: UInt32

        static let notes = Extras(rawValue: 1)
        static let attempts = Extras(rawValue: 2)
        /// The job has taken its unique key, and not let go of it. A newer job may have taken a debounce key since.
        static let key = Extras(rawValue: 4)
        static let plan = Extras(rawValue: 8)
        /// Its plan has a limit, so it is in the table `keyed`.
        static let limit = Extras(rawValue: 16)
        static let steps = Extras(rawValue: 32)
        /// It has a row in `children`.
        static let child = Extras(rawValue: 64)
        /// It has a row in `families`.
        static let parent = Extras(rawValue: 128)
        /// It was enqueued under version 11 or later, so none of its runs has acted on a late notification.
        static let strict = Extras(rawValue: 256)
        /// See `NewJob.hasOwnTimeout`.
        static let ownTimeout = Extras(rawValue: 512)
        /// See `CancelCause`.
        static let expired = Extras(rawValue: 1_024)
        static let replaced = Extras(rawValue: 2_048)
        /// It has a row in `sequences`.
        static let sequence = Extras(rawValue: 4_096)
        /// Its sequence has not let it in yet. It is `held`, and not in `keyed`, even if its plan has a limit.
        static let behind = Extras(rawValue: 8_192)
        /// It is behind, and may not start before the time in its rank.
        static let delayed = Extras(rawValue: 16_384)
        /// It has ended, and its sequence has gone on without it.
        static let overtaken = Extras(rawValue: 32_768)
        /// It runs only in its turn in an implicit sequence, whether or not it has a row in `sequences` now.
        static let gated = Extras(rawValue: 65_536)
        /// Its stored payload ends with a `CallbackSource`.
        static let source = Extras(rawValue: 131_072)
        /// It has a row in `edits`.
        static let edited = Extras(rawValue: 262_144)
        /// It has rows in `logs`.
        static let logged = Extras(rawValue: 524_288)

        var isInFamily: Bool { !isDisjoint(with: [.child, .parent]) }
        /// Whether it can have a row in `spared`.
        var mayBeSpared: Bool { !isDisjoint(with: [.child, .parent, .sequence]) }
    }

    var enqueuedAt: WallTime { WallTime(milliseconds: id.milliseconds) }

    /// When it is due, loses its lease, became ready or ended.
    var stateAt: WallTime { state == .ready ? JobRank.time(of: rank) : WallTime(milliseconds: rank) }

    /// One more lost lease would kill it, so it may be what kills its workers.
    var isPoisonSuspect: Bool { lostCount >= JobLimits.lostLeasesMax - 1 }

    /// A restart clears the token, but keeps the attempts.
    var hasStarted: Bool { token.rawValue != 0 || extras.contains(.attempts) }

    var isOfSchedule: Bool { head.tags.contains { $0.hasPrefix(ScheduleName.tagPrefix) } }

    var position: JobPosition { JobPosition(rank: rank, id: id) }

    /// Its deadline, unless it has begun to save steps.
    var startBy: WallTime? { extras.contains(.steps) && token.rawValue != 0 ? nil : head.startBy }

    func isExpired(at time: WallTime) -> Bool { startBy.map { $0 <= time } ?? false }

    /// The rank that a held job gets once it is admitted, and 0 for all others.
    var heldRank: UInt64 { state == .held ? JobRank.ready(head.priority, at: stateAt) : 0 }

    func summary(queue name: String) -> JobSummary {
        var summary = JobSummary(
            id: id, queue: name, type: type, state: state, priority: head.priority, attempt: attempt,
            attemptsMax: head.attemptsMax, enqueuedAt: enqueuedAt, stateAt: stateAt, tags: head.tags)
        if state == .cancelled { summary.cause = cause }
        return summary
    }

    private var cause: CancelCause? {
        if extras.contains(.expired) { return .expired }
        if extras.contains(.replaced) { return .replaced }
        return extras.contains(.strict) ? .request : nil
    }
}

/// Ready jobs go by priority, then by the time at which they became ready (job rule: job order).
package enum JobRank {
    static let timeBits: UInt64 = 48
    /// The time and the rank of a job that keeps its place between two runs, ahead of all priorities
    /// (job rule: resumed jobs).
    static let front = WallTime.zero

    package static func ready(_ priority: UInt8, at time: WallTime) -> UInt64 {
        guard time != front else { return front.milliseconds }
        return UInt64(JobLimits.priorityMax - min(priority, JobLimits.priorityMax)) << timeBits | time.milliseconds
    }

    static func time(of rank: UInt64) -> WallTime { WallTime(milliseconds: rank & (1 << timeBits - 1)) }

    /// 0 for the highest priority, and for the front.
    static func level(of rank: UInt64) -> UInt64 { rank >> timeBits }

    /// The first rank of the next lower priority.
    static func next(after rank: UInt64) -> UInt64 { (rank >> timeBits + 1) << timeBits }
}

/// The fields of a job that its runs do not change, apart from its payload.
struct JobHead: Sendable {
    let priority: UInt8
    let attemptsMax: UInt32
    let timeout: Interval
    let backoff: Backoff
    let unique: UniqueKey?
    let tags: [String]
    /// No attempt starts from then on (job rule: expiry). It is written only if there is one, which needs version 10.
    var startBy: WallTime?
    @Boxed private(set) var sequence: JobSequence?

    /// Comes first, with the sequence. No priority has this value, so other heads keep their layout.
    private static let sequenceMark: UInt8 = 255

    init(_ job: NewJob, startBy: WallTime? = nil) {
        self.startBy = startBy
        priority = job.priority
        attemptsMax = job.attemptsMax
        timeout = job.timeout
        backoff = job.backoff
        unique = job.unique
        tags = job.tags
        if job.$sequence { sequence = job.sequence }
    }

    var bytes: [UInt8] {
        var writer = WireWriter(capacity: 64)
        if $sequence {
            writer.append(Self.sequenceMark)
            sequence?.write(to: &writer)
        }
        writer.append(priority)
        writer.append(attemptsMax)
        writer.append(timeout)
        backoff.write(to: &writer)
        writer.append(optional: unique) { $1.write(to: &$0) }
        writer.append(list: tags) { $0.append(text: $1) }
        if let startBy { writer.append(startBy) }
        return writer.bytes
    }

    init(reading bytes: Span<UInt8>) throws(WireError) {
        var reader = WireReader(bytes)
        let first: UInt8 = try reader.number()
        let sequence = first == Self.sequenceMark ? try JobSequence(reading: &reader) : nil
        _sequence = Boxed(wrappedValue: sequence)
        priority = sequence == nil ? first : try reader.number()
        attemptsMax = try reader.number()
        timeout = try reader.interval()
        backoff = try Backoff(reading: &reader)
        unique = try reader.optional { reader throws(WireError) in try UniqueKey(reading: &reader) }
        tags = try reader.list(max: JobLimits.tagsMax) { reader throws(WireError) in try reader.text() }
        if reader.remaining > 0 { startBy = try reader.time() }
        try reader.finish()
    }

    /// The wait before the next attempt, after `attempt` have failed. The jitter is a hash, so that all copies compute
    /// the same wait (job rule: determinism).
    func wait(after attempt: UInt32, of id: JobID) -> Interval {
        let limited = backoff.wait(after: attempt)
        var seed = WireWriter(capacity: 12)
        seed.append(id.rawValue)
        seed.append(attempt)
        let hash = XXH3.hash(seed.bytes.span, seed: 0)
        let spread = limited * UInt64(backoff.jitter) / 1_000
        return limited - spread + .milliseconds(hash % (2 * spread.milliseconds + 1))
    }
}
