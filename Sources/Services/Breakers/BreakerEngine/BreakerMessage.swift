import Cluster
import Reactor

/// A message between nodes about breakers. Deadlines are sent as the time remaining, because clocks differ.
enum BreakerMessage {
    /// Sent to the owner, which returns a `BreakerAnswer` for each report.
    case reports([BreakerReport], now: MonotonicTime)
    /// Sent by the owner to every member, which answers with `received`.
    case verdicts([(name: String, verdict: BreakerVerdict)])

    static let received: [UInt8] = [1]
    /// Longest verdict with its name, and longest answer with its probes.
    static let verdictMax = 600
    static let answerMax = 1_100
    /// Bytes of a question or answer. A single report has at most 52 KiB.
    static let pageMax = 56 << 10

    fileprivate enum Kind: UInt8 {
        case verdicts = 2
        case reports = 3
    }
}

/// A node's report to the owner of a breaker.
struct BreakerReport: Hashable, Sendable {
    let name: String
    /// The verdict that the node holds.
    let held: BreakerVerdict
    /// `seconds` are all that it has in its window, not only those that have changed.
    var isWhole = true
    var seconds: [CallWindow.Second] = []
    var settled: [SettledProbe] = []
    var need = ProbeNeed.none
    /// With `need`: probes that the node has. Others that were given to it have never arrived.
    var probes: [UInt32] = []
    var retryAt = MonotonicTime.zero
    var errorClass = ""
}

enum ProbeNeed: UInt8, Comparable, Sendable {
    case none = 0
    /// Callers will probably come.
    case ifFree = 1
    /// A caller was refused.
    case urgent = 2

    static func < (left: ProbeNeed, right: ProbeNeed) -> Bool { left.rawValue < right.rawValue }
}

struct BreakerAnswer: Hashable, Sendable {
    let name: String
    var verdict = BreakerVerdict()
    /// The report was of no use: the node has to tell its whole window.
    var needsWhole = false
    /// Numbers of probes that the node may let through.
    var probes: [UInt32] = []
}

// MARK: - Writing

extension BreakerMessage {
    /// The beginning of a question with reports.
    static func reportsHead(now: MonotonicTime) -> WireWriter {
        var writer = WireWriter()
        writer.append(Kind.reports.rawValue)
        writer.append(now)
        return writer
    }

    static var verdictsHead: WireWriter {
        var writer = WireWriter()
        writer.append(Kind.verdicts.rawValue)
        return writer
    }
}

extension WireWriter {
    /// At most 255 bytes.
    fileprivate mutating func append(short text: String) {
        append(UInt8(text.utf8.count))
        append(raw: Array(text.utf8))
    }

    private mutating func append(_ counts: CallCounts) {
        append(counts.calls)
        append(counts.failures)
        append(counts.slow)
    }

    mutating func append(_ name: String, _ verdict: BreakerVerdict, now: MonotonicTime) {
        append(short: name)
        append(verdict.state.rawValue)
        append(verdict.epoch)
        append(UInt32(clamping: verdict.until.since(now).milliseconds))
        append(verdict.openings)
        append(verdict.lacksProbes)
        append(verdict.counts)
        append(short: verdict.reason)
    }

    mutating func append(_ report: BreakerReport, now: MonotonicTime) {
        append(report.name, report.held, now: now)
        append(report.isWhole)
        append(UInt16(report.seconds.count))
        for second in report.seconds {
            append(second.number)
            let callers = second.callers.busiest(BreakerReport.callersMax)
            append(UInt8(callers.count))
            for (caller, counts) in callers {
                append(caller.rawValue)
                append(counts)
                append(counts.successes)
            }
        }
        append(UInt16(report.settled.count))
        for probe in report.settled {
            append(probe.number)
            append(probe.outcome.rawValue)
        }
        append(report.need.rawValue)
        append(UInt8(report.probes.count))
        for probe in report.probes { append(probe) }
        append(UInt32(clamping: report.retryAt.since(now).milliseconds))
        append(short: report.errorClass)
    }

    mutating func append(_ answer: BreakerAnswer, now: MonotonicTime) {
        append(answer.name, answer.verdict, now: now)
        append(answer.needsWhole)
        append(UInt8(answer.probes.count))
        for probe in answer.probes { append(probe) }
    }
}

extension BreakerReport {
    /// Callers of one second that are told one by one.
    static let callersMax = 16
}

// MARK: - Reading

extension BreakerMessage {
    /// `now`: this node's monotonic clock.
    init(reading bytes: [UInt8], now: MonotonicTime) throws(WireError) {
        var reader = WireReader(bytes.span)
        let kind = try reader.word(Kind.self)
        switch kind {
        case .reports:
            let theirs = try reader.monotonicTime()
            guard theirs < MonotonicTime(milliseconds: 1 << 48) else { throw .invalid }
            var reports: [BreakerReport] = []
            while reader.remaining > 0 { reports.append(try reader.report(now: now)) }
            self = .reports(reports, now: theirs)
        case .verdicts:
            var verdicts: [(name: String, verdict: BreakerVerdict)] = []
            while reader.remaining > 0 { verdicts.append(try reader.verdict(now: now)) }
            self = .verdicts(verdicts)
        }
    }

    static func answers(_ bytes: [UInt8], now: MonotonicTime) throws(WireError) -> [BreakerAnswer] {
        var reader = WireReader(bytes.span)
        var answers: [BreakerAnswer] = []
        while reader.remaining > 0 {
            let (name, verdict) = try reader.verdict(now: now)
            var answer = BreakerAnswer(name: name, verdict: verdict, needsWhole: try reader.flag())
            for _ in 0..<(try reader.number(UInt8.self)) { answer.probes.append(try reader.number()) }
            answers.append(answer)
        }
        return answers
    }
}

extension WireReader {
    fileprivate mutating func short() throws(WireError) -> String {
        let length = Int(try number(UInt8.self))
        return String(decoding: try raw(length), as: UTF8.self)
    }

    private mutating func counts() throws(WireError) -> CallCounts {
        CallCounts(calls: try number(), failures: try number(), slow: try number())
    }

    fileprivate mutating func verdict(now: MonotonicTime) throws(WireError) -> (name: String, verdict: BreakerVerdict) {
        let name = try short()
        var verdict = BreakerVerdict()
        verdict.state = try word()
        guard verdict.state.rawValue <= BreakerState.halfOpen.rawValue else { throw .invalid }
        verdict.epoch = try number()
        // The next one is above it.
        guard verdict.epoch <= UInt64.max / 2 else { throw .invalid }
        let left = Interval(milliseconds: UInt64(try number(UInt32.self)))
        verdict.until = verdict.state == .open ? now + left : .zero
        verdict.openings = try number()
        verdict.lacksProbes = try flag()
        verdict.counts = try counts()
        verdict.reason = try short()
        return (name, verdict)
    }

    fileprivate mutating func report(now: MonotonicTime) throws(WireError) -> BreakerReport {
        let (name, held) = try verdict(now: now)
        var report = BreakerReport(name: name, held: held, isWhole: try flag())
        for _ in 0..<(try number(UInt16.self)) {
            var second = CallWindow.Second(number: try number(), callers: [:])
            for _ in 0..<(try number(UInt8.self)) {
                let caller = CallerID(rawValue: try number())
                var counts = try counts()
                counts.successes = try number()
                second.callers[caller] = counts
            }
            report.seconds.append(second)
        }
        for _ in 0..<(try number(UInt16.self)) {
            report.settled.append(SettledProbe(number: try number(), outcome: try word()))
        }
        report.need = try word()
        for _ in 0..<(try number(UInt8.self)) { report.probes.append(try number()) }
        let left = Interval(milliseconds: UInt64(try number(UInt32.self)))
        report.retryAt = left > .zero ? now + left : .zero
        report.errorClass = try short()
        return report
    }
}
