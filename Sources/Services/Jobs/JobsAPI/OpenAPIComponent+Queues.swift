import Web

// The response schemas of the job list and queue routes.

extension OpenAPIComponent {
    static let jobPage = OpenAPIComponent("JobPage") { jobPageSchema }
    static let queue = OpenAPIComponent("Queue") { queueSchema }
    static let queuePage = OpenAPIComponent("QueuePage") { queuePageSchema }
    static let queueSweep = OpenAPIComponent("QueueSweep") { queueSweepSchema }
    static let runTimes = OpenAPIComponent("RunTimes") { runTimesSchema }
    static let sequences = OpenAPIComponent("Sequences") { sequencesSchema }
    static let workerPage = OpenAPIComponent("WorkerPage") { workerPageSchema }

    static func page(of item: OpenAPIComponent) -> Schema {
        .object([.required("items", .array(.component(item)), "This page.")] + pageEnd)
    }

    static let pageEnd: [Schema.Member] = [
        .required("next", .nullable(.string), "The cursor of the next page; null: this is the last."),
        .optional("missing", .array(.object(missingPart)), "Partitions left out because their node did not answer."),
    ]

    private static let missingPart: [Schema.Member] = [
        .required("partition", .integerWithin(0...255), "A part of the queues."),
        .optional("node", .string, "The node that keeps it, if that cannot be reached."),
    ]

    static let jobPageSchema = page(of: .jobSummary)
    static let queuePageSchema = page(of: .queue)

    static let queueSchema = Schema.object(
        [
            .required("name", .string, "Its name."),
            .optional("new", .boolean, "true: the queue was unknown before this change."),
            .required("paused", .boolean, "Whether the queue is paused."),
            .required("counts", .dictionary(of: .integer), "Jobs by state."),
            .optional(
                "unpausedHeld", .boolean,
                "With held jobs: false if each waits for a paused key, or behind an earlier job of its sequence."),
            .required(
                "oldestAge", .nullable(.component(.duration)),
                "How long the oldest ready job has waited; null if there is none."),
            .required("totals", .object(totals), "Totals since the queue was created."),
            .required("retention", .object(retentionMembers), "How long finished jobs are kept."),
            .optional("breakerState", .words(["closed", "half_open", "open"]), "Its breaker's state; not in lists."),
        ] + ruleMembers(push: shownTarget))

    private static let shownTarget: [Schema.Member] = [
        .required("origin", .nullable(.string), "The URL without its secrets; null if each job has its own."),
        .required("headers", .array(.string), "The names of the headers. Their values are never shown."),
    ]

    private static let totals: [Schema.Member] = [
        .required("enqueued", .integer, "Jobs that were enqueued."),
        .required("completed", .integer, "Jobs that were completed."),
        .required("failed", .integer, "Attempts that failed."),
    ]

    static let retentionMembers: [Schema.Member] = [
        .optional("count", .integer, "Maximum number of jobs; the first limit reached applies."),
        .optional("age", .component(.duration), "Maximum age."),
        .optional("bytes", .oneOf([.integer, .string]), "Maximum size: bytes, or text like 64MiB."),
    ]

    static let runTimesSchema = Schema.object([.required("items", .array(.object(typeTimes)), "One for each type.")])

    private static let typeTimes: [Schema.Member] = [
        .required("type", .string, "The type of the jobs."),
        .required("count", .integer, "How many runs were measured."),
        .required("median", .component(.duration), "Half of them took at most this long."),
        .required("p95", .component(.duration), "95% of them took at most this long."),
        .required("longest", .component(.duration), "The time of the slowest."),
    ]

    static let sequencesSchema = Schema.object([
        .required("waiting", .integer, "The jobs that wait behind one of their sequence, schedule or key."),
        .required("items", .array(.object(waitingSequence)), "Up to ten."),
    ])

    private static let waitingSequence: [Schema.Member] = [
        .required("key", .string, "The sequence's key."),
        .required("waiting", .integer, "The jobs behind its first one."),
        .required("since", .formatted("date-time"), "Since when its first job is dead, or holds up one that is due."),
        .required("first", .component(.jobSummary), "Its first job, with lastError."),
    ]

    static let workerPageSchema = Schema.object([
        .required("items", .array(.object(worker)), "The complete list."),
        .required("next", .null, "There is no other page."),
        .optional("missing", .array(.string), "Nodes that did not answer."),
    ])

    private static let worker: [Schema.Member] = [
        .required("name", .string, "The worker's name."),
        .required("address", .string, "The address of its latest connection."),
        .required("node", .string, "The node it is connected to."),
        .required("queues", .array(.string), "Those that it has asked for in the last minute."),
        .optional(
            "types", .dictionary(of: .array(.string)), "By queue, unless it has asked for all types of that queue."),
        .required("jobs", .integer, "Jobs it has leased since it was first seen."),
        .required("seenAt", .formatted("date-time"), "When it was last seen."),
    ]

    static let queueSweepSchema = Schema.object([
        .required("jobs", .integer, "Number of jobs affected."),
        .optional("superseded", .integer, "Jobs that a redrive has cancelled, since a newer job has their key."),
        .optional("overtaken", .integer, "In a redrive's last answer: jobs left dead, since their sequences went on."),
        .required("more", .boolean, "Whether there are more: ask again."),
        .optional("diedBy", .formatted("date-time"), "If a redrive has more to do: send it in the next query."),
        .optional("dryRun", .boolean, "true: nothing was changed."),
    ])
}
