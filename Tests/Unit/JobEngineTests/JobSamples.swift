import Cluster
import Reactor
import TestSupport

@testable import JobEngine

/// One of each kind of entry, answer and query, with all of its fields.
enum JobSamples {
    private static let id = JobID(rawValue: 0x0199_0000_0000_0103)
    private static let other = JobID(rawValue: 0x0199_0000_0000_0203)
    private static let time: WallTime = 1_766_000_000_000
    private static let error = JobError(kind: "TypeError", message: "null is not an object", detail: "at line 1\n")

    private static var job: NewJob {
        var job = NewJob(type: "send_email", payload: Array(#"{"to": "Zoë"}"#.utf8))
        job.start = .after(5_000)
        job.priority = 9
        job.attemptsMax = 3
        job.backoff.kind = .linear
        job.timeout = 90_000
        job.unique = UniqueKey(key: "zoë", until: .window(60_000))
        job.tags = ["mail", "eu"]
        return job
    }

    private static var jobs: [NewJob] {
        var started = NewJob(type: "t", payload: [])
        started.start = .at(time)
        started.unique = UniqueKey(key: "a", until: .started)
        var finished = NewJob(type: "t", payload: Array("null".utf8))
        finished.unique = UniqueKey(key: "b", until: .finished)
        return [job, started, finished]
    }

    private static var lease: LeaseRequest {
        var lease = LeaseRequest(queues: ["mail", "default"])
        (lease.types, lease.max, lease.time, lease.worker) = (["send_email"], 10, 30_000, "web-1")
        return lease
    }

    private static var change: QueueChange {
        var change = QueueChange()
        change.isPaused = true
        change.retention = JobRetention(count: 5, age: 6, bytes: 7)
        return change
    }

    private static let settlements = [
        Settlement(id: id, token: JobToken(rawValue: 7), outcome: .complete(result: Array("{}".utf8))),
        Settlement(id: id, token: JobToken(rawValue: 8), outcome: .fail(error, retryIn: 1_000, isFinal: false)),
        Settlement(id: id, token: JobToken(rawValue: 9), outcome: .extend(lease: 60_000, progress: Array("0.5".utf8))),
        Settlement(id: other, token: JobToken(rawValue: 10), outcome: .release(after: nil)),
    ]

    private static let limit = JobLimit(concurrency: 3, rate: JobRate(count: 2, per: 1_000))
    private static let target = PushTarget(
        url: "https://a.example/b", origin: "https://a.example", headers: [.init("A", "b")])
    private static let name = ScheduleName(queue: "mail", id: "nightly")

    private static var planned: NewJob {
        var (planned, plan, message) = (job, JobPlan(), PushMessage(.base64, method: "PUT", target))
        (message.retryDelay, message.isRedacted) = ("1000", true)
        (plan.limit, plan.message, plan.followUps) = (KeyLimit(key: "k", limit), message, [FollowUp(on: .dead, job)])
        planned.plan = plan
        return planned
    }

    private static var rules: QueueRules {
        var rules = QueueRules()
        (rules.limit, rules.isOrdered, rules.target, rules.takesMessages, rules.breaker) = (
            limit, true, target, true, "b"
        )
        return rules
    }

    private static var schedule: Schedule { Schedule(cron: "0 3 * * *", zone: "Europe/Brussels", job: planned) }

    private static var upgradedCommands: [(String, JobCommand)] {
        var request = EnqueueRequest(queue: "mail", jobs: [job, planned])
        request.rules = rules
        return [
            ("entry-enqueue-plans", .enqueue(request)),
            ("entry-rules", .setRules(queue: "mail", RulesChange(rules, RulesChange.Member.allCases))),
            ("entry-schedule", .schedule(ScheduleRequest(name, .put(schedule, isPaused: true, rules: rules)))),
            ("entry-fire", .fire([Firing(number: 1, revision: 2, last: 3, through: 4, tick: 5)])),
            ("entry-remove-dead", .removeDead([id, other])), ("entry-resume", .resume),
            ("entry-many", .many(["a", "b"].map { EnqueueRequest(queue: $0, jobs: [.make()]) })),
            ("entry-step-save", .step(StepRequest(id: id, name: "charge", .save(JobToken(rawValue: 7), result: [49])))),
            (
                "entry-step-wait",
                .step(StepRequest(id: id, name: "review", .wait(JobToken(rawValue: 7), until: .at(9))))
            ),
            (
                "entry-wait-for-any",
                .step(StepRequest(id: id, name: "w", .wait(JobToken(rawValue: 7), until: .at(9)), events: ["a", "b"]))
            ),
            (
                "entry-spawn",
                .step(
                    StepRequest(
                        id: id, name: "pay",
                        .spawn(JobToken(rawValue: 7), jobs: [.make(), .keyed("k", limit)], queue: "mail")))
            ),
            (
                "entry-join",
                .step(
                    StepRequest(
                        id: id, name: "paid", .wait(JobToken(rawValue: 7), until: .at(9)), events: JobStep.joinEvents))
            ),
            ("entry-debounce", .enqueue(EnqueueRequest(queue: "mail", jobs: [.debounced("1")]))),
            ("entry-replace", .enqueue(EnqueueRequest(queue: "mail", jobs: [reminder]))),
            ("entry-delete-queue", .deleteQueue("mial")),
            ("entry-step-notify", .step(StepRequest(id: id, name: "review", .notify(result: nil)))),
            ("entry-group-claim", .durable(DurableLogCall(database: 8, .claim))),
            ("entry-group-append", .durable(DurableLogCall(database: 15, .append(.sample)))),
        ]
    }

    private static var upgradedAnswers: [(String, JobAnswer)] {
        var (details, queue) = (JobDetails(summary: summary, payload: []), figures)
        (details.plan, queue.setup) = (planned.plan, QueueSetup(rules: rules, createdAt: time, updatedAt: time + 1))
        let timing = ScheduleTiming(
            number: 1, revision: 2, last: 3, cron: "@daily", zone: "UTC", skipsMissed: true, isPaused: false, size: 4)
        let scheduled = ScheduleDetails(name: name, schedule: schedule, isPaused: true, createdAt: time, lastTick: time)
        var counted = scheduled
        (counted.storedAt, counted.joinedTicks) = (time + 1, 3)
        var parent = details
        parent.children = ChildCounts()
        parent.children?.dead = 3
        var expiring = parent
        expiring.startBy = time
        return [
            ("answer-parent", .job(parent)), ("answer-expiring-job", .job(expiring)),
            ("answer-leftovers", .leftovers(QueueLeftovers(schedules: 2, keysUntil: time))),
            ("answer-job-plan", .job(details)), ("answer-queues-rules", .queues([figures, queue])),
            ("answer-schedules", .schedules([scheduled])), ("answer-timings", .timings([timing])),
            ("answer-schedules-counts", .schedules([counted])),
            ("answer-key", .key(KeyFigures(limit: limit, running: 1, waiting: 2, recent: 3))),
        ]
    }

    /// The kinds and fields that wait for gate 14.
    static var gatedCommands: [(String, JobCommand)] {
        var (timed, skipping) = (reminder, lease)
        (timed.hasOwnTimeout, skipping.skipsPoisonSuspects) = (true, true)
        let outcomes: [Settlement.Outcome] = [.postpone(error, atLeast: 5_000), .giveBack]
        return [
            ("entry-own-timeout", .enqueue(EnqueueRequest(queue: "mail", jobs: [timed]))),
            ("entry-lease-skipping", .lease(skipping)),
            ("entry-postpone", .settle(outcomes.map { Settlement(id: id, token: JobToken(rawValue: 7), outcome: $0) })),
            ("entry-retry-sparing", .retry(id, if: SeenState(.dead, at: time), spares: true)),
            ("entry-redrive-sparing", .redrive(queue: "mail", type: nil, max: 500, spares: true)),
            ("entry-sequence", .enqueue(EnqueueRequest(queue: "mail", jobs: [.sequenced("order:7", blocks: true)]))),
            ("entry-retry-from", .retry(id, if: SeenState(.dead, at: time), spares: true, from: "charge")),
        ]
    }

    private static var gatedAnswers: [(String, JobAnswer)] {
        var leased = LeasedJob(
            id: id, queue: "mail", type: "t", payload: [], attempt: 1, attemptsMax: 20, token: JobToken(rawValue: 77),
            expiresAt: time, enqueuedAt: time, priority: 5, tags: [])
        leased.terms = LeasedJob.Terms(isPoisonSuspect: true, limitKey: "shop:7", timeout: 90_000)
        var replaced = summary
        (replaced.state, replaced.cause) = (.cancelled, .replaced)
        var behind = summary
        behind.sequencePosition = SequencePosition(JobSequence(key: "order:7"), place: 2, behind: id)
        var parked = summary
        parked.waitsFor = WaitCause(.step, "paid")
        var edited = JobDetails(summary: summary, payload: [49])
        (edited.edits, edited.startBy) = (EditHistory(count: 2, lastAt: time), time)
        let waiting = WaitingSequence(first: FoundJob(behind, lastError: nil), waiting: 3, since: time)
        return [
            ("answer-leased-terms", .leased([leased])), ("answer-cause", .jobs([replaced], next: nil)),
            ("answer-redriven", .redriven(count: 3, superseded: 2, hasMore: true)),
            ("answer-superseded", .refused(.superseded)), ("answer-behind", .jobs([behind], next: nil)),
            ("answer-sequences", .sequences(SequenceOverview(waiting: 3, oldest: [waiting]))),
            ("answer-fence", .fence(id)), ("answer-waits-for", .jobs([parked], next: nil)),
            ("answer-edited", .edited(count: 2, undo: .result([49], step: "fee"))),
            ("answer-edited-job", .job(edited)),
        ]
    }

    /// Those that wait for gate 15.
    static var finishedCommands: [(String, JobCommand)] {
        var gated = schedule
        gated.isGatedBesideLimit = true
        let release = Settlement(id: id, token: JobToken(rawValue: 7), outcome: .release(after: 500, reason: "open"))
        return [
            ("entry-fence", .fence(key: "mail\nbooking:7\n\nkey", closes: true)),
            ("entry-release-reason", .settle([release])),
            ("entry-edit-payload", .edit(JobEdit(id: id, .payload([49]), if: 2))),
            ("entry-edit-result", .edit(JobEdit(id: id, .result([49], step: "fee")))),
            ("entry-edit-forget", .edit(JobEdit(id: id, .forget(step: "fee")))),
            ("entry-cancel-forced", .cancel(id, isForced: true)),
            ("entry-many-plans", .many([job, planned].map { EnqueueRequest(queue: "mail", jobs: [$0]) })),
            ("entry-schedule-gated", .schedule(ScheduleRequest(name, .put(gated, isPaused: nil, rules: nil)))),
        ]
    }

    /// These need the tables of version 13.
    static var keyCommands: [(String, JobCommand)] {
        var change = KeyChange(queue: "mail", key: "llm:globex", author: "ada", [.rate, .pause])
        change.limit = limit
        change.isPaused = true
        var costly = planned
        costly.plan?.limit?.cost = 2
        let refund = Settlement.Outcome.release(after: 500, reason: "breaker", refunds: true)
        var logged = Settlement(id: id, token: JobToken(rawValue: 7), outcome: .complete(result: nil))
        logged.log = lines
        var step = StepRequest(id: id, name: "ask", .save(JobToken(rawValue: 7), result: nil))
        step.log = lines
        return [
            ("entry-settle-log", .settle([logged])), ("entry-step-log", .step(step)),
            ("entry-set-key", .setKey(change)), ("entry-cost", .enqueue(EnqueueRequest(queue: "mail", jobs: [costly]))),
            ("entry-refund", .settle([Settlement(id: id, token: JobToken(rawValue: 7), outcome: refund)])),
        ]
    }

    private static var lines: LineBatch {
        var line = LogLine("asked the model", at: time)
        line.level = .warning
        line.fields = Array(#"{"tokens":1200}"#.utf8)
        line.step = "ask"
        var batch = LineBatch(first: 3)
        batch.append(line)
        return batch
    }

    private static var keyAnswers: [(String, JobAnswer)] {
        var key = KeyDetails(name: "llm:globex")
        key.own = limit
        key.override = KeyOverride()
        key.held = 3
        key.heldSince = time
        key.hold = .rate(until: time)
        var page = KeyPage()
        page.keys = [key]
        page.next = key.name

        var queue = figures
        queue.hasUnpausedHeld = false
        var listed = summary
        listed.keyRank = 9
        var leased = LeasedJob(
            id: id, queue: "mail", type: "send", payload: [], attempt: 1, attemptsMax: 3, token: JobToken(rawValue: 7),
            expiresAt: time, enqueuedAt: time, priority: 5, tags: [])
        leased.terms.hasOffers = true
        let entry = LinePage.Entry(number: 3, attempt: 2, startedAt: time, line: lines.lines[0])
        return [
            ("answer-log", .log(LinePage(state: .leased, entries: [entry], next: 4, dropped: 3))),
            ("answer-keys", .keys(page)), ("answer-queues-held", .queues([queue])),
            ("answer-jobs-of-key", .jobs([listed], next: nil)), ("answer-leased-refund", .leased([leased])),
        ]
    }

    static var keyQueries: [(String, JobQuery)] {
        var filter = JobFilter()
        filter.queue = "mail"
        filter.key = "llm:globex"
        let named = KeyQuery(queue: "mail", .named(after: "a", text: "glob", onlyOverridden: true))
        var ended = JobFilter()
        ended.endedAfter = time
        return [
            ("query-keys", .keys(named)), ("query-list-key", .list(filter, after: nil, limit: 10)),
            ("query-log", .log(id, from: 3)), ("query-list-ended", .list(ended, after: nil, limit: 10)),
        ]
    }

    private static let allCommands = commands + upgradedCommands + gatedCommands + finishedCommands + keyCommands

    static let entries: [(String, JobEntry)] = allCommands.map {
        ($0, JobEntry($1, id: WriteID(high: 1 << 63, low: 42), time: time))
    }

    private static let commands: [(String, JobCommand)] = [
        (
            "entry-enqueue",
            .enqueue(
                EnqueueRequest(
                    queue: "mail", jobs: jobs, idempotency: IdempotencyKey(key: "k", body: .max, keptFor: 600_000)))
        ),
        ("entry-lease", .lease(lease)),
        ("entry-settle", .settle(settlements)),
        ("entry-cancel", .cancel(id)),
        ("entry-retry", .retry(id)),
        ("entry-retry-if", .retry(id, if: SeenState(.scheduled, at: 1_798_761_600_000))),
        ("entry-configure", .configure(queue: "mail", change)),
        ("entry-purge", .purge(queue: "mail", states: [.ready, .scheduled])),
        ("entry-redrive", .redrive(queue: "mail", type: "send_email", max: 500)),
    ]

    private static let summary = JobSummary(
        id: id, queue: "mail", type: "send_email", state: .retrying, priority: 5, attempt: 2, attemptsMax: 20,
        enqueuedAt: time, stateAt: time + 1, tags: ["eu"])

    private static var figures: QueueFigures {
        var figures = QueueFigures(name: "mail", retention: JobRetention(), counts: [1, 2, 3, 4, 5, 6, 7, 8])
        (figures.isPaused, figures.oldestReadyAt, figures.deadRecently) = (true, time, 3)
        (figures.enqueued, figures.completed, figures.failed) = (36, 6, 70)
        return figures
    }

    static let answers = olderAnswers + keyAnswers

    private static let olderAnswers: [(String, JobAnswer)] =
        [
            ("answer-enqueued", .enqueued([Enqueued(id: id), Enqueued(id: other, isDuplicate: true)])),
            (
                "answer-leased",
                .leased([
                    LeasedJob(
                        id: id, queue: "mail", type: "send_email", payload: Array("[1]".utf8), attempt: 1,
                        attemptsMax: 20,
                        token: JobToken(rawValue: 77), expiresAt: time + 60_000, enqueuedAt: time, priority: 5,
                        tags: ["eu"])
                ])
            ),
            (
                "answer-settled",
                .settled([
                    .done(.completed, expiresAt: nil), .done(.leased, expiresAt: time), .leaseLost, .cancelled,
                    .notFound,
                ])
            ),
            (
                "answer-job",
                .job(
                    JobDetails(
                        summary: summary, payload: Array("{}".utf8), progress: Array("1".utf8), result: Array("2".utf8),
                        attempts: [
                            JobAttempt(
                                number: 1, worker: "web-1", startedAt: time, endedAt: time + 5, ending: .failed,
                                error: error),
                            JobAttempt(number: 2, worker: "web-2", startedAt: time + 9),
                        ]))
            ),
            ("answer-found", .found([FoundJob(summary, lastError: JobError(kind: "E", message: "m"))], next: nil)),
            ("answer-run-times", .runTimes([RunTimes(type: "send_email", times: [3, 1, 2])])),
            ("answer-steps", .steps([JobStep(name: "review", state: .notified, at: 1, until: 2, result: [53])])),
            ("answer-events", .steps([JobStep(name: "w", state: .notified, at: 1, events: ["a", "b"], event: "b")])),
            ("answer-too-many-steps", .refused(.tooManySteps)),
            ("answer-many", .many([.enqueued([Enqueued(id: id)]), .refused(.keyReused)])),
            (
                "answer-group",
                .durable(DurableLogAnswer(DurableLogState(), chunks: [DurableChunk(number: 1, epoch: 2, bytes: [3])]))
            ),
            ("answer-jobs", .jobs([summary], next: JobPosition(rank: 5 << 48, id: id))),
            ("answer-queues", .queues([figures])),
            ("answer-changed", .changed(count: 1_000, hasMore: true)),
            ("answer-refused", .refused(.storageFull)),
        ] + upgradedAnswers + gatedAnswers

    private static var filter: JobFilter {
        var filter = JobFilter()
        (filter.queue, filter.state, filter.type, filter.tag) = ("mail", .ready, "send_email", "eu")
        (filter.from, filter.to) = (time, time + 1)
        return filter
    }

    private static var sequenceFilter: JobFilter {
        var filter = filter
        filter.sequence = "order:7"
        return filter
    }

    static let queries = olderQueries + keyQueries

    private static let olderQueries: [(String, JobQuery)] = [
        ("query-job", .job(id)),
        ("query-list", .list(filter, after: JobPosition(rank: 1, id: id), limit: 100)),
        ("query-queues", .queues),
        ("query-queue", .queue("mail")),
        ("query-schedules", .schedules(ScheduleFilter(queue: "mail", id: "nightly"))),
        ("query-timings", .timings(after: 7)),
        ("query-search", .search(JobSearch(filter, text: "ann", after: JobPosition(rank: 1, id: id), limit: 100))),
        ("query-steps", .steps(id)),
        ("query-run-times", .runTimes(queue: "mail")),
        ("query-group-check", .durable(DurableLogCall(database: 8, .check(epoch: 1, last: 2...2)))),
        ("query-group-check-range", .durable(DurableLogCall(database: 8, .check(epoch: 1, last: 2...3)))),
        ("query-group-page", .durable(DurableLogCall(database: 8, .page(epoch: 1, lane: .tail, from: 2)))),
        ("query-key", .key("k", queue: "mail")),
        ("query-suspect", .suspect(worker: "web-1")),
        ("query-ending", .ending(id)),
        ("query-sequences", .sequences(queue: "mail")),
        ("query-list-sequence", .list(sequenceFilter, after: nil, limit: 100)),
    ]

    /// By the names of their files.
    static let all: [(name: String, bytes: [UInt8])] =
        entries.map { ($0, $1.bytes) } + answers.map { ($0, $1.bytes) }
        + queries.map { ($0, $1.bytes) }

    /// Reads `bytes` as the value that the sample `name` is, and writes that again.
    static func read(_ name: String, _ bytes: Span<UInt8>) throws(WireError) -> [UInt8] {
        if name.hasPrefix("entry") { return try JobEntry(reading: bytes).bytes }
        if name.hasPrefix("answer") { return try JobAnswer(reading: bytes).bytes }
        return try JobQuery(reading: bytes).bytes
    }
}

extension DurableAppend {
    fileprivate static var sample: DurableAppend {
        var append = DurableAppend(epoch: 1, number: 3)
        (append.base, append.tail, append.seals, append.size) = ([4], [5, 6], 2, DurableSize(keys: 7, bytes: 8))
        return append
    }
}

extension JobSamples {
    fileprivate static var reminder: NewJob {
        .make("remind", "7") {
            $0.start = .after(5_000)
            $0.expiresIn = 600
            $0.unique = UniqueKey(key: "booking:7", until: .replaced)
        }
    }
}
