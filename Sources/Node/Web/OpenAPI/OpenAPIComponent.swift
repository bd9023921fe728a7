/// The schemas that have a name in the document, because clients generate a type from each.
enum OpenAPIComponent: String, CaseIterable, Sendable {
    case problem = "Problem"
    case problemEntry = "ProblemEntry"
    case duration = "Duration"
    case keyInfo = "KeyInfo"
    case keyPage = "KeyPage"
    case batch = "Batch"
    case batchGet = "BatchGet"
    case batchPut = "BatchPut"
    case batchDelete = "BatchDelete"
    case batchIncrement = "BatchIncrement"
    case batchResult = "BatchResult"
    case batchResults = "BatchResults"
    case counter = "Counter"
    case commandResult = "CommandResult"
    case invalidation = "Invalidation"
    case member = "Member"
    case clusterState = "ClusterState"
    case partitions = "Partitions"
    case drain = "Drain"
    case partition = "Partition"
    case clusterStatus = "ClusterStatus"
    case nodeStatus = "NodeStatus"
    case reload = "Reload"
    case newJob = "NewJob"
    case enqueued = "Enqueued"
    case enqueuedJobs = "EnqueuedJobs"
    case leasedJobs = "LeasedJobs"
    case settlement = "Settlement"
    case settled = "Settled"
    case settledJobs = "SettledJobs"
    case jobSummary = "JobSummary"
    case job = "Job"
    case jobPage = "JobPage"
    case queue = "Queue"
    case queuePage = "QueuePage"
    case queueSweep = "QueueSweep"
    case workerPage = "WorkerPage"

    var schema: Schema {
        switch self {
        case .problem: Self.problemSchema
        case .problemEntry: Self.problemEntrySchema
        case .duration: .pattern("^[0-9]+(ms|s|m|h|d)$", example: "30s")
        case .keyInfo: Self.keyInfoSchema
        case .keyPage: Self.page(of: .keyInfo)
        case .batch: Self.batchSchema
        case .batchGet: Self.batchOperation("get", [])
        case .batchPut: Self.batchOperation("put", Self.putMembers)
        case .batchDelete: Self.batchOperation("delete", [])
        case .batchIncrement: Self.batchOperation("increment", Self.incrementMembers)
        case .batchResult: Self.batchResultSchema
        case .batchResults:
            .object([.required("results", .array(.component(.batchResult)), "One for each operation, in order.")])
        case .counter: .object([.required("value", .integer64, "The integer after the increment, exact.")])
        case .commandResult: .oneOf([.string, .integer64, .null, .array(.component(.commandResult))])
        case .invalidation:
            .object([
                .required(
                    "pending", .array(.string), "Unreachable nodes; they apply it when they return.")
            ])
        case .member: Self.memberSchema
        case .clusterState: Self.clusterSchema
        case .partitions: Self.partitionsSchema
        case .drain: Self.drainSchema
        case .partition: Self.partitionSchema
        case .clusterStatus: Self.clusterStatusSchema
        case .nodeStatus: Self.nodeStatusSchema
        case .reload: Self.reloadSchema
        case .newJob: Self.newJobSchema
        case .enqueued: Self.enqueuedSchema
        case .enqueuedJobs: Self.enqueuedJobsSchema
        case .leasedJobs: Self.leasedJobsSchema
        case .settlement: Self.settlementSchema
        case .settled: Self.settledSchema
        case .settledJobs: Self.settledJobsSchema
        case .jobSummary: Self.jobSummarySchema
        case .job: Self.jobSchema
        case .jobPage: Self.jobPageSchema
        case .queue: Self.queueSchema
        case .queuePage: Self.queuePageSchema
        case .queueSweep: Self.queueSweepSchema
        case .workerPage: Self.workerPageSchema
        }
    }

    /// Members of an increment, in a batch or alone.
    static let incrementMembers: [Schema.Member] = [
        .optional("by", .integer64, "Amount to add, 1 by default; negative to count down."),
        .optional("ttl", .component(.duration), "Time to live, only if this creates the key."),
    ]
}

// MARK: - Problems

extension OpenAPIComponent {
    private static let problemSchema = Schema.object([
        .required("type", .formatted("uri-reference"), "The page that explains the code."),
        .required("title", .string, "The same for every problem of a code."),
        .required("status", .integerWithin(400...599), "The status of the answer."),
        .required("detail", .string, "What is wrong with this particular request."),
        .required(
            "instance", .formatted("uri-reference"),
            "urn:uuid: and the request's id, or # and the id if it is not a UUID."),
        .required("code", .string, "A stable, machine-readable code."),
        .optional(
            "errors",
            .array(
                .object([
                    .optional("pointer", .formatted("json-pointer"), "The location in the request body."),
                    .optional("parameter", .string, "The query parameter at fault."),
                    .optional("header", .string, "The header at fault."),
                    .required("detail", .string, "What is wrong there."),
                ])), "Everything that is wrong with the request."),
    ])

    private static let problemEntrySchema = Schema.object([
        .required("code", .words(ProblemEntry.allCodes), "The code."),
        .required("status", .integerWithin(400...599), "The status that it comes with."),
        .required("title", .string, "A short summary."),
        .required("meaning", .string, "What has happened."),
        .required("remedy", .string, "What to do about it."),
    ])
}

// MARK: - Cache

extension OpenAPIComponent {
    private static let keyMembers: [Schema.Member] = [
        .optional("key", .string, "The key, if it is text."),
        .optional("key64", .base64, "The key in base64, if it is not text or is . or .. (else key)."),
    ]

    private static let keyInfoSchema = Schema.object(
        keyMembers + [
            .required("size", .integer, "Bytes of the value."),
            .required("ttl", .nullable(.component(.duration)), "Remaining time to live; null if it never expires."),
            .required("etag", .string, "The version, as in ETag."),
            .required("writtenAt", .formatted("date-time"), "When it got this version."),
        ])

    private static func page(of item: OpenAPIComponent) -> Schema {
        .object([
            .required("items", .array(.component(item)), "This page; it may be short or empty before the end."),
            .required("next", .nullable(.string), "The cursor of the next page; null: this is the last."),
        ])
    }

    private static let batchSchema = Schema.object([
        .required(
            "operations",
            .array(
                .oneOf([
                    .component(.batchGet), .component(.batchPut), .component(.batchDelete), .component(.batchIncrement),
                ])), "Carried out one after another. Not a transaction: each has a result of its own.")
    ])

    private static func batchOperation(_ word: String, _ members: [Schema.Member]) -> Schema {
        .object([.required("op", .words([word]), "What to do.")] + keyMembers + members)
    }

    private static let putMembers: [Schema.Member] = [
        .required("value", .base64, "The value in base64."),
        .optional("contentType", .string, "Returned by GET; application/octet-stream by default."),
        .optional("contentEncoding", .string, "Returned by GET."),
        .optional("ttl", .component(.duration), "Time to live; without it the value does not expire."),
        .optional("stale", .component(.duration), "How long past its ttl the value is kept for refreshers."),
        .optional("tags", .array(.string), "Tags that invalidate it."),
        .optional("ifMatch", .string, "Only if the stored version is this one."),
        .optional("ifNoneMatch", .words(["*"]), "Only if the key does not exist."),
    ]

    private static let batchResultSchema = Schema.object([
        .required("status", .integerWithin(200...599), "What the single route would have answered."),
        .optional(
            "value", .oneOf([.base64, .integer64]), "For get, the value in base64; for increment, the integer."),
        .optional("contentType", .string, "For get only."),
        .optional("contentEncoding", .string, "For get, if one was stored."),
        .optional(
            "etag", .string, "For get and put, the version; if a put's condition failed, the current one."
        ),
        .optional(
            "ttl", .nullable(.component(.duration)), "For get: remaining time to live; null if it never expires."),
        .optional("problem", .component(.problem), "Why it failed, if it did."),
    ])
}
