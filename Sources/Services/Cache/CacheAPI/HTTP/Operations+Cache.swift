import Web

// The cache routes, as `/openapi.json` describes them.

extension Operation {
    static let putCacheEntry = Operation(
        "putCacheEntry", "Store a value",
        detail: """
            The body is stored byte for byte, with its Content-Type and Content-Encoding. With If-None-Match: * it is \
            stored only if the key does not exist, with If-Match only if the stored version matches.
            """,
        tag: .cache, role: .write,
        parameters: [
            key,
            .query("ttl", .component(.duration), "Time to live; without it the value does not expire."),
            .query(
                "stale", .component(.duration),
                "How long to keep the expired value for refreshes. A plain GET does not return it."),
            .query("tags", .string, "Comma-separated tags for invalidation: a,b."),
            .query(
                "acks", .integerWithin(0...4),
                "Copies beyond the primary that must hold the value before the answer; at most the cluster's copies "
                    + "less one."
            ),
            .header("If-Match", .string, "Store only if this ETag is the stored version."),
            .header("If-None-Match", .words(["*"]), "Store only if the key does not exist."),
            .header("Content-Encoding", .string, "Kept with the value; the body is not decoded."),
            .header("X-Tribe-Refresh", .string, "The lease that this value settles."),
        ],
        body: Body(detail: "The value, empty or not.", content: [anyBytes]),
        answers: [
            Answer(201, "Created.", headers: [etag, copies, partial]),
            Answer(204, "Replaced.", headers: [etag, copies, partial]),
        ],
        problems: [.invalidKey, .preconditionFailed, .refreshStale, .outOfMemory, .notEnoughCopies])

    static let getCacheEntry = Operation(
        "getCacheEntry", "Read a value",
        detail: """
            refresh provides stampede control and also needs the role write. If the value is missing or stale, one \
            caller gets X-Tribe-Refresh and should load the value and store it. The others get the stale value, wait \
            for the new one, or get 404.
            """,
        tag: .cache, role: .read, showsValue: true,
        parameters: [
            key,
            .query("consistency", .words(["local"]), "local: accept this node's own copy, which may be slightly old."),
            .query(
                "refresh", .component(.duration), "Asks for a refresh lease of this length on a miss or a stale value.",
                role: .write),
            .query(
                "wait", .component(.duration),
                "With refresh: how long to wait for the value that another caller is loading; at most 60s.",
                role: .write),
            .header(
                "X-Tribe-Refresh", .string,
                "With refresh: a unique name for this load. A request that repeats it gets the lease again."),
            .header("If-Match", .string, "ETags that the caller accepts: 412 if the value has another one."),
            .header("If-None-Match", .string, "ETags that the caller has: 304 if the value is one of them."),
        ],
        answers: [
            Answer(
                200, "The value, with the Content-Type it was stored with.", [anyBytes],
                headers: [
                    etag, cacheControl, cacheStatus,
                    Header("Content-Encoding", "As it was stored."),
                    Header("X-Content-Type-Options", "Always nosniff.", .words(["nosniff"])),
                    Header(
                        "Content-Security-Policy", "Always sandbox: stored bytes never run in a browser.",
                        .words(["sandbox"])),
                    lease,
                ]),
            Answer(304, "The caller has this version.", headers: [etag, cacheControl, cacheStatus]),
            Answer(404, "A miss.", headers: [cacheControl, cacheStatus, lease]),
        ],
        problems: [.invalidKey, .notFound, .preconditionFailed, .wrongType])

    static let deleteCacheEntry = Operation(
        "deleteCacheEntry", "Delete a key",
        tag: .cache, role: .write,
        parameters: [
            key, .header("If-Match", .string, "Delete only if this ETag is the stored version."),
            .header("If-None-Match", .string, "Delete only if the stored version is none of these ETags."),
        ],
        answers: [Answer(204, "The key does not exist, whether it did before or not.", headers: [copies])],
        problems: [.invalidKey, .preconditionFailed])

    private static let ttlInURL = Parameter.query(
        "ttl", .component(.duration), "Time to live, unless the body has one.")

    static let touchCacheEntry = Operation(
        "touchCacheEntry", "Set a new time to live",
        tag: .cache, role: .write,
        parameters: [
            key, ttlInURL, .header("If-Match", .string, "Touch only if this ETag is the stored version."),
            .header("If-None-Match", .string, "Touch only if the stored version is none of these ETags."),
        ],
        body: .json(
            .object([
                .optional("ttl", .component(.duration), "Counted from now. Required, here or in the URL."),
                .optional("stale", .component(.duration), "How long to keep the expired value for refreshes."),
            ]), "The new time to live. With one in the URL, the body may be empty."),
        answers: [Answer(204, "Set.", headers: [copies])],
        problems: [.invalidKey, .notFound, .preconditionFailed, .wrongType])

    static let incrementCacheEntry = Operation(
        "incrementCacheEntry", "Add to an integer",
        detail: "A key that does not exist counts from 0. The value is stored as decimal text.",
        tag: .cache, role: .write, showsValue: true,
        parameters: [
            key, ttlInURL, .header("If-Match", .string, "Add only if this ETag is the stored version."),
            .header("If-None-Match", .string, "Add only if the stored version is none of these ETags."),
        ],
        body: .json(
            .object(OpenAPIComponent.incrementMembers), "How much, and how long a new counter lives.",
            isRequired: false),
        answers: [Answer(200, "The sum.", [.json(.component(.counter))], headers: [copies, partial])],
        problems: [.invalidKey, .preconditionFailed, .notAnInteger, .integerOverflow, .wrongType, .outOfMemory])

    static let giveUpCacheRefresh = Operation(
        "giveUpCacheRefresh", "Give up a refresh lease",
        detail: "The next waiting caller gets the lease, and the others a miss. An ended lease is no error.",
        tag: .cache, role: .write,
        parameters: [key, .header("X-Tribe-Refresh", .string, "The lease.", isRequired: true)],
        answers: [Answer(204, "The caller no longer has the lease.")],
        problems: [.invalidKey])

    static let runCacheBatch = Operation(
        "runCacheBatch", "Run several operations",
        detail: """
            get needs the role read, put and delete need write, and increment needs both. Operations on keys that \
            the token may not use fail with 403.
            """,
        tag: .cache, role: [.read, .write],
        body: .json(.component(.batch), "The operations."),
        answers: [Answer(200, "A result for each, in order.", [.json(.component(.batchResults))])])

    static let invalidateCache = Operation(
        "invalidateCache", "Delete entries by tag or prefix, or all of them",
        detail: """
            Takes exactly one parameter. Deleting by tag takes the same time however many entries have the tag. After \
            a 503, some entries may already be deleted.
            """,
        tag: .cache, role: .write,
        parameters: [.query(CacheHandlers.tag), .query(CacheHandlers.prefix), .query(CacheHandlers.all)],
        answers: [Answer(200, "Deleted on every node that could be reached.", [.json(.component(.invalidation))])])

    static let listCacheKeys = Operation(
        "listCacheKeys", "List keys",
        detail: """
            Covers all nodes. A key that exists throughout is listed exactly once, whatever else changes and whichever \
            node returns the next page.
            """,
        tag: .cache, role: .read,
        parameters: [.query(CacheListing.prefix), .query(CacheListing.limit), .query(CacheListing.cursor)],
        answers: [Answer(200, "A page, in no particular order.", [.json(.component(.keyPage))])],
        problems: [.badCursor])

    static let surveyPrefixes = Operation(
        "surveyPrefixes", "What fills the cache",
        detail: """
            Groups keys by the part after `prefix`, up to the next colon or slash. In a large cache the figures are \
            estimates from a random sample of \(PrefixSurvey.keysMax) keys.
            """,
        tag: .cache, role: .read,
        parameters: [.query(CacheListing.prefix), .query(PrefixSurvey.database)],
        answers: [
            Answer(
                200, "The largest groups and the largest values in the sample.",
                [
                    .json(
                        .object([
                            .required("looked", .integer, "Number of keys in the sample."),
                            .required(
                                "isComplete", .boolean, "True if the sample is all keys, so nothing is estimated."),
                            .required("bytes", .integer, "The memory of all groups, as MEMORY USAGE counts it."),
                            .required("groups", .array(prefixGroup), "Largest first."),
                            .required("largest", .array(largeValue), "Largest first."),
                        ]))
                ])
        ], problems: [.deadline])

    private static let prefixGroup = Schema.object([
        .required("prefix", .string, "How the keys begin, or the whole key if there is only one."),
        .required("isKey", .boolean, "True if the group is a single key."),
        .required("keys", .integer, "Number of keys."),
        .required("bytes", .integer, "The memory of its keys and values, as MEMORY USAGE counts it."),
    ])

    private static let largeValue = Schema.object([
        .optional("key", .string, "The key, if it is text."),
        .optional("key64", .string, "The key in base64, if it is not."),
        .required("size", .integer, "Bytes of the value."),
    ])

    // MARK: Shared

    private static let key = Parameter.path(
        "key", .string,
        "One percent-encoded segment of 1 to 512 bytes, of any kind; a slash inside is %2F. Keys that are not text, or "
            + "are . or .., go through the batch route as key64.")

    private static let anyBytes = Content(type: "*/*", schema: .bytes)

    private static let etag = Header("ETag", "The version of the value.", .pattern("^\"v.*\"$", example: "\"v1a2b3c\""))
    private static let copies = Header(
        "X-Tribe-Copies", "Nodes that hold this write, of those that should.",
        .pattern("^[0-9]+/[0-9]+$", example: "2/3"))
    private static let partial = Header(
        "X-Tribe-Partial", "true if a node that may have newer values could not be reached.", .words(["true"]))
    private static let cacheControl = Header("Cache-Control", "private, no-cache; with refresh no-store.")
    private static let cacheStatus = Header("Cache-Status", "RFC 9211: tribe; hit; ttl=57.")
    private static let lease = Header("X-Tribe-Refresh", "The caller now holds the refresh lease: its token.")
}
