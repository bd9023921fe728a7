import JobEngine
import Web

// The request and response schemas of the job routes.

extension OpenAPIComponent {
    static let newJob = OpenAPIComponent("NewJob") { newJobSchema }
    static let enqueued = OpenAPIComponent("Enqueued") { enqueuedSchema }
    static let enqueuedJobs = OpenAPIComponent("EnqueuedJobs") { enqueuedJobsSchema }
    static let leasedJobs = OpenAPIComponent("LeasedJobs") { leasedJobsSchema }
    static let settlement = OpenAPIComponent("Settlement") { settlementSchema }
    static let settled = OpenAPIComponent("Settled") { settledSchema }
    static let settledJobs = OpenAPIComponent("SettledJobs") { settledJobsSchema }
    static let jobSummary = OpenAPIComponent("JobSummary") { jobSummarySchema }
    static let job = OpenAPIComponent("Job") { jobSchema }

    static let newJobSchema = Schema.object(
        [
            .required("type", .string, "The kind of work; workers can filter by it."),
            .optional("payload", .any, "Input for the worker: any JSON, null by default."),
            .optional("queue", .string, "Defaults to `default`. A queue is created on first use."),
            .optional("delay", .component(.duration), "How long it waits before it may run."),
            .optional("runAt", .formatted("date-time"), "When it may run, in place of a delay."),
            .optional("priority", .integerWithin(0...9), "9 is first; 5 by default."),
            .optional("maxAttempts", .integerWithin(1...1_000), "Includes the first attempt; 20 by default."),
            .optional("backoff", .object(backoff), "How long it waits after a failed attempt."),
            .optional(
                "timeout", .component(.duration),
                "How long an attempt may take. By default a lease lasts 60s, and a worker may extend it for ever."),
            .optional("defaultTimeout", .boolean, "The timeout of 60s was not given, so it limits no worker."),
            .optional(
                "unique", .object(unique), "While a job holds the key, no other of its type with it is enqueued."),
            .optional("debounce", .object(debounce), "Runs the newest payload once the enqueues of a key pause."),
            .optional("replace", .string, "A key. The waiting job that has it gets this payload and these options."),
            .optional(
                "sequence", .oneOf([.string, .object(sequence)]),
                "A key. The job starts only once all earlier jobs of its queue with that key have ended."),
            .optional("expiresIn", .component(.duration), "No attempt starts later than this after the job is due."),
            .optional("startBy", .formatted("date-time"), "No attempt starts from then on, in place of expiresIn."),
            .optional("tags", .array(.string), "Up to 10 tags to search by."),
        ] + planMembers)

    private static let backoff: [Schema.Member] = [
        .optional(
            "kind", .words(["fixed", "linear", "exponential"]), "How the pauses grow; exponential by default."),
        .optional("base", .component(.duration), "The first pause; 15s by default."),
        .optional("max", .component(.duration), "The longest pause; 1h by default."),
        .optional("jitter", .number, "Random variation of each pause, 0 to 1; 0.2 by default."),
    ]

    private static let unique: [Schema.Member] = [
        .required("key", .string, "Unique within the queue and the type."),
        .optional(
            "until", .words(["started", "finished", "window"]),
            "When the key is free again: once a worker has the job, once it has ended, or after the window."),
        .optional("window", .component(.duration), "With window: how long the key is held."),
    ]

    private static let sequence: [Schema.Member] = [
        .required("key", .string, "Within the queue, for all types. Up to \(JobSequence.keyBytesMax) bytes."),
        .optional(
            "onDead", .words(["continue", "block"]),
            "If this job dies, the next one starts, or by default waits until it is retried, cancelled or deleted."),
    ]

    private static let debounce: [Schema.Member] = [
        .required("key", .string, "Within the queue and the type. A new job takes it from a started one."),
        .required("for", .component(.duration), "How long the job waits after each enqueue."),
        .optional("max", .component(.duration), "How long it waits in all; ten times as long by default."),
    ]

    private static let jobID = Schema.Member.required("id", .string, "The job; ids sort by the time of enqueueing.")

    private static let enqueuedMembers: [Schema.Member] = [
        .optional("copies", .integer, "Number of disks that hold the job; 0 with tribe dev."),
        .optional("duplicate", .boolean, "true: no job was added, this one holds the unique or debounce key."),
    ]

    static let enqueuedSchema = Schema.object([jobID] + enqueuedMembers)

    static let enqueuedJobsSchema = Schema.object([
        .required(
            "results",
            .array(
                .object(
                    [
                        .required("status", .integerWithin(200...599), "What a single enqueue would have answered."),
                        .optional("id", .string, "The job."),
                        refusal,
                    ] + enqueuedMembers)), "One for each job, in order.")
    ])

    private static let refusal = Schema.Member.optional("problem", .component(.problem), "Why it failed, if it did.")

    // MARK: Workers

    static let leaseToken = Schema.Member.required(
        "token", .string, "The token of the lease. A later lease of the job has a greater one, compared as text.")

    static let leasedJobsSchema = Schema.object([
        .required(
            "jobs",
            .array(
                .object([
                    jobID,
                    .required("queue", .string, "Its queue."),
                    .required("type", .string, "Its type."),
                    .required("payload", .any, "As it was enqueued, byte for byte."),
                    .required("attempt", .integer, "1 for the first."),
                    .required("maxAttempts", .integer, "Maximum number of attempts."),
                    leaseToken,
                    .required(
                        "expiresAt", .formatted("date-time"), "When another worker gets it, unless it is extended."),
                    .required("enqueuedAt", .formatted("date-time"), "When it was enqueued."),
                    .required("priority", .integerWithin(0...9), "9 is first."),
                    .required("tags", .array(.string), "Its tags."),
                    .optional("limitKey", .string, "The key of its limit, if its enqueue gave one."),
                    .optional(
                        "timeout", .component(.duration), "The time limit of an attempt, if its enqueue gave one."),
                    .optional(
                        "accepts", .array(.string), "Further members that its worker may send: log and refund."),
                    .optional("resultMax", .integer, "The bytes that a result may have. Default: 65,536."),
                    .trace,
                ])), "The jobs leased to the caller.")
    ])

    static let failureMembers: [Schema.Member] = [
        .optional("error", .object(error), "What went wrong. Each part is cut to 16 KiB."),
        .optional("retryIn", .component(.duration), "When to try again, in place of the job's backoff."),
        .optional("retryAfter", .component(.duration), "The least time to wait; a longer backoff still applies."),
        .optional("retry", .boolean, "false: this was the last attempt, whatever maxAttempts says."),
    ]

    private static let error: [Schema.Member] = [
        .optional("class", .string, "The kind of error."),
        .optional("message", .string, "The error message."),
        .optional("detail", .string, "A stack trace, or the end of a log."),
    ]

    static let extensionMembers: [Schema.Member] = [
        .optional("lease", .component(.duration), "Counted from now; defaults to the original duration."),
        .optional("progress", .any, "JSON that GET shows, up to 64 KiB."),
    ]

    static let settlementSchema = Schema.object(
        [
            jobID, leaseToken,
            .required("outcome", .words(["complete", "fail", "extend", "release"]), "What to do with the job."),
            .optional("result", .any, "With complete: JSON that is kept with the job, up to 1 MiB."),
            releaseReason, releaseRefund, log,
        ] + failureMembers + extensionMembers)

    static let releaseReason = Schema.Member.optional(
        "reason", .string, "With release: what the job waits for. Its history and its waitsFor show this text.")

    static let releaseRefund = Schema.Member.optional(
        "refund", .boolean,
        "With release, if the lease accepts it: the run has done nothing, so its start counts against no rate.")

    private static let settledMembers: [Schema.Member] = [
        .optional("state", stateWords, "The job's new state."),
        .optional("expiresAt", .formatted("date-time"), "When the lease ends, if it was extended."),
    ]

    static let settledSchema = Schema.object([jobID] + settledMembers)

    static let settledJobsSchema = Schema.object([
        .required(
            "results",
            .array(
                .object(
                    [
                        jobID,
                        .required("status", .integerWithin(200...599), "What the single route would have answered."),
                        refusal,
                    ]
                        + settledMembers)), "One for each settlement, in order.")
    ])

    // MARK: Jobs

    private static let stateWords = Schema.words(JobState.allCases.map(\.word))

    private static let summary: [Schema.Member] = [
        jobID,
        .required("queue", .string, "Its queue."),
        .required("type", .string, "Its type."),
        .required("state", stateWords, "The job's state."),
        .required("priority", .integerWithin(0...9), "9 is first."),
        .required("attempt", .integer, "How many attempts have begun."),
        .required("maxAttempts", .integer, "Maximum number of attempts."),
        .required("enqueuedAt", .formatted("date-time"), "When it was enqueued."),
        .optional("runAt", .formatted("date-time"), "When it may run, if it is delayed."),
        .optional("readyAt", .formatted("date-time"), "When it became ready, if it is waiting for a worker."),
        .optional("expiresAt", .formatted("date-time"), "When the lease ends, if it is leased."),
        .optional("finishedAt", .formatted("date-time"), "When it finished, if it has."),
        .optional("expired", .boolean, "true: it was cancelled because it could not start before its deadline."),
        .optional("replaced", .boolean, "true: it was cancelled because a newer job has taken over its work."),
        .optional("sequence", .object(sequence), "If it was enqueued with one."),
        .optional("behind", .string, "The job of its sequence, schedule, debounce or replace key that it waits for."),
        .optional("waitsFor", .object(waitsFor), "Why it is scheduled or held."),
        .required("tags", .array(.string), "Its tags."),
    ]

    private static let waitsFor: [Schema.Member] = [
        .required(
            "kind", .words(WaitCause.Kind.allCases.map { "\($0)" }),
            "Its delay, a step's wait, its children, a worker's release, its sequence, or the limit of its key."),
        .optional("name", .string, "The wait's name, the reason for the release, or the key."),
    ]

    private static let edits: [Schema.Member] = [
        .optional("edits", .integer, "With the payload: how often it was replaced, or a step was edited."),
        .optional("editedAt", .formatted("date-time"), "When that last happened."),
    ]

    static let jobSummarySchema = Schema.object(
        summary + edits + [
            .optional("payloadStart", .string, "With preview: 200 characters of the payload, until 4 MiB are read."),
            .optional("payload", .any, "In lists that ask for it."),
            .optional("result", .any, "In lists that ask for it, if the job has one."),
            .optional(
                "cancelledChildren", .integer, "After a cancellation: the descendants that it ended."),
            .optional(
                "lastError", .nullable(.object(Array(error.prefix(2)))),
                "In lists that ask for it: why a dead or retrying job last failed, shortened; null for other jobs."),
        ])

    static let jobSchema = Schema.object(
        summary + edits + [
            .required("payload", .any, "As it was enqueued or edited, byte for byte."),
            .trace,
            .optional("startBy", .formatted("date-time"), "With expiresIn: no attempt starts from then on."),
            .optional(
                "oneAtATime", .boolean, "true: it waits for other runs of its schedule, debounce or replace key."),
            .optional("progress", .any, "What the worker reported last."),
            .optional("result", .any, "The result that the worker reported."),
            .required("attempts", .array(.object(attempt)), "The last ten."),
            .optional("children", .object(children), "If it has spawned any."),
        ])

    private static let children: [Schema.Member] = ["unfinished", "completed", "dead", "cancelled"].map {
        .required($0, .integer, "The number of children that are \($0).")
    }

    private static let attempt: [Schema.Member] = [
        .required("number", .integer, "1 for the first."),
        .required(
            "outcome", .words(JobAttempt.Ending.allCases.map { "\($0)" }),
            "How it ended; lost: the lease ran out without an answer."),
        .optional("worker", .string, "The worker's name."),
        .required("startedAt", .formatted("date-time"), "When the worker got the job."),
        .optional("endedAt", .formatted("date-time"), "When the attempt ended."),
        .optional("error", .object(error), "What went wrong, or in message the reason for a release."),
    ]
}
