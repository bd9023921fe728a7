import Reactor

/// The stable identifier of an error, for programs. Never renamed.
package enum ProblemCode: String, CaseIterable, Sendable {
    case badRequest = "bad_request"
    case invalidKey = "invalid_key"
    case malformedBody = "malformed_body"
    case badCursor = "bad_cursor"
    case tlsRequired = "tls_required"
    case unauthorized
    case forbidden
    case hostNotAllowed = "host_not_allowed"
    case crossOrigin = "cross_origin"
    case notFound = "not_found"
    case noSuchRoute = "no_such_route"
    case methodNotAllowed = "method_not_allowed"
    case requestTimeout = "request_timeout"
    case conflict
    case refreshStale = "refresh_stale"
    case notAnInteger = "not_an_integer"
    case integerOverflow = "integer_overflow"
    case wrongType = "wrong_type"
    case leaseLost = "lease_lost"
    case jobCancelled = "job_cancelled"
    case jobSpared = "job_spared"
    case idempotencyKeyInFlight = "idempotency_key_in_flight"
    case noSettingsFile = "no_settings_file"
    case settingsRejected = "settings_rejected"
    case preconditionFailed = "precondition_failed"
    case payloadTooLarge = "payload_too_large"
    case answerTooLarge = "answer_too_large"
    case uriTooLong = "uri_too_long"
    case unsupportedMediaType = "unsupported_media_type"
    case expectationFailed = "expectation_failed"
    case invalidBody = "invalid_body"
    case invalidParameter = "invalid_parameter"
    case idempotencyKeyReused = "idempotency_key_reused"
    case tooManyRequests = "too_many_requests"
    case headerTooLarge = "header_too_large"
    case internalError = "internal_error"
    case notImplemented = "not_implemented"
    case overloaded
    case tooManyConnections = "too_many_connections"
    case outOfMemory = "out_of_memory"
    case draining
    case deadline
    case notEnoughCopies = "not_enough_copies"
    case noQuorum = "no_quorum"
    case upgradePending = "upgrade_pending"
    case notCaughtUp = "not_caught_up"
    case storageFull = "storage_full"
    case storageFailed = "storage_failed"
    case httpVersionNotSupported = "http_version_not_supported"
}

/// The fixed description of a problem code, shown on the code's page.
package struct ProblemEntry: Hashable, Sendable {
    let code: String
    package let status: UInt16
    let title: String
    /// Explains the problem to a reader who does not know the server's internals.
    let meaning: String
    /// Advice for the caller.
    let remedy: String
    /// The default for `Retry-After`, in seconds. Set for every 429 and 503.
    package let retryAfter: Int?

    fileprivate init(
        _ code: ProblemCode, _ status: UInt16, _ title: String, meaning: String, remedy: String, retryAfter: Int? = nil
    ) {
        self.code = code.rawValue
        self.status = status
        self.title = title
        self.meaning = meaning
        self.remedy = remedy
        self.retryAfter = retryAfter
    }

    /// Creates the entry for a refusal from another layer. It keeps its status and code, and takes the title and remedy
    /// of the status's general code.
    init(refusal code: String, status: UInt16, meaning: String) {
        let general = ProblemCode.general(status).entry
        self.code = code
        self.status = status
        title = general.title
        self.meaning = meaning
        remedy = general.remedy
        retryAfter = general.retryAfter
    }

    /// Every code that has a page.
    static var allCodes: [String] {
        ProblemCode.allCases.map(\.rawValue) + HTTPError.allCases.map(\.code)
    }

    /// The entry whose page is at `/v1/errors/{code}`.
    static func named(_ code: String) -> ProblemEntry? {
        if let code = ProblemCode(rawValue: code) { return code.entry }
        return HTTPError(rawValue: code).map { failure in
            ProblemEntry(refusal: failure.code, status: UInt16(failure.status), meaning: failure.detail)
        }
    }
}

extension ProblemCode {
    package var entry: ProblemEntry {
        guard let entry = ProblemEntry.byCode[rawValue] else { preconditionFailure("\(self) is not in the catalogue") }
        return entry
    }

    /// The generic code for a status.
    static func general(_ status: UInt16) -> ProblemCode {
        switch status {
        case 401: .unauthorized
        case 403: .forbidden
        case 404: .notFound
        case 405: .methodNotAllowed
        case 408: .requestTimeout
        case 409: .conflict
        case 412: .preconditionFailed
        case 413: .payloadTooLarge
        case 414: .uriTooLong
        case 415: .unsupportedMediaType
        case 417: .expectationFailed
        case 422: .invalidParameter
        case 429: .tooManyRequests
        case 431: .headerTooLarge
        case 501: .notImplemented
        case 503: .overloaded
        case 505: .httpVersionNotSupported
        default: status < 500 ? .badRequest : .internalError
        }
    }
}

extension ProblemEntry {
    static let all = requestErrors + accessErrors + stateErrors + sizeErrors + capacityErrors + serverErrors

    fileprivate static let byCode = Dictionary(uniqueKeysWithValues: all.map { ($0.code, $0) })

    private static let requestErrors = [
        ProblemEntry(
            .badRequest, 400, "Malformed request",
            meaning: """
                The request is not valid HTTP/1.1, or its URL has an invalid percent-escape. The connection may be \
                closed, because nobody can tell where the next request begins.
                """,
            remedy: "Correct what the detail names. If there is a proxy in between, check what it sends."),
        ProblemEntry(
            .invalidKey, 400, "Invalid key",
            meaning: "The key is empty, longer than 512 bytes, or has an invalid percent-escape.",
            remedy: """
                Percent-encode the key as one path segment. Keys that are not text, and the keys . and .., can be \
                used in a batch as key64.
                """),
        ProblemEntry(
            .malformedBody, 400, "Malformed body",
            meaning: """
                The body is not valid JSON: it ends too early, has a syntax error, repeats a name, or is not UTF-8.
                """,
            remedy: "Correct it at the position that the detail names."),
        ProblemEntry(
            .badCursor, 400, "Invalid cursor",
            meaning: "The cursor does not come from this list, or was changed.",
            remedy: "Pass the value of next unchanged, or start again without a cursor."),
        ProblemEntry(
            .unsupportedMediaType, 415, "Unsupported media type",
            meaning: "This route expects JSON, but the Content-Type is something else.",
            remedy: "Send Content-Type: application/json."),
        ProblemEntry(
            .expectationFailed, 417, "Expectation failed",
            meaning: "The Expect header asks for something other than 100-continue.",
            remedy: "Leave the header out."),
        ProblemEntry(
            .invalidBody, 422, "Invalid body",
            meaning: "The body is JSON, but fields are missing, unknown, of the wrong type or out of range.",
            remedy: "Correct everything that errors lists. /openapi.json describes the body."),
        ProblemEntry(
            .settingsRejected, 422, "Settings rejected",
            meaning: """
                The new settings contain mistakes, or change something that cannot be changed. None of them was \
                applied; the node keeps its old settings.
                """,
            remedy: "Correct everything that errors lists, raise generation, and reload again."),
        ProblemEntry(
            .invalidParameter, 422, "Invalid parameter",
            meaning: "A query parameter or header has a value that this route does not accept.",
            remedy: """
                Durations look like 500ms, 30s, 5m, 24h or 7d, lists return at most 1000 items, and waits last at \
                most 60s. /openapi.json describes the parameters.
                """),
        ProblemEntry(
            .tlsRequired, 400, "TLS is required",
            meaning: "The request was plain HTTP, but tls.cert is set, or the request arrived at a public address.",
            remedy: "Use https:// instead of http://. A node needs tls.cert before it serves a public address."),
    ]

    private static let accessErrors = [
        ProblemEntry(
            .unauthorized, 401, "No valid token",
            meaning: """
                The request has no token, or one that this cluster does not know. Paths that do not exist get the \
                same answer.
                """,
            remedy: "Send a token from the tokens file in the header Authorization: Bearer TOKEN."),
        ProblemEntry(
            .forbidden, 403, "Not allowed",
            meaning: "The token is valid, but lacks the required role or is limited to other keys or queues.",
            remedy: "Use a token with the role that /openapi.json names for the route. No role includes another."),
        ProblemEntry(
            .hostNotAllowed, 403, "Host not allowed",
            meaning: """
                The Host header is not an IP address, localhost, a name without dots, or a name from the roster, the \
                certificate or hostNames. Other names are refused, because a website could point its own name at \
                this node.
                """,
            remedy: "Use the address of the node or its name in the roster, or add the name to hostNames."),
        ProblemEntry(
            .crossOrigin, 403, "Cross-origin change refused",
            meaning: "A browser sent this change on behalf of another website, or a proxy replaced its Host header.",
            remedy: """
                Call the node from a server, or from a page that the node itself serves. A proxy must pass on Host; \
                for nginx, add: proxy_set_header Host $http_host;
                """),
        ProblemEntry(
            .notFound, 404, "Not found",
            meaning: """
                Nothing exists under this key or name. It may have expired, or have been evicted or invalidated.
                """,
            remedy: "The request is correct. After a cache miss, load the value from its source and store it."),
        ProblemEntry(
            .noSuchRoute, 404, "No such route",
            meaning: "No route has this path. Paths are compared exactly: a slash at the end makes a different path.",
            remedy: "/openapi.json lists every route."),
        ProblemEntry(
            .methodNotAllowed, 405, "Method not allowed",
            meaning: "The path exists, but does not support this method.",
            remedy: "Use one of the methods in the Allow header."),
    ]

    private static let stateErrors = [
        ProblemEntry(
            .conflict, 409, "Conflict",
            meaning: "The request is valid, but does not fit the current state of its target.",
            remedy: "Read the state again, then decide."),
        ProblemEntry(
            .refreshStale, 409, "Refresh lease no longer valid",
            meaning: """
                Since the refresh lease was granted, the key or one of its tags was invalidated, or the lease \
                expired. The value may be outdated, so it was not stored.
                """,
            remedy: "Load the value again. If loading takes long, ask for a longer lease."),
        ProblemEntry(
            .notAnInteger, 409, "Not an integer",
            meaning: "The stored value is not a 64-bit integer, so it cannot be incremented. It was not changed.",
            remedy: "Increment another key, or replace the value first."),
        ProblemEntry(
            .wrongType, 409, "Wrong type",
            meaning: "The key holds a data structure, and this route works on plain values. Nothing was changed.",
            remedy: "Use Redis commands for this key, or replace or delete it."),
        ProblemEntry(
            .integerOverflow, 409, "Integer overflow",
            meaning: "The result would not fit into 64 bits. The value was not changed.",
            remedy: "Replace the value, or increment by less."),
        ProblemEntry(
            .noSettingsFile, 409, "No settings file",
            meaning: "This node was started without a settings file, so there is nothing to reread.",
            remedy: "Start it with tribe start --config FILE, or restart it with other flags."),
        ProblemEntry(
            .leaseLost, 409, "Lease lost",
            meaning: "The lease expired and the job went to another worker, or the job has already been settled.",
            remedy: "Discard the result: the other attempt counts. Extend leases in time."),
        ProblemEntry(
            .jobCancelled, 409, "Job cancelled",
            meaning: "The job was cancelled while the worker had it.",
            remedy: "Stop the work and go on with the next job."),
        ProblemEntry(
            .jobSpared, 409, "Job spared",
            meaning: "A retry left the job alone: it has completed, is in a wait, or a newer job has its work.",
            remedy: "Usually none. To run the job all the same, or to end its wait, retry with force=true."),
        ProblemEntry(
            .idempotencyKeyInFlight, 409, "Idempotency key in flight",
            meaning: "The first request with this Idempotency-Key has not been answered yet.",
            remedy: "Repeat the request a little later to get the response to the first one."),
        ProblemEntry(
            .idempotencyKeyReused, 422, "Idempotency key reused",
            meaning: "This Idempotency-Key was already used with a different body.",
            remedy: "Use a new key for each new request, and the same key only for retries."),
        ProblemEntry(
            .preconditionFailed, 412, "Precondition failed",
            meaning:
                "If-Match names another version than the stored one, or If-None-Match: * found that the key exists. "
                + "Nothing was changed.",
            remedy: "Read the value again, apply your change to it, and retry with its ETag."),
    ]

    private static let sizeErrors = [
        ProblemEntry(
            .requestTimeout, 408, "Request too slow",
            meaning: "The head or body of the request did not arrive in time.",
            remedy: "Send the request without pauses, and check the connection."),
        ProblemEntry(
            .payloadTooLarge, 413, "Body too large",
            meaning: "The announced length of the body exceeds what this node accepts.",
            remedy: "Store smaller values, or raise cache.valueMax."),
        ProblemEntry(
            .answerTooLarge, 413, "Response too large",
            meaning: """
                The response to a batch is limited to 16 MiB, and this value would exceed it. The other operations \
                were carried out.
                """,
            remedy: "Read the value in another batch, or with a single GET."),
        ProblemEntry(
            .uriTooLong, 414, "Target too long",
            meaning: "The URL is longer than limits.uriMax (default: 8 KiB).",
            remedy: "Send long keys and many operations in the body of a batch."),
        ProblemEntry(
            .headerTooLarge, 431, "Header too large",
            meaning: """
                The request head is longer than limits.headerMax (default: 16 KiB), or has more fields than \
                limits.fieldsMax.
                """,
            remedy: "Send fewer or shorter headers. Cookies of other services are the usual cause."),
        ProblemEntry(
            .tooManyRequests, 429, "Too many requests",
            meaning: "The token has reached its rate limit, or too many logins from this address have failed.",
            remedy: "Wait for the time in Retry-After, and spread requests out.", retryAfter: 1),
    ]

    private static let capacityErrors = [
        ProblemEntry(
            .overloaded, 503, "Overloaded",
            meaning: "The node cannot hold any more work. The request was not carried out.",
            remedy: "Retry after the time in Retry-After, with growing pauses.", retryAfter: 1),
        ProblemEntry(
            .tooManyConnections, 503, "Too many connections",
            meaning: "The limit of open connections (limits.connections) has been reached.",
            remedy: "Reuse connections, or raise the limit.", retryAfter: 5),
        ProblemEntry(
            .outOfMemory, 503, "Cache memory is full",
            meaning: """
                The cache is full and cache.eviction is set to refuse, or the value is larger than the whole cache. \
                Nothing was stored.
                """,
            remedy: "Delete entries or let them expire, raise cache.memory, or set cache.eviction to evict.",
            retryAfter: 5),
        ProblemEntry(
            .draining, 503, "Draining",
            meaning: "This node is about to stop, or no longer belongs to the cluster, and accepts no new work.",
            remedy: "Use another node. Load balancers that check /readyz do this by themselves.", retryAfter: 5),
        ProblemEntry(
            .deadline, 503, "Deadline passed",
            meaning: """
                The response was not ready in time (limits.requestTimeout or X-Request-Timeout). A change may still \
                have been made.
                """,
            remedy: "Retry if repeating is safe. Before repeating an increment, read the value.", retryAfter: 1),
        ProblemEntry(
            .notEnoughCopies, 503, "Not enough replicas",
            meaning: """
                Fewer nodes than acks requires confirmed the write in time. It may still be stored on those that \
                did.
                """,
            remedy: "Retry, or ask for fewer acks while nodes are down.", retryAfter: 2),
        ProblemEntry(
            .noQuorum, 503, "No quorum",
            meaning: "Too few nodes can be reached. A queue needs most of the nodes that keep its jobs.",
            remedy: """
                Start the nodes that tribe status names, and retry. If they are lost for good, read about tribe jobs \
                recover in docs/job-store.md: it can lose jobs.
                """, retryAfter: 2),
        ProblemEntry(
            .upgradePending, 503, "Upgrade pending",
            meaning: "The feature needs rules for jobs that this cluster has not switched to yet.",
            remedy: "Start or upgrade each node that tribe status names, then try again.",
            retryAfter: 5),
        ProblemEntry(
            .notCaughtUp, 503, "Not caught up",
            meaning: "This node has not heard from enough others to know which tokens are revoked.",
            remedy: "Ask another node, start the missing ones, remove them from nodes, or edit each tokens file.",
            retryAfter: 2),
        ProblemEntry(
            .storageFull, 503, "Storage full",
            meaning: """
                Free disk space has fallen to jobs.diskReserve, so new jobs are refused. Workers can still finish \
                jobs.
                """,
            remedy: "Finish or purge jobs, or free disk space.", retryAfter: 30),
        ProblemEntry(
            .storageFailed, 503, "Storage failed",
            meaning: "The file that holds these jobs cannot be read or written. Nothing was acknowledged.",
            remedy: """
                The node's log shows the cause. Repair the disk, then restart the node. If the file is lost, tribe \
                jobs recover starts without its jobs.
                """, retryAfter: 30),
    ]

    private static let serverErrors = [
        ProblemEntry(
            .internalError, 500, "Internal error",
            meaning: "The node ran into an unexpected error.",
            remedy: "Look for the request id in the node's log and report what it says."),
        ProblemEntry(
            .notImplemented, 501, "Not implemented",
            meaning: "The server does not support this method or transfer coding.",
            remedy: "Use the methods in /openapi.json, and no transfer coding but chunked."),
        ProblemEntry(
            .httpVersionNotSupported, 505, "HTTP version not supported",
            meaning: "The request uses an HTTP version other than 1.1 or 1.0.",
            remedy: "Use HTTP/1.1."),
    ]
}
