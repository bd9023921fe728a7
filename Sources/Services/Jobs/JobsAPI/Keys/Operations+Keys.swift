import JobEngine
import Web

// The routes about limit keys, as `/openapi.json` describes them.

extension Operation {
    private static let key = Parameter.path("key", .string, "The limit key, percent-encoded.")

    static let listLimits = Operation(
        "listLimits", "List the limit keys of a queue",
        detail: """
            Keys with held jobs come first, by their longest wait, and this list has one page. With search or \
            overridden, keys are listed by name, page by page.
            """,
        tag: .jobs, role: [.read, .jobs],
        parameters: [
            queue, .query(KeyHandlers.search), .query(KeyHandlers.overridden), .query(KeyHandlers.limit),
            .query(JobPaging.cursor),
        ],
        answers: [
            Answer(200, "A page; with search it may be short or empty before the end.", [.json(.component(.limitPage))])
        ],
        problems: [.invalidKey, .notFound, .badCursor] + jobProblems)

    static let getLimit = Operation(
        "getLimit", "Get a limit key",
        detail: "A key is known while it has an unfinished job, a start that counts against its rate, or an override.",
        tag: .jobs, role: [.read, .jobs], parameters: [queue, key],
        answers: [Answer(200, "Its numbers and its jobs.", [.json(.component(.limitKey))])],
        problems: [.invalidKey, .notFound] + jobProblems)

    static let putLimit = Operation(
        "putLimit", "Override the numbers of a limit key, or pause it",
        detail: """
            Each number that is set outranks the jobs' own. Members you leave out keep their values, and null \
            removes one. Running jobs go on. The key need not have a job yet.
            """,
        tag: .jobs, role: .admin, parameters: [queue, key],
        body: .json(
            .object(OpenAPIComponent.limitMembers + [.optional("paused", .nullable(.boolean), "No job starts.")]),
            "The override."),
        answers: [Answer(200, "The key as it is now.", [.json(.component(.limitKey))])],
        problems: [.invalidKey, .notFound, .conflict] + jobProblems)

    static let deleteLimit = Operation(
        "deleteLimit", "Remove the override of a limit key",
        detail: "The jobs' own numbers apply again, and a pause ends.",
        tag: .jobs, role: .admin, parameters: [queue, key], answers: [Answer(204, "The key has no override.")],
        problems: [.invalidKey, .notFound] + jobProblems)
}

extension OpenAPIComponent {
    static let limitKey = OpenAPIComponent("LimitKey") { limitKeySchema }
    static let limitPage = OpenAPIComponent("LimitPage") { limitPageSchema }

    private static let limitPageSchema = Schema.object([
        .required("items", .array(.component(.limitKey)), "This page."),
        .required("next", .nullable(.string), "The cursor of the next page by name; null: there is none."),
        .required("more", .boolean, "Whether the list leaves out keys."),
    ])

    private static let limitKeySchema = Schema.object(
        [.required("key", .string, "Its name.")] + limitMembers + keyFigures)

    private static let keyFigures: [Schema.Member] = [
        .required("paused", .boolean, "Whether the key is paused."),
        .required("fromJobs", .object(limitMembers), "The numbers that its newest job gave."),
        .optional("override", .object(limitMembers + keyOverride), "What was set for the key."),
        .required("running", .integer, "Its leased jobs, up to 10,000."),
        .required("ready", .integer, "Its jobs that a worker may take."),
        .required("held", .integer, "Its jobs that wait for room."),
        .optional("moreHeld", .boolean, "true: the count of held jobs has stopped there."),
        .optional("spent", .integer, "With a rate: the costs that count against it now."),
        .required("longestWait", .nullable(.component(.duration)), "Of its held jobs; null if there is none."),
        .optional("lastStartAt", .formatted("date-time"), "When one of its jobs was last leased."),
        .required(
            "heldBy", .nullable(.words(["pause", "concurrency", "rate"])),
            "Why its next job cannot start; null if none waits, or only for a worker or the queue."),
        .optional("heldUntil", .formatted("date-time"), "When the rate has room for the next job."),
        .optional("ordered", .boolean, "Not in lists. true: a started job keeps its slot in the queue during a pause."),
        .optional("new", .boolean, "true: the queue was unknown before this change."),
    ]

    private static let keyOverride: [Schema.Member] = [
        .required("paused", .boolean, "Whether it pauses the key."),
        .required("by", .string, "Who has last changed it."),
        .required("at", .formatted("date-time"), "When that was."),
    ]
}
