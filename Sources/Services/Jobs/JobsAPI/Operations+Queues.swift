import JobEngine
import Web

// The routes about lists of jobs and about queues, as `/openapi.json` describes them.

extension Operation {
    static let listJobs = Operation(
        "listJobs", "List jobs",
        detail: """
            With state, unfinished jobs are listed in the order they will run and finished ones by their end, the \
            latest first. Otherwise the newest jobs come first.
            """,
        tag: .jobs, role: [.read, .jobs],
        parameters: JobListParameters.all,
        answers: [
            Answer(200, "A page; with filters it may be short or empty before the end.", [.json(.component(.jobPage))])
        ],
        problems: [.badCursor] + jobProblems)

    static let listQueues = Operation(
        "listQueues", "List queues",
        tag: .jobs, role: [.read, .jobs], parameters: [.query(JobPaging.limit), .query(JobPaging.cursor)],
        answers: [Answer(200, "Queues by name, with their figures.", [.json(.component(.queuePage))])],
        problems: [.badCursor] + jobProblems)

    static let getQueue = Operation(
        "getQueue", "Get a queue",
        tag: .jobs, role: [.read, .jobs], parameters: [queue],
        answers: [Answer(200, "Its figures and settings.", [.json(.component(.queue))])],
        problems: [.invalidKey, .notFound] + jobProblems)

    static let getRunTimes = Operation(
        "getRunTimes", "Get the run times of a queue's jobs",
        detail: "For each type, the last 1,000 runs that the queue's leader has seen, however they ended.",
        tag: .jobs, role: [.read, .jobs], parameters: [queue],
        answers: [Answer(200, "The run times by job type.", [.json(.component(.runTimes))])],
        problems: [.invalidKey, .notFound] + jobProblems)

    static let getSequences = Operation(
        "getSequences", "Get the sequences of a queue that have waited longest",
        detail: "Up to ten in which jobs wait, or that a dead job blocks. The blocked ones come first.",
        tag: .jobs, role: [.read, .jobs], parameters: [queue],
        answers: [Answer(200, "The sequences.", [.json(.component(.sequences))])],
        problems: [.invalidKey, .notFound, .conflict] + jobProblems)

    static let putQueue = Operation(
        "putQueue", "Change the settings of a queue",
        detail: "Members you leave out keep their values, and null removes a setting.",
        tag: .jobs, role: .admin, parameters: [queue],
        body: .json(
            .object(
                [
                    .optional(
                        "retention", .nullable(.object(OpenAPIComponent.retentionMembers)),
                        "How long finished jobs are kept; null copies the present defaults.")
                ] + OpenAPIComponent.ruleMembers(push: target)), "The settings."),
        answers: [Answer(200, "The queue as it is now.", [.json(.component(.queue))])],
        problems: [.invalidKey, .conflict] + jobProblems)

    static let deleteQueue = Operation(
        "deleteQueue", "Delete a queue and its settings",
        detail: "Refused while it has a job in any state, a schedule, or an idempotency key or unique window that has "
            + "not expired. The next enqueue creates it anew.",
        tag: .jobs, role: .admin, parameters: [queue], answers: [Answer(204, "The queue is gone.")],
        problems: [.invalidKey, .notFound, .conflict] + jobProblems)

    static let pauseQueue = Operation(
        "pauseQueue", "Pause a queue",
        detail: "Workers finish the jobs they have, and new jobs can still be enqueued.",
        tag: .jobs, role: .admin, parameters: [queue, .query(QueueHandlers.create)],
        answers: [Answer(200, "The queue as it is now.", [.json(.component(.queue))])],
        problems: [.invalidKey, .notFound] + jobProblems)

    static let resumeQueue = Operation(
        "resumeQueue", "Resume a paused queue",
        tag: .jobs, role: .admin, parameters: [queue, .query(QueueHandlers.create)],
        answers: [Answer(200, "The queue as it is now.", [.json(.component(.queue))])],
        problems: [.invalidKey, .notFound] + jobProblems)

    static let purgeQueue = Operation(
        "purgeQueue", "Delete jobs of a queue",
        detail: "Jobs that a worker has are kept. If more is true, repeat the request to delete the rest.",
        tag: .jobs, role: .admin, parameters: [queue],
        body: .json(
            .object([
                .required(
                    "states", .array(.words(JobState.allCases.filter { $0 != .leased }.map(\.word))),
                    "States to delete. The unfinished ones are scheduled, ready, held and retrying.")
            ]), "Which jobs."),
        answers: [Answer(200, "How many were deleted.", [.json(.component(.queueSweep))])],
        problems: [.invalidKey, .notFound] + jobProblems)

    static let redriveQueue = Operation(
        "redriveQueue", "Retry the dead jobs of a queue",
        detail: "Each starts over with all its attempts. If more is true, repeat the request with the answer's diedBy.",
        tag: .jobs, role: [.jobs, .admin],
        parameters: [queue, .query(QueueHandlers.diedBy)],
        body: .json(
            .object([
                .optional("filter", .object([.optional("type", .string, "Only jobs of this type.")]), "Which jobs."),
                .optional("max", .integer, "Maximum number of jobs. Default: all."),
                .optional("dryRun", .boolean, "true: only count them."),
                .optional(
                    "force", .boolean,
                    "true: also retry jobs whose key a newer job has taken, which are otherwise cancelled."),
            ]), "Which jobs.", isRequired: false),
        answers: [Answer(200, "How many are ready again.", [.json(.component(.queueSweep))])],
        problems: [.invalidKey, .notFound] + jobProblems)

    static let listWorkers = Operation(
        "listWorkers", "List workers",
        detail: "Workers that asked any node for jobs within the last minute.",
        tag: .jobs, role: [.read, .jobs],
        answers: [Answer(200, "Workers by node, most recently seen first.", [.json(.component(.workerPage))])])

    private static let target: [Schema.Member] = [
        .required("url", .string, "Gets a signed POST for each job."),
        .optional("headers", .dictionary(of: .string), "Sent with each call."),
    ]
}
