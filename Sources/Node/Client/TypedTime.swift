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

    /// A time of day means the latest such time. As the end of a period, it lies on the day of the start, or within
    /// twelve hours across midnight. So two swapped times are refused, and do not become almost a day.
    func period(after: String?, before: String?) throws(CommandFailure) -> (after: Int64?, before: Int64?) {
        let start = try after.map { text throws(CommandFailure) in try read(text, "--ended-after", since: nil) }
        let end = try before.map { text throws(CommandFailure) in try read(text, "--ended-before", since: start) }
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

    private func read(_ text: String, _ option: String, since start: Int64?) throws(CommandFailure) -> Int64 {
        let length = text.hasSuffix(" ago") ? String(text.dropLast(4)) : text
        let ago = length.last?.isLetter == true ? DurationText.milliseconds(ofSum: length) : nil
        let time = Self.zoned(text) ?? local(text) ?? timeOfDay(text, since: start) ?? ago.map { now - Int64($0) }
        guard let time, time >= 0 else {
            let forms = "14:05, 30m for half an hour ago, or 2027-03-28T14:05:00Z"
            throw CommandFailure(kind: .usage, message: "\(option): expected a time such as \(forms)")
        }
        return time
    }

    private func timeOfDay(_ text: String, since start: Int64?) -> Int64? {
        let clock = text.firstIndex(of: ":") == text.dropFirst().startIndex ? "0" + text : text
        func onDay(of time: Int64) -> Int64? { local("\(Self.iso(time + offset(time)).prefix(10))T\(clock)") }
        guard let start else { return onDay(of: now).flatMap { $0 <= now ? $0 : onDay(of: now - Self.day) } }
        return onDay(of: start + Self.day).flatMap { $0 - start <= Self.day / 2 ? $0 : onDay(of: start) }
    }

    /// An ISO time with its zone, with or without seconds.
    private static func zoned(_ text: String) -> Int64? {
        let withSeconds = "\(text.prefix(16)):00\(text.dropFirst(16))"
        return ((try? Timestamp(rfc3339: text.utf8.span)) ?? (try? Timestamp(rfc3339: withSeconds.utf8.span)))?
            .milliseconds
    }

    /// A date without a zone, with or without a time and its seconds.
    private func local(_ text: String) -> Int64? {
        let text = String(text.map { $0 == " " ? "T" : $0 })
        let shown = ["Z", ":00Z", "T00:00:00Z"].lazy.compactMap { try? Timestamp(rfc3339: (text + $0).utf8.span) }.first
        return shown.map { $0.milliseconds - offset($0.milliseconds - offset($0.milliseconds)) }
    }
}
