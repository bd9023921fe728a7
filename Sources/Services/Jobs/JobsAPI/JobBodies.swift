import JobEngine
import Reactor
import Web

// The bodies of the job routes.

/// One job of an enqueue, with the queue that it is for.
struct JobBody: Sendable {
    static let queueDefault = "default"

    var queue: String
    var job: NewJob

    static func jobs(blockByDefault: Bool) -> JSONShape<[JobBody]> {
        .array(of: .object { read(&$0, blocksByDefault: blockByDefault) }, countMax: JobLimits.jobsPerEntryMax)
    }

    /// The role of a job in a request, which decides the fields it may have.
    enum Place {
        case enqueued, followUp, scheduled, child

        /// Tribe adds `parent:ID`, or `schedule:ID` and `tick:TIME`.
        var tagsMax: Int { JobLimits.tagsMax - (self == .enqueued ? 0 : self == .scheduled ? 2 : 1) }
    }

    /// - Parameter blocksByDefault: the default for `onDead` in a sequence.
    static func read(_ fields: inout JSONFields, blocksByDefault: Bool) -> JobBody? {
        let queue = fields.optional("queue", .queueName)
        let job = readJob(&fields, as: .enqueued, blocksByDefault: blocksByDefault)
        return job.map { JobBody(queue: queue ?? queueDefault, job: $0) }
    }

    private static func readTimeout(_ fields: inout JSONFields, into job: inout NewJob) {
        let isEchoed = fields.optional("defaultTimeout", .boolean) == true
        guard let timeout = fields.optional("timeout", .duration(in: JobRanges.lease)) else { return }
        job.timeout = timeout
        job.hasOwnTimeout = !isEchoed || timeout != NewJob.timeoutDefault
    }

    static func readJob(_ fields: inout JSONFields, as place: Place, blocksByDefault: Bool = true) -> NewJob? {
        let type = fields.required("type", .jobName)
        let payload = fields.optional("payload", .source)
        var job = NewJob(type: type ?? "", payload: payload ?? Array("null".utf8))
        let start = readStart(&fields)
        job.start = start ?? .now
        job.expiresIn = fields.optional("expiresIn", .duration(in: JobRanges.window))
        job.priority = fields.optional("priority", .integer(in: 0...JobLimits.priorityMax)) ?? job.priority
        job.attemptsMax = fields.optional("maxAttempts", .integer(in: 1...JobRanges.attemptsMax)) ?? job.attemptsMax
        job.backoff = fields.optional("backoff", backoff) ?? job.backoff
        readTimeout(&fields, into: &job)
        job.unique = fields.optional("unique", unique)
        job.tags = fields.optional("tags", .array(of: .jobName, countMax: place.tagsMax)) ?? []
        job.plan = JobPlan.read(&fields, mayFollow: place != .followUp)

        if place == .child, job.unique != nil {
            fields.addError("unique", "a child is added once anyway: leave it out")
        }
        if let debounce = fields.optional("debounce", debounce) {
            if place != .enqueued {
                fields.addError("debounce", "a child, a follow-up or the job of a schedule cannot be debounced")
            } else if start != nil || job.unique != nil {
                fields.addError("debounce", "give it without unique, delay and runAt")
            }
            job.start = .after(debounce.delay)
            job.unique = debounce.key
        }
        if let key = fields.optional("replace", .jobName) {
            if place != .enqueued {
                fields.addError("replace", "a child, a follow-up or the job of a schedule cannot replace a job")
            } else if job.unique != nil {
                fields.addError("replace", "give it without unique and debounce")
            }
            job.unique = UniqueKey(key: key, until: .replaced)
        }
        if let (key, blocks) = readSequence(&fields, of: job, as: place) {
            job.sequence = JobSequence(key: key, blocksOnDeath: blocks ?? blocksByDefault)
        }
        readDeadline(&fields, into: &job, as: place)
        if job.isDebounced, let key = job.unique?.key { job.limitByDefault(.serial(type: job.type, key: key)) }
        if place == .followUp || place == .scheduled, fields.optional("queue", .source) != nil {
            fields.addError("queue", "this job joins the queue of its parent or its schedule: leave it out")
        }
        if place == .scheduled, case .at = job.start {
            fields.addError("runAt", "cron says when it runs: leave it out")
        }
        return type == nil ? nil : job
    }

    private static func readSequence(_ fields: inout JSONFields, of job: NewJob, as place: Place) -> JobSequence.Given?
    {
        guard let sequence = fields.optional("sequence", JobSequence.shape) else { return nil }
        if place != .enqueued {
            fields.addError("sequence", "a child, a follow-up or the job of a schedule cannot have a sequence")
        } else if job.isDebounced {
            fields.addError("sequence", "give it without debounce and replace")
        }
        return sequence
    }

    /// Turns `startBy` into `expiresIn`, which every release can store. A job that is too late already is stored as
    /// expired: it still has to replace an older job, and to answer a repeat of its request.
    private static func readDeadline(_ fields: inout JSONFields, into job: inout NewJob, as place: Place) {
        guard let deadline = fields.optional("startBy", .time) else { return }
        let now = WallClock.now
        let due =
            switch job.start {
            case .now: now
            case .after(let delay): now + delay
            case .at(let time): max(time, now)
            }

        if place != .enqueued {
            fields.addError("startBy", "a child, a follow-up or the job of a schedule takes expiresIn instead")
        } else if job.expiresIn != nil {
            fields.addError("startBy", "give expiresIn or startBy, not both")
        } else if deadline > due + JobLimits.waitMax {
            let days = JobLimits.waitMax.milliseconds / 86_400_000
            fields.addError("startBy", "expected a time within \(days) days after the job is due")
        }
        job.expiresIn = deadline.since(due)
    }

    /// Returns nil if there is neither a valid `delay` nor a valid `runAt`.
    static func readStart(_ fields: inout JSONFields) -> NewJob.Start? {
        let delay = fields.optional("delay", .duration(in: JobRanges.delay))
        let time = fields.optional("runAt", .time)
        if delay != nil, time != nil {
            fields.addError("runAt", "give delay or runAt, not both")
        } else if let time, time > WallClock.now + JobLimits.waitMax {
            fields.addError(
                "runAt", "expected a time within \(JobLimits.waitMax.milliseconds / 86_400_000) days from now")
        }
        if let time { return .at(time) }
        return delay.map { $0 > .zero ? .after($0) : .now }
    }

    private static let backoff = JSONShape<Backoff>.object { fields in
        var backoff = Backoff()
        backoff.kind = fields.optional("kind", .word as JSONShape<BackoffWord>)?.kind ?? backoff.kind
        let base = fields.optional("base", .duration(in: JobRanges.backoff))
        let max = fields.optional("max", .duration(in: JobRanges.backoff))
        backoff.base = base ?? min(backoff.base, max ?? backoff.base)
        backoff.max = max ?? Swift.max(backoff.max, backoff.base)
        if backoff.max < backoff.base { fields.addError("max", "expected at least base") }
        if let jitter = fields.optional("jitter", .number(in: 0...1)) {
            backoff.jitter = UInt16((jitter * 1_000).rounded())
        }
        return backoff
    }

    private enum BackoffWord: String, CaseIterable {
        case fixed, linear, exponential

        var kind: Backoff.Kind {
            switch self {
            case .fixed: .fixed
            case .linear: .linear
            case .exponential: .exponential
            }
        }
    }

    /// Without `max`, steady changes put a job off by at most so many times its delay.
    private static let debounceFactor: UInt64 = 10

    private static let debounce = JSONShape<(key: UniqueKey, delay: Interval)>.object { fields in
        let key = fields.required("key", .jobName)
        let delay = fields.required("for", .duration(in: JobRanges.window))
        let max = fields.optional("max", .duration(in: JobRanges.delay))
        guard let key, let delay else { return nil }
        if let max, max < delay { fields.addError("max", "expected at least as long as \"for\"") }
        return (UniqueKey(key: key, until: .debounced(max: max ?? debounceFactor * delay)), delay)
    }

    private enum UniqueWord: String, CaseIterable {
        case started, finished, window
    }

    private static let unique = JSONShape<UniqueKey>.object { fields in
        let key = fields.required("key", .jobName)
        let until = fields.optional("until", .word as JSONShape<UniqueWord>) ?? .finished
        let window = fields.optional("window", .duration(in: JobRanges.window))
        guard let key else { return nil }
        switch until {
        case .started, .finished:
            if window != nil { fields.addError("window", "only with \"until\": \"window\"") }
            return UniqueKey(key: key, until: until == .started ? .started : .finished)
        case .window:
            if window == nil { _ = fields.required("window", .duration(in: JobRanges.window)) }
            return window.map { UniqueKey(key: key, until: .window($0)) }
        }
    }
}

extension NewJob {
    /// Gives the job this limit, unless its caller has given one.
    mutating func limitByDefault(_ limit: KeyLimit) {
        var plan = plan ?? JobPlan()
        plan.limit = plan.limit ?? limit
        self.plan = plan
    }
}

/// The body of a worker's lease request.
struct LeaseBody: Sendable {
    var request: LeaseRequest
    /// How long to wait for a job.
    var wait: Interval

    /// `queue` is the queue named in the path. If it is nil, the body must list `queues`.
    static func read(_ fields: inout JSONFields, queue: String?) -> LeaseBody? {
        var queues = queue.map { [$0] }
        if queue == nil {
            queues = fields.required("queues", .array(of: .queueName, countMax: JobLimits.queuesPerLeaseMax))
            if queues?.isEmpty ?? false { fields.addError("queues", "expected at least one queue") }
        }
        var request = LeaseRequest(queues: queues ?? [])
        request.worker = fields.optional("worker", .jobName) ?? ""
        request.max = fields.optional("max", .integer(in: 1...JobLimits.jobsPerEntryMax)) ?? 1
        request.time = fields.optional("lease", .duration(in: JobRanges.lease))
        request.types = fields.optional("types", .array(of: .jobName, countMax: JobLimits.typesPerLeaseMax)) ?? []
        let wait = fields.optional("wait", .duration(in: JobRanges.wait)) ?? .zero
        return queues.map { _ in LeaseBody(request: request, wait: wait) }
    }
}

/// The values that the job plane accepts.
enum JobRanges {
    static let attemptsMax: UInt32 = 1_000
    static let delay = .zero...JobLimits.waitMax
    static let backoff: ClosedRange<Interval> = .milliseconds(1) ... .days(30)
    static let lease: ClosedRange<Interval> = .milliseconds(100) ... .days(1)
    static let window: ClosedRange<Interval> = .milliseconds(1) ... .days(365)
    static let keyKept: ClosedRange<Interval> = .seconds(1) ... .days(7)
    static let ratePeriod: ClosedRange<Interval> = .milliseconds(1) ... .days(30)
    static let wait: ClosedRange<Interval> = .zero ... .minutes(1)
    static let retentionAge = .zero...JobLimits.waitMax
}

extension JSONShape where Output == String {
    /// A job type, a key, a tag or a worker's name.
    static let jobName = text("text of 1 to \(JobLimits.nameBytesMax) bytes without control characters") { text in
        JobName.isValid(text) ? text : nil
    }

    /// A queue's name, which must also be usable as a path segment.
    static let queueName = text("a queue's name: \(JobName.phrase)") { text in JobName.isQueue(text) ? text : nil }
}

enum JobName {
    static let phrase = "1 to \(JobLimits.nameBytesMax) bytes without control characters, and not . or .."

    static func isValid(_ text: String) -> Bool {
        (1...JobLimits.nameBytesMax).contains(text.utf8.count)
            && !text.unicodeScalars.contains { $0.value < 0x20 || (0x7F...0x9F).contains($0.value) }
    }

    static func isQueue(_ text: String) -> Bool { isValid(text) && text != "." && text != ".." }
}
