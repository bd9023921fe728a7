import Web

// The routes of circuit breakers, as `/openapi.json` describes them.

extension Operation {
    static let acquireCall = Operation(
        "acquireCall", "Ask whether a call may be made",
        detail: """
            Answered at once from the state that the node knows. A breaker is created by its first use. While it is \
            half open, single calls are let through to test whether the service has recovered; report their outcome.
            """,
        tag: .breakers, role: .write, parameters: [name],
        answers: [
            Answer(
                200, "Whether the call may be made.",
                [
                    .json(
                        .object([
                            .required("allow", .boolean, "false: do not call, use a fallback."),
                            .required("state", state, "The breaker's state."),
                            .optional("token", .string, "Pass it on when you report the call."), slowAfter,
                            .optional("retryAfter", .component(.duration), "How long to wait before asking again."),
                            .optional("fallback", .object([]), "The fallback from the breaker's settings; any JSON."),
                        ]))
                ])
        ])

    static let reportCalls = Operation(
        "reportCalls", "Report the outcome of calls",
        tag: .breakers, role: .write,
        parameters: [
            name,
            .header("X-Tribe-Client", .string, "Identifies the caller; defaults to its token and address."),
            .header("X-Tribe-Refused", .string, "The number of calls that the caller has refused without asking."),
        ],
        body: .json(
            .object([.required("reports", .array(.object(call)), "Up to \(BreakerHandlers.reportsMax).")]), "The calls."
        ),
        answers: [
            Answer(
                200, "Counted.",
                [
                    .json(
                        .object([
                            .required("state", state, "The breaker's state."),
                            .optional("retryAfter", .component(.duration), "How long calls will be refused."),
                            slowAfter,
                        ]))
                ])
        ])

    static let getBreaker = Operation(
        "getBreaker", "Get a breaker",
        tag: .breakers, role: .read, parameters: [name],
        answers: [Answer(200, "Its state and settings.", [.json(breaker)])], problems: [.notFound])

    static let listBreakers = Operation(
        "listBreakers", "List breakers",
        tag: .breakers, role: .read,
        parameters: [.query(BreakerList.limit), .query(BreakerList.cursor)],
        answers: [
            Answer(
                200, "A page.",
                [
                    .json(
                        .object([
                            .required("items", .array(breaker), "This page."),
                            .required(
                                "next", .nullable(.string), "The cursor of the next page; null: this is the last."),
                        ]))
                ])
        ],
        problems: [.badCursor])

    static let setBreaker = Operation(
        "setBreaker", "Replace the settings of a breaker",
        detail: """
            Applies on all reachable nodes before the answer. stripe.* stands for all names that begin with stripe. \
            and have no settings of their own; the longest prefix wins. An empty object removes the settings.
            """,
        tag: .breakers, role: .admin,
        parameters: [.path("name", .string, "A breaker name, or a prefix followed by *.")],
        body: .json(settings, "Omitted settings get their defaults."),
        answers: [
            Answer(
                200, "The breaker, or the settings of the prefix.",
                [
                    .json(
                        .object([
                            .required("name", .string, "The prefix."),
                            .required("settings", settings, "The effective settings."),
                            .optional("formerSettings", settings, "Those before this change."),
                        ])
                    )
                ])
        ],
        problems: [.conflict, .storageFull])

    static let streamBreakers = Operation(
        "streamBreakers", "Stream changes of breakers",
        detail: """
            Server-sent events named breaker, with name, state and retryAfter as JSON, so that a process can decide by \
            itself. The stream begins with reset and all breakers, unless Last-Event-ID allows it to resume.
            """,
        tag: .breakers, role: .read,
        parameters: [.header("Last-Event-ID", .string, "The id of the last event received, to resume after it.")],
        answers: [
            Answer(200, "Events, until the client disconnects.", [Content(type: "text/event-stream", schema: .string)])
        ],
        problems: [.draining, .overloaded])

    static let resetBreaker = override(
        "resetBreaker", "Close a breaker and reset its counts", "Also ends an override.", hasEnd: false)
    static let closeBreaker = override(
        "closeBreaker", "Close a breaker", "The same as reset.", hasEnd: false)
    static let openBreaker = override(
        "openBreaker", "Open a breaker",
        "Calls are refused until the given time is over, or until the breaker is closed.")
    static let disableBreaker = override(
        "disableBreaker", "Disable a breaker", "Every call may be made, and none is counted.")
    static let observeBreaker = override(
        "observeBreaker", "Count calls without ever opening", "Useful to try out settings.")

    private static func override(
        _ id: String, _ summary: String, _ detail: String, hasEnd: Bool = true
    ) -> Operation {
        let reason = Schema.Member.optional("reason", .string, "Shown in the audit log and to other operators.")
        let end = Schema.Member.optional("for", .component(.duration), "When the override expires; never by default.")
        return Operation(
            id, summary, detail: detail, tag: .breakers, role: .admin,
            parameters: [name, .query(OperatorHandlers.create)],
            body: .json(.object(hasEnd ? [reason, end] : [reason]), "Why, and for how long.", isRequired: false),
            answers: [Answer(200, "Applied on all reachable nodes.", [.json(breaker)])],
            problems: [.notFound, .conflict, .storageFull])
    }

    static let getBreakerStates = Operation(
        "getBreakerStates", "Get the state of every breaker",
        tag: .breakers, role: .admin, answers: [states])

    static let actOnBreakers = Operation(
        "actOnBreakers", "Reset one breaker or all",
        detail: "Without a name, closes all breakers that opened by themselves. Overrides by operators stay.",
        tag: .breakers, role: .admin, parameters: [.query(OperatorHandlers.create)],
        body: .json(
            .object([
                .required("action", .words(["reset"]), "What to do."),
                .optional("name", .string, "The breaker's name."),
                .optional("reason", .string, "Shown in the audit log."),
            ]), "The action."),
        answers: [states], problems: [.notFound, .conflict, .storageFull])

    private static let states = Answer(
        200, "All breakers.",
        [
            .json(
                .dictionary(
                    of: .object([
                        .required("state", .string, "In capitals: CLOSED, OPEN, HALF_OPEN."),
                        .required("failures", .integer, "Counted in the window, or when the breaker opened."),
                    ])))
        ])

    // MARK: Shared

    private static let name = Parameter.path(
        "name", .string, "The breaker's name, usually that of the service it guards.")

    private static let state = Schema.words(["closed", "open", "half_open", "forced_open", "disabled", "observe"])

    private static let slowAfter = Schema.Member.optional(
        "slowAfter", .component(.duration), "Report a call as running once it has taken this long.")

    private static let call: [Schema.Member] = [
        .required(
            "outcome", .words(["success", "failure", "ignored", "running"]),
            "ignored: says nothing about the service. running: is slow and has not ended."),
        .optional("wasRunning", .boolean, "The call was reported as running before, and is not counted twice."),
        .optional("token", .string, "The token returned by acquire."),
        .optional("duration", .component(.duration), "How long the call took."),
        .optional("status", .integerWithin(0...999), "HTTP status: some failures are the caller's (ignoreStatus)."),
        .optional("class", .string, "A description of the error."),
        .optional("retryAfter", .component(.duration), "How long the service asked callers to wait."),
        .optional("local", .boolean, "The caller decided locally, from a cached state."),
    ]

    private static let breaker = Schema.object([
        .required("name", .string, "Its name."),
        .required("state", state, "As callers see it."),
        .optional("new", .boolean, "true: the breaker was unknown before this change."),
        .optional("nextProbe", .component(.duration), "When calls may go through again, unless it is forced open."),
        .optional("reason", .string, "Why it opened."),
        .required(
            "window",
            .object([
                .required("calls", .integer, "Counted calls."),
                .required("failures", .integer, "Failed calls."),
                .required("slowCalls", .integer, "Slow calls."),
            ]), "Calls in the window; unless the breaker is closed, the calls that opened it."),
        .optional(
            "override",
            .object([
                .required("state", state, "The state that an operator has set."),
                .required("by", .string, "The operator's token."),
                .required("reason", .string, "The operator's reason."),
                .optional("until", .formatted("date-time"), "When it ends."),
            ]), "An operator's override, which takes precedence over the measured state."),
        .required("settings", settings, "The effective settings."),
    ])

    private static let settings = Schema.object([
        .optional("window", .component(.duration), "How long a call counts."),
        .optional("minimumCalls", .integer, "Minimum number of calls in the window before it can open."),
        .optional("failureRate", .number, "Share of failed calls that opens the breaker."),
        .optional("failuresInARow", .integer, "Failures in a row, over more than the window, that open it. 0: never."),
        .optional("slowCallRate", .number, "Share of slow calls that opens it."),
        .optional("slowCallDuration", .component(.duration), "Duration above which a call is slow."),
        .optional(
            "reporters", .integer,
            "How many callers must see failures (all, if there are fewer), so that one bad password cannot open it."),
        .optional("openFor", .component(.duration), "How long it stays open at first; doubles while probes fail."),
        .optional("openForMax", .component(.duration), "The longest time it stays open."),
        .optional("probes", .integer, "Calls allowed across the cluster while it is half open."),
        .optional("successesToClose", .integer, "Probes that must succeed."),
        .optional("ignoreStatus", .array(.string), "Failures that are the caller's: 404, 4xx, or an exception, !429."),
        .optional("fallback", .object([]), "Any JSON, handed to callers that are refused."),
    ])
}
