import Host
import MetricsEngine
import Reactor
import Web

// The routes of what applications report, as `/openapi.json` describes them.

extension Operation {
    static let getPrometheusMetrics = Operation(
        "getPrometheusMetrics", "Metrics for Prometheus",
        detail: """
            With scope=cluster, metrics of the cache, jobs, breakers and applications cover all nodes. Those of the \
            process, its event loops, routes and links always describe this node.
            """,
        tag: .system, role: .read,
        parameters: [.query(MetricsHandlers.scope)],
        answers: [
            Answer(
                200, "The text exposition format.", [Content(type: "text/plain; version=0.0.4", schema: .string)])
        ])

    static let getPage = Operation(
        "getPage", "The dashboard",
        detail: "Open to everybody: it contains no data, and asks for a token if it needs one.",
        tag: .system, role: .open,
        parameters: [.query(PlainPage.plain)],
        answers: [Answer(200, "An HTML page.", [Content(type: "text/html", schema: .string)])])

    static let reportMetricEvents = Operation(
        "reportMetricEvents", "Report application events",
        detail: """
            At most \(MetricEvents.countMax) events. If one of them is invalid, none is counted. A request with status \
            500 or above has failed. Names beyond `metrics.seriesMax` are counted together as `other`.
            """,
        tag: .metrics, role: .write,
        body: .json(
            .object([.required("events", .array(.oneOf(eventSchemas)), "What happened, in any order.")]),
            "The events."),
        answers: [
            Answer(
                202, "Counted.", [.json(.object([.required("accepted", .integer, "Number of events.")]))])
        ])

    static let getMetricsSummary = Operation(
        "getMetricsSummary", "Summary of all applications",
        detail: """
            Covers the last minute of all applications and nodes. Members that do not answer within \
            \(ClusterFigures.answerTime) ms are missing. Times are in milliseconds, rates from 0 to 1.
            """,
        tag: .metrics, role: .admin,
        answers: [Answer(200, "Figures of the whole cluster.", [.json(summarySchema)])])

    static let getHealth = Operation(
        "getHealth", "Health of the whole system",
        detail: """
            Everyone gets the status and the score; a token with the role read or admin also gets issues and checks. \
            The answer is at most a second old and comes at once.
            """,
        tag: .metrics, role: .open,
        answers: [
            Answer(200, "Healthy, or degraded.", [.json(healthSchema)]),
            Answer(503, "Unhealthy.", [.json(healthSchema)]),
        ])

    static let listReportedErrors = Operation(
        "listReportedErrors", "List recent application errors",
        detail: "Errors of all nodes, grouped by class and route, the most recent first. At most 200.",
        tag: .metrics, role: .read,
        answers: [
            Answer(
                200, "All in one page.",
                [
                    .json(
                        page(
                            of: .object([
                                .required("class", .string, "The error's class."),
                                .required("route", .nullable(.string), "Where it happened; null: it was not reported."),
                                .required("count", .integer, "Number of reports."),
                                .required("firstSeen", .formatted("date-time"), "When it was first reported."),
                                .required("lastSeen", .formatted("date-time"), "When it was last reported."),
                                .required("example", .string, "The latest message."),
                            ])))
                ])
        ])

    static let getMetricHistory = Operation(
        "getMetricHistory", "One metric over time",
        detail: """
            Data points for the whole cluster. Application series cover the last hour and are lost in a restart. \
            dashboard:NAME is a line of GET /v1/metrics/timeline, with one value a minute, kept on disk for 14 days. \
            Times are in milliseconds. Periods without values have no data point.
            """,
        tag: .metrics, role: .read,
        parameters: HistoryQuery.parameters,
        answers: [
            Answer(
                200, "All in one page.",
                [
                    .json(
                        page(
                            of: .object([
                                .required("time", .formatted("date-time"), "Start of the interval."),
                                .required("count", .integer, "Number of values in the interval."),
                                .required("errors", .integer, "Failures; for queries, slow ones."),
                                .required("average", .number, "Average of the values."),
                                .required("sum", .number, "Sum of the values."),
                            ])))
                ])
        ])

    private static func page(of item: Schema) -> Schema {
        .object([
            .required("items", .array(item), "The complete list."),
            .required("next", .null, "There is no other page."),
            .required("missing", .array(.string), "Nodes that did not answer and are not included."),
        ])
    }

    static let getTimeline = Operation(
        "getTimeline", "Main metrics over time",
        detail: "At most \(Timeline.linesMax) lines, as recorded by this node. Values are null where it recorded none.",
        tag: .metrics, role: .read,
        parameters: [.query(TimelineHandlers.range)],
        answers: [
            Answer(
                200, "Values at regular intervals, oldest first.",
                [
                    .json(
                        .object([
                            .required("from", .formatted("date-time"), "Start of the first interval."),
                            .required("step", .component(.duration), "Length of an interval."),
                            .required("lines", .dictionary(of: .array(.nullable(.number))), "By name."),
                        ]))
                ])
        ])

    static let getFigures = Operation(
        "getFigures", "Current state of the cluster",
        detail: "Members that end in Total count since the nodes started.",
        tag: .metrics, role: .read,
        answers: [
            Answer(
                200, "Combined from all nodes that answered.",
                [
                    .json(
                        .object([
                            .required("time", .formatted("date-time"), "When this was collected."),
                            .required("node", .string, "The node that collected it."),
                            .required("cluster", .string, "Its name."),
                            .required("version", .string, "Version of that node."),
                            .required(
                                "health", .object([]), "status, score, and issues with check, state, text and severity."
                            ),
                            .required(
                                "metrics", .object(metricMembers), "What applications reported in the last minute."),
                            Concern.schemaMember,
                            .required("cache", .object([]), "Entries, memory, and operations since the start."),
                            .required("databases", .array(.object([])), "The Redis databases that have keys."),
                            .required("queues", .array(.object([])), "Up to 100 for each node, by name."),
                            .required("queuesComplete", .boolean, "false: some job partitions did not report."),
                            .required("breakers", .array(.object([])), "Up to 200, by name."),
                            .required("members", .array(.object([])), "All nodes, with state, memory and disk."),
                            .required("moving", .integer, "Partitions being moved to another node."),
                            .optional("lastBackupAt", .string, "When the last backup finished."),
                            .required("alerts", .array(.object([])), "Firing alerts."),
                        ]))
                ])
        ])

    static let streamFigures = Operation(
        "streamFigures", "Stream the state of the cluster",
        detail: "A server-sent event every second with the data of GET /v1/metrics/figures: reset first, then figures.",
        tag: .metrics, role: .read,
        answers: [Answer(200, "Until the client leaves.", [Content(type: "text/event-stream", schema: .string)])],
        problems: [.draining, .overloaded])

    private static let healthSchema = Schema.object([
        .required("status", .words(Health.Status.allCases.map(\.rawValue)), "The score in a word."),
        .required("score", .integerWithin(0...100), "100 minus a penalty for each problem."),
        .optional("issues", .array(.string), "A description of each problem."),
        .optional(
            "checks",
            .dictionary(
                of: .object([
                    .required(
                        "status", .words(Health.Check.State.allCases.map(\.rawValue)), "The result of the check."),
                    .required("penalty", .integer, "Points deducted from the score."),
                ])), "Health checks, by name."),
    ])

    // MARK: Events

    private static let eventSchemas: [Schema] = [
        event(
            "request",
            [
                .required("route", .string, "The route pattern, such as /users/{id}; each has its own metrics."),
                .optional("method", .string, "Such as POST. Failures in a row are counted for each method."),
                .required("status", .integerWithin(100...599), "HTTP status of the response."), duration,
            ]),
        event("query", [duration]),
        event(
            "error",
            [
                .required("class", .string, "Such as TypeError."),
                .optional("message", .string, "Truncated to \(MetricEvents.messageMax) characters."),
                .optional("route", .string, "Where it happened."),
            ]),
        event("user", [.required("id", .oneOf([.string, .integer]), "The user's id; only a hash is kept.")]),
        event(
            "operation",
            [
                .required("name", .string, "Name of the service that was called."),
                .required("outcome", .words(MetricEvents.Outcome.allCases.map(\.rawValue)), "Outcome of the call."),
                duration,
            ]),
        event("counter", [name, .optional("value", .number, "Amount to add; 1 by default."), labels]),
        event("gauge", [name, .required("value", .number, "The new value."), labels]),
        event("timing", [name, .required("value", durationSchema, "How long it took."), labels]),
    ]

    private static func event(_ kind: String, _ members: [Schema.Member]) -> Schema {
        .object([.required("kind", .words([kind]), "The kind of event.")] + members)
    }

    private static let durationSchema = Schema.oneOf([.component(.duration), .number])
    private static let duration = Schema.Member.required(
        "duration", durationSchema, "Text with a unit, or a number of seconds.")
    private static let name = Schema.Member.required("name", .string, "Name of your custom metric.")
    private static let labels = Schema.Member.optional(
        "labels", .dictionary(of: .string),
        "At most \(MetricEvents.labelsMax); each combination is a separate series.")

    // MARK: Summary

    private static let summarySchema = Schema.object([
        .required("metrics", .object(metricMembers), "The last minute."),
        .required("health", healthSchema, "The same as GET /api/health."),
        .required("circuitBreakers", .dictionary(of: .object([])), "By name."),
        .required(
            "nodes",
            .array(
                .object([
                    .required("id", .string, "The member."),
                    .required("memoryUsage", .number, "Fraction of its memory limit."),
                ])), "Members that answered."),
        .required("missing", .array(.string), "Members that did not: their figures are not included."),
    ])

    private static let metricMembers: [Schema.Member] = [
        .required("activeUsers", .integer, "Different users of the last five minutes, to about 1 %."),
        .required("requestsPerMinute", .integer, "Requests."),
        .required("avgResponseTime", .number, "Average over all requests."),
        .required("p95ResponseTime", .number, "95 % took no longer."),
        .required("p99ResponseTime", .number, "99 % took no longer."),
        .required("errorRate", .number, "Fraction of requests that failed."),
        .required("errorsPerMinute", .integer, "Failed requests or reported errors, whichever are more."),
        .required("cacheHitRate", .number, "Fraction of cache reads that were hits."),
        .required("memoryUsage", .number, "Memory use of the fullest node."),
        .required(
            "database",
            .object([
                .required("queries", .integer, "Queries."), .required("avgTime", .number, "Average duration."),
                .required("slow", .integer, "Queries that took a second or more."),
            ]), "Reported database queries."),
        .required(
            "operations",
            .dictionary(
                of: .object([
                    .required("calls", .integer, "Calls."), .required("errors", .integer, "Failed calls."),
                    .required("avgTime", .number, "Average duration."),
                ])), "Calls to other services, by name."),
    ]
}
