import Cluster
import Host
import MetricsEngine
import Reactor
import Web

/// `GET /v1/metrics/application`: each route, service and custom metric that applications reported to any node.
struct ActivityReport: Sendable {
    private(set) var activity = RecentActivity()
    /// Members that did not answer, or whose version does not know the question.
    let missing: [NodeID]

    static let handle: APIRoute.Handler = { service, exchange, _ in
        service.loop.run { [node = service.node] in
            let (documents, missing) = await Metrics.of(node).documents(.init(kind: .activity))
            guard exchange.isAnswerable else { return }
            var json = JSONWriter()
            ActivityReport(documents: documents, missing: missing).write(to: &json)
            exchange.answer(json: json.span)
        }
    }

    init(documents: [[UInt8]], missing: [NodeID]) {
        self.missing = missing
        for document in documents {
            var reader = WireReader(document.span)
            if let more = try? RecentActivity(reading: &reader) { activity += more }
        }
    }

    func write(to json: inout JSONWriter) {
        let all = activity.series
        json.object { json in
            for (name, kind) in [("routes", SeriesKey.Kind.request), ("operations", .operation)] {
                json.array(name) { json in
                    for series in all where series.key.kind == kind {
                        json.object { json in
                            json.member("name", series.key.name)
                            Self.writeDurations(series, errorsAs: "errors", to: &json)
                        }
                    }
                }
            }
            json.object("queries") { Self.writeDurations(activity.queries, errorsAs: "slow", to: &$0) }
            json.array("custom") { json in for series in all { Self.writeIfCustom(series, to: &json) } }
            json.member("missing", texts: missing.map(\.text))
        }
    }

    private static func writeIfCustom(_ series: RecentSeries, to json: inout JSONWriter) {
        func write(_ figures: (inout JSONWriter) -> Void) {
            json.object { json in
                json.member("kind", "\(series.key.kind)")
                json.member("name", series.key.name)
                json.object("labels") { json in
                    for label in series.key.labels { json.member(label.name, label.value) }
                }
                figures(&json)
            }
        }
        switch series.key.kind {
        case .request, .operation: break
        case .timing: write { writeDurations(series, errorsAs: nil, to: &$0) }
        case .gauge:
            write { json in
                json.member("value", series.value)
                json.member("time", time: series.time)
            }
        case .counter:
            write { json in
                json.member("sum", series.minute.sum)
                json.object("lastHour") { $0.member("sum", series.hour.sum) }
            }
        }
    }

    private static func writeDurations(_ series: RecentSeries, errorsAs errors: String?, to json: inout JSONWriter) {
        func write(_ tally: Tally, to json: inout JSONWriter) {
            json.member("count", number: tally.count)
            if let errors { json.member(errors, number: tally.errors) }
            writeTime("average", tally.count > 0 ? tally.average : nil, to: &json)
        }
        write(series.minute, to: &json)
        writeTime("median", series.durations?.percentile(0.5), to: &json)
        writeTime("p95", series.durations?.percentile(0.95), to: &json)
        json.object("lastHour") { write(series.hour, to: &$0) }
    }

    /// In milliseconds. Without any values it is null: 0 would pass for fast.
    private static func writeTime(_ name: String, _ microseconds: Double?, to json: inout JSONWriter) {
        guard let microseconds else { return json.nullMember(name) }
        json.member(name, microseconds.rounded() / 1_000)
    }
}

extension Operation {
    static let getApplicationActivity = Operation(
        "getApplicationActivity", "Routes, queries, services and custom metrics",
        detail: """
            Lists what applications reported to any node within the last hour, and all gauges, by name. Figures \
            outside lastHour cover the last minute. Times are in milliseconds, and null without any values.
            """,
        tag: .metrics, role: .read,
        answers: [
            Answer(
                200, "Combined from all nodes that answered.",
                [
                    .json(
                        .object([
                            .required("routes", .array(namedDurations), "Requests, by route."),
                            .required("operations", .array(namedDurations), "Calls to other services."),
                            .required(
                                "queries", .object(durations(.required("slow", .integer, "Took a second or more."))),
                                "Database queries."),
                            .required("custom", .array(customSeries), "One item for each combination of labels."),
                            .required(
                                "missing", .array(.string),
                                "Nodes that are not included: they did not answer."),
                        ]))
                ])
        ])

    private static let namedDurations = Schema.object(
        [.required("name", .string, "As reported.")] + durations(.required("errors", .integer, "Failures.")))

    private static func durations(_ errors: Schema.Member) -> [Schema.Member] {
        let tally: [Schema.Member] = [
            .required("count", .integer, "How many were reported."), errors,
            .required("average", .nullable(.number), "Average duration."),
        ]
        return tally + [
            .required("median", .nullable(.number), "Half took no longer."),
            .required("p95", .nullable(.number), "95 % took no longer."),
            .required("lastHour", .object(tally), "The last hour."),
        ]
    }

    private static let customSeries = Schema.object([
        .required("kind", .words(["counter", "gauge", "timing"]), "The kind of its events."),
        .required("name", .string, "As reported."),
        .required("labels", .dictionary(of: .string), "As reported."),
        .optional("sum", .nullable(.number), "Counter: the amount added."),
        .optional("value", .number, "Gauge: the latest value."),
        .optional("time", .formatted("date-time"), "Gauge: when it was set."),
        .optional("count", .integer, "Timing: how many were reported."),
        .optional("average", .nullable(.number), "Timing: average duration."),
        .optional("median", .nullable(.number), "Timing: half took no longer."),
        .optional("p95", .nullable(.number), "Timing: 95 % took no longer."),
        .optional("lastHour", .object([]), "A counter's sum, or a timing's count and average."),
    ])
}
