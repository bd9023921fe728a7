package import Reactor

/// A cron expression: five fields, a name like `@daily`, or `@every 90s` (docs/schedules.md).
package struct Cron: Hashable, Sendable {
    package struct Failure: Error, Hashable, CustomStringConvertible {
        /// The 1-based position of the character where the error begins.
        package let position: Int
        let message: String

        package var description: String { "at position \(position): \(message)" }
    }

    private enum Form: Hashable, Sendable {
        /// Counted from 1970.
        case interval(Interval)
        case calendar(CronFields)
    }

    private let form: Form

    package static let lengthMax = 512
    private static let names = [
        "@yearly": "0 0 1 1 *", "@annually": "0 0 1 1 *", "@monthly": "0 0 1 * *", "@weekly": "0 0 * * 0",
        "@daily": "0 0 * * *", "@midnight": "0 0 * * *", "@hourly": "0 * * * *",
    ]

    package init(_ text: String) throws(Failure) {
        guard text.utf8.count <= Self.lengthMax else {
            throw Failure(
                position: Self.lengthMax + 1, message: "an expression has at most \(Self.lengthMax) characters")
        }
        let words = CronWord(text).split { $0.isWhitespace }.filter { !$0.text.isEmpty }
        guard let first = words.first, first.text.hasPrefix("@") else {
            form = .calendar(try CronFields(words, end: text.count + 1))
            return
        }

        if first.text.lowercased() == "@every" {
            let duration = words.dropFirst().map(\.text).joined()
            guard let interval = try? DurationText.parse(duration.utf8.span).milliseconds, interval >= 1_000 else {
                throw (words.dropFirst().first ?? first).makeError(
                    "expected a duration of at least 1s, as in @every 90s")
            }
            form = .interval(.milliseconds(UInt64(interval)))
            return
        }

        guard let fields = Self.names[first.text.lowercased()] else {
            throw first.makeError("expected @hourly, @daily, @weekly, @monthly, @yearly or @every")
        }
        guard words.count == 1 else { throw words[1].makeError("nothing may follow \(first.text)") }
        self = try Cron(fields)
    }

    /// The first tick after `time`.
    package func next(after time: WallTime, in zone: ZoneRules) -> WallTime? {
        guard time.milliseconds < UInt64(Timestamp.range.upperBound) else { return nil }
        switch form {
        case .interval(let interval): return time.next(onGrid: interval)
        case .calendar(let fields):
            return Self.next(of: fields, after: Int(time.wholeSeconds), in: zone).map {
                WallTime(milliseconds: UInt64($0) * 1_000)
            }
        }
    }

    /// The first `count` ticks after `time`.
    package func ticks(_ count: Int, after time: WallTime, in zone: ZoneRules) -> [WallTime] {
        Array(sequence(first: time) { next(after: $0, in: zone) }.dropFirst().prefix(count))
    }

    /// Walks through the periods in which the zone's offset stays the same. All in seconds.
    ///
    /// With fixed hours, a local time that the clocks skip fires at the jump, and one that they repeat fires once. With
    /// all hours, ticks follow real time, or `*/5 * * * *` would pause for an hour each autumn.
    private static func next(of fields: CronFields, after time: Int, in zone: ZoneRules) -> Int? {
        // Early enough to notice clocks that have just gone back.
        var start = time - 2 * 86_400
        // The first local time that the clocks have not shown yet.
        var unseen: Int?
        while true {
            let offset = zone.offset(at: start)
            if let unseen, start > time, let local = fields.first(from: unseen), local < start + offset { return start }
            guard let local = fields.first(from: max(max(start, time + 1) + offset, unseen ?? .min)) else { return nil }
            guard let end = zone.transition(after: start), local - offset >= end else { return local - offset }
            if !fields.hasAllHours { unseen = max(unseen ?? .min, end + offset) }
            start = end
        }
    }
}
