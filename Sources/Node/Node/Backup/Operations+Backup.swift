import Web

// The routes of backups, as `/openapi.json` describes them.

extension Operation {
    static let getBackup = Operation(
        "getBackup", "Download a backup of all jobs and run-time settings",
        detail: """
            The cluster keeps serving. A failure after the answer has begun is written into the file, so check it with \
            `tribe backup --check`.
            """,
        tag: .system, role: .admin,
        parameters: [
            .query(BackupService.cache),
            .header("X-Tribe-Confirm", .string, "Any value: the backup counts only after POST /v1/backup/finished."),
        ],
        answers: [Answer(200, "The backup file.", [Content(type: "application/octet-stream", schema: .bytes)])],
        problems: [.invalidParameter, .conflict, .draining])

    static let noteBackup = Operation(
        "noteBackup", "Confirm that a backup is saved",
        detail: "The dashboard and the alert `backup-overdue` use its time.",
        tag: .system, role: .admin, answers: [Answer(204, "The time is noted.")], problems: [.conflict, .storageFull])

    private static let lossesSchema = Schema.object([
        .required("jobs", .integer, "Jobs that lack their payload or a step. They die when their turn comes."),
        .required("databases", .array(.integer), "Durable databases that are restored empty."),
        .required("detail", .string, "The same in words, with the ids of the first jobs."),
    ])

    private static let divertedSchema = Schema.object([
        .required("database", .integer, "Their database in the backup."),
        .required("cache", .integer, "Their database now."),
        .required("keys", .integer, "How many."),
    ])

    static let restoreBackup = Operation(
        "restoreBackup", "Restore a backup into a cluster that holds no jobs",
        detail: """
            Send the file to one node in pieces of up to 16 MiB, one after the other and at most a minute apart. Jobs \
            and settings appear with the last piece. Offset 0 begins again.
            """,
        tag: .system, role: .admin,
        parameters: [
            .query(BackupService.offset),
            .query(BackupService.paused),
            .query(BackupService.caches),
        ],
        body: Body(
            detail: "A piece of the backup file.",
            content: [Content(type: "application/octet-stream", schema: .bytes)]),
        answers: [
            Answer(
                200, "The piece was taken.",
                [
                    .json(
                        .object([
                            .required("offset", .integer, "Of the next piece."),
                            .required("done", .boolean, "true: that was the last piece, and the backup is restored."),
                            .required("jobs", .integer, "Jobs so far."),
                            .required("settings", .integer, "Run-time settings that were set."),
                            .required("cacheEntries", .integer, "Entries of the cache so far."),
                            .required(
                                "cacheEntriesSkipped", .integer,
                                "Entries that have expired, found no room, or have tags of a cluster of another name."),
                            .required(
                                "keptEntriesSkipped", .integer,
                                "Those of them that had not expired and are never evicted."),
                            .optional(
                                "diverted", .array(divertedSchema),
                                "Keys of an older backup's databases 1 to 7 that found room only in a cache."),
                            .required("groupKeys", .integer, "Keys of durable databases in the job files so far."),
                            .optional("losses", lossesSchema, "Damaged contents that were left out, if any."),
                            .optional("warnings", .array(.string), "Once done: anything else that needs attention."),
                        ]))
                ])
        ],
        problems: [
            .invalidParameter, .malformedBody, .conflict, .notCaughtUp, .noQuorum, .draining, .deadline, .storageFull,
            .storageFailed, .upgradePending,
        ])
}
