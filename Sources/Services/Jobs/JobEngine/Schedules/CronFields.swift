import Reactor

/// The five fields of a cron expression, as sets of bits.
struct CronFields: Hashable, Sendable {
    private let minutes, hours, days, months, weekdays: UInt64
    /// Both day fields are set, so either may match, as in Vixie's cron.
    private let takesEitherDay: Bool

    private struct Field {
        let name: String
        let range: ClosedRange<Int>
        var words: [String] = []
    }

    private static let fields = [
        Field(name: "minute", range: 0...59), Field(name: "hour", range: 0...23),
        Field(name: "day of the month", range: 1...31),
        Field(
            name: "month", range: 1...12,
            words: [
                "january", "february", "march", "april", "may", "june", "july", "august", "september", "october",
                "november", "december",
            ]),
        Field(
            name: "day of the week", range: 0...7,
            words: ["sunday", "monday", "tuesday", "wednesday", "thursday", "friday", "saturday"]),
    ]
    /// 29 February falls on a given weekday at least every 40 years.
    private static let searchDays = 41 * 366

    /// `end` is the position just past the expression.
    init(_ words: [CronWord], end: Int) throws(Cron.Failure) {
        guard words.count == 5 else {
            let hint = words.count > 5 ? ". Leave out the seconds, the year or the command" : ""
            throw Cron.Failure(
                position: words.count > 5 ? words[5].position : end,
                message: "expected 5 fields (minute, hour, day, month, weekday), got \(words.count)\(hint)")
        }

        var sets: [UInt64] = []
        for (word, field) in zip(words, Self.fields) {
            var set: UInt64 = 0
            for item in word.split(where: { $0 == "," }) { set |= try Self.values(of: item, field) }
            sets.append(set)
        }

        minutes = sets[0]
        hours = sets[1]
        days = sets[2]
        months = sets[3]
        // Sunday is both 0 and 7.
        weekdays = sets[4] | sets[4] >> 7
        takesEitherDay = [words[2], words[4]].allSatisfy { $0.text.first != "*" && $0.text != "?" }
        guard first(from: 0) != nil else { throw words[2].makeError("none of these months has such a day") }
    }

    /// `*`, `a` or `a-b`, with or without `/step`.
    private static func values(of item: CronWord, _ field: Field) throws(Cron.Failure) -> UInt64 {
        let parts = item.split { $0 == "/" }
        let ends = parts[0].split { $0 == "-" }
        guard parts.count <= 2, ends.count <= 2 else {
            throw item.makeError("expected a form like 5, 1-5, */15 or 1-30/2")
        }

        var low = field.range.lowerBound
        var high = field.range.upperBound
        var step = 1
        if parts[0].text != "*", parts[0].text != "?" {
            low = try value(ends[0], field)
            high = ends.count == 2 ? try value(ends[1], field) : parts.count == 2 ? high : low
            if high == 0, low > 0, field.words.count == 7 { high = 7 }
            guard low <= high else { throw item.makeError("a range cannot wrap around: write two, as in 22-23,0-2") }
        }
        if parts.count == 2 {
            guard let number = parts[1].number, 1...field.range.upperBound ~= number else {
                throw parts[1].makeError("expected a step from 1 to \(field.range.upperBound); for more, use @every")
            }
            step = number
        }
        return stride(from: low, through: high, by: step).reduce(0) { $0 | 1 << $1 }
    }

    private static func value(_ word: CronWord, _ field: Field) throws(Cron.Failure) -> Int {
        if let number = word.number, field.range.contains(number) { return number }
        let name = word.text.lowercased()
        if let index = field.words.firstIndex(where: { $0 == name || $0.prefix(3) == name }) {
            return index + field.range.lowerBound
        }
        let names = field.words.first.map { " or a name like \($0.prefix(3))" } ?? ""
        let last = name.drop(while: \.isNumber) == "l" ? "; L for the last day is not supported" : ""
        throw word.makeError(
            "the \(field.name) is \(field.range.lowerBound) to \(field.range.upperBound)\(names)\(last)")
    }

    var hasAllHours: Bool { hours.nonzeroBitCount == 24 }

    /// The first minute that matches, at or after `time`. Both are local, in seconds since 1970.
    func first(from time: Int) -> Int? {
        let start = (max(time, 0) + 59) / 60
        var (day, minute) = start.quotientAndRemainder(dividingBy: 1_440)
        let lastDay = day + Self.searchDays
        while day < lastDay {
            let date = Timestamp.civil(fromDays: day)
            let isMonth = months >> date.month & 1 == 1
            if isMonth, matches(day: date.day, weekday: (day + 4) % 7), let found = firstMinute(from: minute) {
                return (day * 1_440 + found) * 60
            }
            day += isMonth ? 1 : Timestamp.days(in: date.month, of: date.year) - date.day + 1
            minute = 0
        }
        return nil
    }

    private func matches(day: Int, weekday: Int) -> Bool {
        let isDay = days >> day & 1 == 1
        let isWeekday = weekdays >> weekday & 1 == 1
        return takesEitherDay ? isDay || isWeekday : isDay && isWeekday
    }

    /// Minutes since midnight.
    private func firstMinute(from start: Int) -> Int? {
        for hour in start / 60..<24 where hours >> hour & 1 == 1 {
            let skipped = max(0, start - hour * 60)
            if minutes >> skipped != 0 { return hour * 60 + skipped + (minutes >> skipped).trailingZeroBitCount }
        }
        return nil
    }
}

/// A piece of a cron expression that knows its position.
struct CronWord {
    let text: Substring
    /// Starts at 1.
    let position: Int

    init(_ text: String) { self.init(text[...], at: 1) }

    private init(_ text: Substring, at position: Int) {
        self.text = text
        self.position = position
    }

    var number: Int? { text.utf8.allSatisfy { 0x30...0x39 ~= $0 } ? Int(text) : nil }

    /// Keeps empty pieces.
    func split(where isSeparator: (Character) -> Bool) -> [CronWord] {
        var next = position
        return text.split(omittingEmptySubsequences: false, whereSeparator: isSeparator).map { piece in
            defer { next += piece.count + 1 }
            return CronWord(piece, at: next)
        }
    }

    func makeError(_ message: String) -> Cron.Failure { Cron.Failure(position: position, message: message) }
}
