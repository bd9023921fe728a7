import JobEngine
import Web

// The routes about jobs, as `/openapi.json` describes them.

extension Operation {
    static let enqueueJob = Operation(
        "enqueueJob", "Enqueue a job",
        detail: "The answer comes once the job is on disk. Workers receive the payload byte for byte.",
        tag: .jobs, role: .jobs, parameters: repetition + [.trace],
        body: .json(.component(.newJob), "The job. Only its type is required."),
        answers: [
            Answer(202, "The job is on disk.", [.json(.component(.enqueued))]),
            Answer(200, "A job with this unique key exists already.", [.json(.component(.enqueued))]),
        ],
        problems: [.idempotencyKeyReused, .storageFull] + jobProblems)

    static let enqueueJobs = Operation(
        "enqueueJobs", "Enqueue several jobs",
        detail: """
            The jobs of one queue are enqueued together or not at all. If one of several queues is unavailable, \
            only its jobs fail. The answer is then a problem whose member results tells which jobs are stored: the \
            first job's problem if the request has an Idempotency-Key or keys, and otherwise 409.
            """,
        tag: .jobs, role: .jobs, parameters: repetition + [.trace],
        body: .json(
            .object([
                .required("jobs", .array(.component(.newJob)), "1 to \(JobLimits.jobsPerEntryMax) of them."),
                .optional(
                    "keys", .array(.string),
                    "An idempotency key for each job, in place of the header. Each job then succeeds or fails alone."),
                .optional(
                    "traces", .array(.string),
                    "A value of Tribe-Trace for each job. Where it is empty or invalid, the header applies."),
            ]), "The jobs."),
        answers: [Answer(202, "All are stored. A result for each, in order.", [.json(.component(.enqueuedJobs))])],
        problems: [.conflict, .idempotencyKeyReused, .storageFull] + jobProblems)

    static let leaseJobs = Operation(
        "leaseJobs", "Lease jobs of a queue",
        detail: """
            Each job belongs to the caller until its lease expires. Settle or extend it before that, or another worker \
            gets it.
            """,
        tag: .jobs, role: .jobs, parameters: [queue],
        body: .json(.object(leaseMembers), "What to lease. Default: one job of any type.", isRequired: false),
        answers: [Answer(200, "The jobs; empty if none arrived in time.", [.json(.component(.leasedJobs))])],
        problems: [.invalidKey] + jobProblems)

    static let leaseJobsOfQueues = Operation(
        "leaseJobsOfQueues", "Lease jobs of the first queue that has any",
        tag: .jobs, role: .jobs,
        body: .json(
            .object([.required("queues", .array(.string), "Queues to try, in order.")] + leaseMembers),
            "What to lease."),
        answers: [Answer(200, "The jobs; empty if none arrived in time.", [.json(.component(.leasedJobs))])],
        problems: jobProblems)

    static let settleJobs = Operation(
        "settleJobs", "Settle several jobs",
        detail: "If no partition could take its settlements, the whole request fails, so try another node.",
        tag: .jobs, role: .jobs,
        body: .json(
            .object([
                .required(
                    "settlements", .array(.component(.settlement)),
                    "At most \(JobLimits.jobsPerEntryMax), of any queues.")
            ]), "The settlements."),
        answers: [Answer(200, "A result for each, in order.", [.json(.component(.settledJobs))])],
        problems: jobProblems)

    static let completeJob = settling(
        "completeJob", "Complete a job", [.optional("result", .any, "JSON that is kept with the job, up to 1 MiB.")])

    static let failJob = settling("failJob", "Report a failed attempt", OpenAPIComponent.failureMembers)

    static let extendJob = settling("extendJob", "Extend a lease", OpenAPIComponent.extensionMembers)

    static let releaseJob = settling(
        "releaseJob", "Return a job", detail: "Another worker gets it, and no attempt is counted.",
        [
            .optional("retryIn", .component(.duration), "Delay before it is ready again. Default: none."),
            OpenAPIComponent.releaseReason, OpenAPIComponent.releaseRefund,
        ])

    private static func settling(
        _ id: String, _ summary: String, detail: String = "", _ members: [Schema.Member]
    ) -> Operation {
        Operation(
            id, summary, detail: detail, tag: .jobs, role: .jobs, parameters: [job],
            body: .json(
                .object([OpenAPIComponent.leaseToken, OpenAPIComponent.log] + members), "The lease and its outcome."),
            answers: [Answer(200, "The outcome is recorded.", [.json(.component(.settled))])],
            problems: [.notFound, .leaseLost, .jobCancelled] + jobProblems)
    }

    static let getJob = Operation(
        "getJob", "Get a job",
        tag: .jobs, role: [.read, .jobs],
        parameters: [job, .query(JobHandlers.wait)],
        answers: [Answer(200, "The job with its last ten attempts.", [.json(.component(.job))])],
        problems: [.notFound] + jobProblems)

    static let cancelJob = Operation(
        "cancelJob", "Cancel a job and its unfinished descendants",
        detail: """
            The job ends at once. A worker that has it is told when it next settles or extends the lease, and its \
            sequence waits until that worker has stopped. A dead job can be cancelled if it blocks a sequence. \
            Follow-ups stay. The time limit applies to each batch of descendants, and repeating the request finishes \
            an interrupted one.
            """,
        tag: .jobs, role: .jobs,
        parameters: [job, .query(JobHandlers.children), .query(JobHandlers.force)],
        answers: [Answer(200, "The job as it is now.", [.json(.component(.jobSummary))])],
        problems: [.notFound, .conflict] + jobProblems)

    static let deleteJob = Operation(
        "deleteJob", "Delete a dead job",
        tag: .jobs, role: .jobs, parameters: [job],
        answers: [Answer(204, "It is deleted.")], problems: [.notFound, .conflict] + jobProblems)

    private static let seenState: [Schema.Member] = [
        .required("state", .string, "The job's state."),
        .optional("at", .string, "Its runAt or finishedAt. Required unless the state is ready or held."),
    ]

    static let retryJob = Operation(
        "retryJob", "Rerun a job, or run it now",
        detail: """
            A dead or cancelled job starts over with all its attempts, and a delayed one becomes ready. Steps stay, \
            unless you give from. Without force, the answer is 409 job_spared if the job has completed, is in a wait, \
            a newer job has its key, or its sequence has gone on.
            """,
        tag: .jobs, role: .jobs,
        parameters: [
            job, .query(RetryRequest.force), .query(RetryRequest.safe), .query(RetryRequest.completed),
            .query(RetryRequest.independent),
        ],
        body: .json(
            .object([
                .optional("if", .object(seenState), "Answer 409 unless the job is still as the caller saw it."),
                .optional(
                    "from", .string, "Unless the job is running: this step and all later ones run again."),
            ]), "A condition that makes the request safe to repeat, and a step to begin with.", isRequired: false),
        answers: [Answer(200, "The job as it is now.", [.json(.component(.jobSummary))])],
        problems: [.notFound, .conflict, .jobSpared] + jobProblems)

    // MARK: Shared

    static let jobProblems: [ProblemCode] = [.noQuorum, .storageFailed, .upgradePending]

    static let queue = Parameter.path("queue", .string, "The name of the queue, percent-encoded.")
    static let job = Parameter.path("id", .string, "The id of the job.")

    private static let repetition: [Parameter] = [
        .header(
            "Idempotency-Key", .string,
            "Repeating a key with the same body returns the first answer and enqueues nothing. Keys are per queue, "
                + "and a single job's is per type too."),
        .query(EnqueueHandlers.keyFor),
    ]

    private static let leaseMembers: [Schema.Member] = [
        .optional("worker", .string, "The worker's name."),
        .optional("max", .integerWithin(1...JobLimits.jobsPerEntryMax), "Maximum number of jobs. Default: 1."),
        .optional("types", .array(.string), "Only jobs of these types; at most \(JobLimits.typesPerLeaseMax)."),
        .optional("lease", .component(.duration), "Length of the lease. Default: each job's timeout."),
        .optional("wait", .component(.duration), "How long to wait for a job if there is none; at most 60s."),
    ]
}
