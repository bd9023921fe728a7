import JobEngine
import Web

// The routes about schedules, as `/openapi.json` describes them.

extension Operation {
    static let putSchedule = Operation(
        "putSchedule", "Create or replace a schedule",
        detail: """
            Repeating the request changes only storedAt, and loses no tick. A new cron or timeZone starts from now. \
            A new schedule gets 409 if another queue has one with its id and job type; the member queue names that.
            """,
        tag: .jobs, role: .jobs, parameters: schedule + [.query(ScheduleHandlers.alsoInOtherQueues)],
        body: .json(
            .object([
                .required("cron", .string, "Five fields, a name like @daily, or @every 90s."),
                .optional("timeZone", .string, "A name like Europe/Brussels; UTC by default."),
                .required("job", .component(.newJob), "The job of each tick, without queue and runAt."),
                .optional(
                    "misfire", .words(["fire_once", "skip"]),
                    "Ticks that were missed by over a minute get one job together (the default), or none."),
                .optional(
                    "overlap", .boolean,
                    "true: its jobs may run side by side. That is the default if they have a limit."),
                .optional("paused", .boolean, "If it is left out, a paused schedule stays paused."),
            ]), "The schedule."),
        answers: [scheduleAnswer], problems: [.invalidKey, .conflict, .storageFull] + jobProblems)

    static let getSchedule = about("getSchedule", "Get a schedule", role: [.read, .jobs])
    static let pauseSchedule = about("pauseSchedule", "Pause a schedule", role: [.jobs, .admin])
    static let resumeSchedule = about("resumeSchedule", "Resume a schedule, from now", role: [.jobs, .admin])

    static let deleteSchedule = about(
        "deleteSchedule", "Delete a schedule", role: [.jobs, .admin],
        [Answer(204, "It is deleted. Jobs that it has enqueued stay.")])

    static let runSchedule = about(
        "runSchedule", "Enqueue the job of a schedule now", role: [.jobs, .admin],
        [
            Answer(202, "The job is on disk.", [.json(.component(.enqueued))]),
            Answer(200, "A job with its unique key exists already.", [.json(.component(.enqueued))]),
        ])

    static let listSchedules = Operation(
        "listSchedules", "List schedules", tag: .jobs, role: [.read, .jobs],
        parameters: [
            .query(ScheduleHandlers.queue), .query(ScheduleHandlers.id), .query(ScheduleHandlers.limit),
            .query(JobPaging.cursor),
        ],
        answers: [Answer(200, "Schedules by id.", [.json(.component(.schedulePage))])],
        problems: [.badCursor] + jobProblems)

    static let nextTicks = Operation(
        "nextTicks", "Compute the next times of a cron expression", tag: .jobs, role: [.read, .jobs],
        parameters: [.query(ScheduleHandlers.cron), .query(ScheduleHandlers.timeZone)],
        answers: [
            Answer(
                200, "The ticks.",
                [
                    .json(
                        .object([
                            .required("timeZone", .string, "The zone of the expression."),
                            .required("next", .array(.formatted("date-time")), "Five times."),
                        ]))
                ]
            )
        ])

    static let resumeJobs = Operation(
        "resumeJobs", "Resume pushes and schedules after a restore",
        detail: "A restore leaves them paused, so that a drill does not call the production application.",
        tag: .jobs, role: .admin,
        answers: [
            Answer(
                200, "They run again.", [.json(.object([.required("partitions", .integer, "How many were paused.")]))])
        ], problems: jobProblems)

    private static let schedule = [queue, Parameter.path("id", .string, "The schedule's id, percent-encoded.")]
    private static let scheduleAnswer = Answer(200, "The schedule as it is now.", [.json(.component(.schedule))])

    private static func about(
        _ id: String, _ summary: String, role: Roles, _ answers: [Answer] = [scheduleAnswer]
    ) -> Operation {
        Operation(
            id, summary, tag: .jobs, role: role, parameters: schedule, answers: answers,
            problems: [.invalidKey, .notFound] + jobProblems)
    }
}

extension OpenAPIComponent {
    static let schedulePage = OpenAPIComponent("SchedulePage") { page(of: schedule) }

    static let schedule = OpenAPIComponent("Schedule") {
        .object([
            .required("id", .string, "Unique within its queue."),
            .required("queue", .string, "The queue of its jobs."),
            .required("cron", .string, "When it fires."),
            .required("timeZone", .string, "The zone of cron."),
            .required("misfire", .words(["fire_once", "skip"]), "The rule for ticks that were missed."),
            .required("overlap", .boolean, "Whether its jobs may run side by side."),
            .required("paused", .boolean, "Whether it is paused."),
            .required("job", .component(.newJob), "The job of each tick."),
            .required("createdAt", .formatted("date-time"), "When it was created."),
            .optional("storedAt", .formatted("date-time"), "Its last PUT. Absent until an upgrade is finished."),
            .optional("joinedTicks", .integer, "The ticks that have joined a waiting one. Absent like storedAt."),
            .required("last", .nullable(.formatted("date-time")), "The last tick that got a job."),
            .required("next", .array(.formatted("date-time")), "The next five ticks; none while it is paused."),
        ])
    }

    static let limitMembers: [Schema.Member] = [
        .optional("concurrency", .nullable(.integerWithin(1...JobLimits.concurrencyMax)), "Jobs that may run at once."),
        .optional(
            "rate",
            .nullable(
                .object([
                    .required("count", .integer, "Number of jobs."), .required("per", .component(.duration), "Period."),
                ])), "Jobs that may start within any such period."),
    ]

    private static let cost = Schema.Member.optional(
        "cost", .integerWithin(0...JobLimits.rateMax), "What each start spends of the key's rate. Default: 1.")

    static let planMembers: [Schema.Member] = [
        .optional(
            "limit", .object([.required("key", .string, "Belongs to the queue."), cost] + limitMembers),
            "Limits all jobs with this key together. The newest job's numbers apply, unless the key has an override."),
        .optional("onComplete", .component(.newJob), "A job for the same queue, enqueued when this one completes."),
        .optional("onDead", .component(.newJob), "A job for the same queue, enqueued when this one is dead."),
    ]

    static func ruleMembers(push: [Schema.Member]) -> [Schema.Member] {
        limitMembers + [
            .optional("ordered", .nullable(.boolean), "A job that is retried keeps its slot and its place."),
            .optional("breaker", .nullable(.string), "No jobs are handed out while this breaker is open."),
            .optional("push", .nullable(.object(push)), "Tribe sends each job to this target."),
        ]
    }
}
