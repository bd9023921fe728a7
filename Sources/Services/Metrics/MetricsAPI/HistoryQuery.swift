import MetricsEngine
import Reactor
import Web

/// The parameters of `GET /v1/metrics/history`, each read and each fault kept.
struct HistoryQuery {
    enum Name: String, CaseIterable {
        case series, step, from, to
    }

    private(set) var selection = HistorySelection.requests
    /// The line of the timeline that `series=dashboard:…` names instead.
    private(set) var line: String?
    private(set) var from: WallTime?
    /// As the caller wrote it, for the other nodes.
    private(set) var series = [UInt8]()
    /// Milliseconds.
    private(set) var step = HistoryPoint.step
    /// A point counts if it begins within this range.
    private(set) var times: ClosedRange<WallTime> = .zero...WallTime.never
    private(set) var faults: [Problem.Fault] = []

    private static let linePrefix = "dashboard:".utf8
    private static let stepMax: UInt64 = 3_600_000
    private static let expectedSeries = """
        requests, queries, errors, or a kind and a name: request:/users/{id}, operation:stripe, counter:orders, \
        gauge:depth, timing:pdf, dashboard:score.
        """

    init(_ query: Span<UInt8>) {
        var fields = QueryFields(query)
        if let series = fields.bytes("series") {
            readSeries(series)
        } else {
            fault(.series, "Missing: \(Self.expectedSeries)")
        }
        let stepText = fields.bytes("step")
        if let stepText { readStep(stepText) }
        from = fields.bytes("from").flatMap { time(.from, $0) }
        let to = fields.bytes("to").flatMap { time(.to, $0) } ?? .never
        faults += fields.allFaults
        if line != nil, stepText != nil, !step.isMultiple(of: 60_000) {
            fault(.step, "A multiple of 1m: dashboard series have one value a minute.")
        }
        let first = from ?? .zero
        if first <= to { times = first...to } else { fault(.to, "Must not be before from.") }
    }

    private mutating func readSeries(_ value: [UInt8]) {
        if value.starts(with: Self.linePrefix), value.count > Self.linePrefix.count {
            line = String(decoding: value.dropFirst(Self.linePrefix.count), as: UTF8.self)
            return
        }
        guard let selection = HistorySelection(value) else { return fault(.series, "One of \(Self.expectedSeries)") }
        self.selection = selection
        series = value
    }

    private mutating func readStep(_ value: [UInt8]) {
        guard let time = try? DurationText.parse(value.span).milliseconds, time > 0, time <= Self.stepMax,
            UInt64(time).isMultiple(of: HistoryPoint.step)
        else { return fault(.step, "A multiple of 10s, at most 1h.") }
        step = UInt64(time)
    }

    private mutating func time(_ name: Name, _ value: [UInt8]) -> WallTime? {
        do throws(Timestamp.Fault) {
            return WallTime(milliseconds: UInt64(max(0, try Timestamp(rfc3339: value.span).milliseconds)))
        } catch {
            fault(name, error.detail)
            return nil
        }
    }

    private mutating func fault(_ name: Name, _ detail: String) {
        faults.append(Problem.Fault(parameter: name.rawValue, detail))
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
