import Web

// The routes for recovering from a missing or lost node and for ending an upgrade, as `/openapi.json` describes them.

extension Operation {
    static let beginJobs = Operation(
        "beginJobs", "Start jobs without nodes that have never been up",
        detail: """
            Jobs start by themselves once all nodes of the roster have been up at the same time. Use this if a node \
            will not arrive soon; it can join later. The answer comes once all other nodes agree.
            """,
        tag: .jobs, role: .admin,
        body: .json(
            .object([.required("without", .array(.string), "Nodes of the roster that can't be reached.")]),
            "Whom not to wait for."),
        answers: [Answer(200, "Jobs have begun.", [.json(begun)])],
        problems: problems)

    static let recoverJobs = Operation(
        "recoverJobs", "Restart queues and durable databases that have lost most of their replicas",
        detail: """
            They go on from the best copy that is left, or empty if there is none. Other queues are not affected. The \
            answer comes once all nodes agree.
            """,
        tag: .jobs, role: .admin,
        body: .json(
            .object([
                .required("nodes", .array(.string), "Nodes that are gone for good, or have lost their files."),
                .required("acceptLoss", .boolean, "true: jobs and durable databases that only they had are lost."),
            ]), "The nodes to go on without."),
        answers: [Answer(200, "Their queues take jobs again.", [.json(begun)])],
        problems: problems)

    static let salvageJobs = Operation(
        "salvageJobs", "Restart queues from the damaged files of this node",
        detail:
            "For partitions without an undamaged replica. Keeps the jobs that can be read, and the damaged files.",
        tag: .jobs, role: .admin,
        answers: [Answer(200, "The queues take jobs again.", [.json(begun)])],
        problems: problems + [.storageFailed])

    private static let oldDatabase = Schema.object([
        .required("number", .integer, "1 to 7."),
        .required("keys", .integer, "Its keys."),
        .required("bytes", .integer, "The memory that they take in a durable database."),
        .required("tokens", .array(.string), "The tokens that default to it."),
    ])

    static let finishUpgrade = Operation(
        "finishUpgrade", "Finish an upgrade, after which no node can go back",
        detail: """
            Until then, the cluster stores nothing that the previous release cannot read. It is refused while a node \
            is absent or runs an older release, and names those. A new cluster does not need it. If the last upgrade \
            was never finished, the keys of Redis databases 1 to 7 move to disk, and must fit in each node's memory \
            and disk.
            """,
        tag: .jobs, role: .admin,
        body: .json(
            .object([
                .required("confirm", .boolean, "false only checks whether it would be refused."),
                .optional(
                    "caches", .array(.integerWithin(1...7)),
                    "The databases whose keys stay in the cache, as 16 to 22. Required while 1 to 7 have keys."),
                .optional("force", .boolean, "Ignored."),
            ]),
            "Whether to do it."),
        answers: [
            Answer(
                200, "Nothing stands in its way.",
                [
                    .json(
                        .object([
                            .required("finished", .boolean, "Whether the upgrade is finished now."),
                            .required("databases", .array(oldDatabase), "1 to 7, unless they have moved before."),
                        ]))
                ])
        ],
        problems: [.conflict, .noQuorum, .deadline, .storageFailed, .storageFull])

    private static let begun = Schema.object([
        .required("partitions", .integer, "Job partitions that were started."),
        .required("empty", .integer, "Those of them that start without jobs."),
        .optional("salvaged", .integer, "Jobs that were read from damaged files."),
        .optional("lost", .integer, "Jobs in them that are known to be lost."),
        .optional("lacksLatest", .boolean, "true: the last changes before the damage may be lost too."),
        .optional("notes", .array(.string), "Tables that were read in part, and queues that were paused or renamed."),
        .optional("failures", .array(.string), "Files that could not be salvaged. Their partitions stay closed."),
        .optional(
            "lostDatabases", .array(.integer), "Durable databases without an undamaged replica. They are empty now."),
        .optional("rewoundDatabases", .array(.integer), "Durable databases that may lack their latest writes."),
    ])

    private static let problems: [ProblemCode] = [.notFound, .conflict, .noQuorum, .draining, .deadline]
}
