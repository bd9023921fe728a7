import MetricsEngine
import Reactor
import Web

/// The parameters of `GET /v1/metrics/history`.
struct HistoryQuery {
    enum Series {
        /// A line of the timeline, named as `dashboard:…`.
        case line(String)
        /// `text` is as the caller wrote it, for the other nodes.
        case reported(HistorySelection, text: [UInt8])
    }

    let series: Series
    let from: WallTime?
    /// Milliseconds.
    let step: UInt64
    /// A point counts if it begins within this range.
    let times: ClosedRange<WallTime>

    static let parameters: [Operation.Parameter] = [.query(series), .query(step), .query(from), .query(to)]

    private static let linePrefix = "dashboard:".utf8
    private static let stepMax: UInt64 = 3_600_000
    private static let expectedSeries = """
        requests, queries, errors, or a kind and a name: request:/users/{id}, operation:stripe, counter:orders, \
        gauge:depth, timing:pdf, dashboard:score.
        """

    private static let series = QueryParameter(
        "series", QueryShape(.string, expected: "One of \(expectedSeries)", parse: readSeries),
        "Required: \(expectedSeries)")
    private static let step = QueryParameter(
        "step", QueryShape(.component(.duration), expected: "A multiple of 10s, at most 1h.", parse: readStep),
        "Interval between points: a multiple of 10s (the default).")
    private static let from = QueryParameter("from", .time, "The first point; an hour ago by default.")
    private static let to = QueryParameter("to", .time, "The last point; now by default.")

    init(of exchange: HTTPExchange) throws(Problem) {
        let series = exchange[Self.series]
        let step = exchange[Self.step]
        from = exchange[Self.from]
        let first = from ?? .zero
        let last = exchange[Self.to] ?? .never

        var errors: [Problem.Failure] = []
        if series == nil { errors.append(Self.series.makeError("Missing: \(Self.expectedSeries)")) }
        if case .line = series, let step, !step.isMultiple(of: 60_000) {
            errors.append(Self.step.makeError("A multiple of 1m: dashboard series have one value a minute."))
        }
        if last < first { errors.append(Self.to.makeError("Must not be before from.")) }
        guard let series, errors.isEmpty else { throw Problem(invalid: errors) }

        self.series = series
        self.step = step ?? HistoryPoint.step
        times = first...last
    }

    private static func readSeries(_ value: [UInt8]) -> Series? {
        if value.starts(with: linePrefix), value.count > linePrefix.count {
            return .line(String(decoding: value.dropFirst(linePrefix.count), as: UTF8.self))
        }
        return HistorySelection(value).map { .reported($0, text: value) }
    }

    private static func readStep(_ value: [UInt8]) -> UInt64? {
        guard let time = try? DurationText.parse(value.span).milliseconds, time > 0, time <= stepMax,
            UInt64(time).isMultiple(of: HistoryPoint.step)
        else { return nil }
        return UInt64(time)
    }
}

extension HistorySelection {
    /// Nil: it is none. Words of a later version are none to this one.
    init?(_ bytes: [UInt8]) {
        switch String(decoding: bytes, as: UTF8.self) {
        case "requests": self = .requests
        case "queries": self = .queries
        case "errors": self = .errors
        case let text:
            guard let colon = text.firstIndex(of: ":"),
                let kind = SeriesKey.Kind.allCases.first(where: { "\($0)" == text[..<colon] })
            else { return nil }
            self = .series(kind, name: String(text[text.index(after: colon)...]))
        }
    }

    /// Whether its values are durations, in microseconds.
    var isTimed: Bool {
        switch self {
        case .requests, .queries: true
        case .errors: false
        case .series(let kind, _): kind.isTimed
        }
    }
}
