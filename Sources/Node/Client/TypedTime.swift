import ArgumentParser
import Glibc
import Reactor
import Web

/// The period in which jobs have ended, as an operator types it.
struct EndedOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Only jobs that ended at or after this time: 14:05 in the local zone, 30m ago, or an ISO time.",
            valueName: "time"))
    var endedAfter: String?

    @Option(help: ArgumentHelp("Only jobs that ended before this time.", valueName: "time"))
    var endedBefore: String?

    /// The parameters of a list. It says on standard error how it has understood the times.
    func parameters() throws(CommandFailure) -> [String] {
        let clock = TypedTime(now: Int64(WallClock.now.milliseconds), offset: TypedTime.localOffset)
        let period = try clock.period(after: endedAfter, before: endedBefore)
        let bounds = [("endedAfter", "at or after", period.after), ("endedBefore", "before", period.before)]
            .compactMap { name, words, time in time.map { (name: name, words: words, time: $0) } }
        if !bounds.isEmpty {
            let range = bounds.map { "\($0.words) \(clock.text(of: $0.time))" }.joined(separator: " and ")
            HostProcess.writeToStandardError("jobs that ended \(range)\n")
        }
        return bounds.map { "\($0.name)=\(TypedTime.iso($0.time))" }
    }
}

/// Reads the times that operators type. A pure value; times are milliseconds since 1970.
struct TypedTime {
    let now: Int64
    /// The local zone's lead over UTC at a time.
    let offset: (Int64) -> Int64

    private static let day: Int64 = 86_400_000

    static func localOffset(at time: Int64) -> Int64 {
        var seconds = time_t(time / 1_000)
        var parts = unsafe tm()
        _ = unsafe localtime_r(&seconds, &parts)
        return unsafe Int64(parts.tm_gmtoff) * 1_000
    }

    static func iso(_ time: Int64) -> String {
        let text = Timestamp(milliseconds: time).rfc3339
        return String(copying: text.span)
    }

    /// A time of day means the latest such time. As the end of a period, it is the first one after the start, so that
    /// it may lie in the next minutes.
    func period(after: String?, before: String?) throws(CommandFailure) -> (after: Int64?, before: Int64?) {
        let start = try after.map { text throws(CommandFailure) in try read(text, "--ended-after") { $0.last(by: now) }
        }
        let end = try before.map { text throws(CommandFailure) in
            try read(text, "--ended-before") { times in
                times.prefix(2).first { $0 > start ?? .max } ?? times.last(by: now)
            }
        }
        if let start, let end, end <= start {
            throw CommandFailure(kind: .usage, message: "\(text(of: end)) is not later than \(text(of: start))")
        }
        return (start, end)
    }

    /// `2027-03-28 03:00:00 +02:00`.
    func text(of time: Int64) -> String {
        let minutes = offset(time) / 60_000
        let local = Self.iso(time + offset(time))
        let zone = [abs(minutes) / 60, abs(minutes) % 60].map { "0\($0)".suffix(2) }.joined(separator: ":")
        return "\(local.prefix(10)) \(local.dropFirst(11).prefix(8)) \(minutes < 0 ? "-" : "+")\(zone)"
    }

    /// - Parameter choose: picks among that time of day yesterday and today.
    private func read(_ text: String, _ option: String, choose: ([Int64]) -> Int64?) throws(CommandFailure) -> Int64 {
        let days = [-Self.day, 0].map { Self.iso(now + offset(now) + $0).prefix(10) }
        let clock = text.firstIndex(of: ":") == text.dropFirst().startIndex ? "0" + text : text
        let ago = text.last?.isLetter == true ? DurationText.milliseconds(ofSum: text) : nil
        let time =
            (try? Timestamp(rfc3339: text.utf8.span))?.milliseconds ?? local(text)
            ?? choose(days.compactMap { local("\($0)T\(clock)") }) ?? ago.map { now - Int64($0) }
        guard let time, time >= 0 else {
            let forms = "14:05, 30m for half an hour ago, or 2027-03-28T14:05:00Z"
            throw CommandFailure(kind: .usage, message: "\(option): expected a time such as \(forms)")
        }
        return time
    }

    /// A date without a zone, with or without a time and its seconds.
    private func local(_ text: String) -> Int64? {
        let text = String(text.map { $0 == " " ? "T" : $0 })
        let shown = ["Z", ":00Z", "T00:00:00Z"].lazy.compactMap { try? Timestamp(rfc3339: (text + $0).utf8.span) }.first
        return shown.map { $0.milliseconds - offset($0.milliseconds - offset($0.milliseconds)) }
    }
}

extension [Int64] {
    fileprivate func last(by now: Int64) -> Int64? { last { $0 <= now } }
}
