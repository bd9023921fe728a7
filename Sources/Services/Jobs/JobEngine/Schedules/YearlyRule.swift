import Reactor

/// The POSIX TZ string on the last line of a TZif file, such as `CET-1CEST,M3.5.0,M10.5.0/3` (RFC 8536 §3.3). Offsets
/// are seconds ahead of UTC, and times seconds since 1970.
struct YearlyRule: Sendable {
    private enum Day: Sendable {
        /// `Jn`: 1 to 365, never 29 February.
        case julian(Int)
        /// `n`: 0 to 365.
        case ofYear(Int)
        /// `Mm.w.d`; week 5 is the last.
        case weekday(month: Int, week: Int, Int)

        /// Days since 1970.
        func number(in year: Int) -> Int {
            let newYear = Timestamp.days(year: year, month: 1, day: 1)
            switch self {
            case .julian(let day): return newYear + day - 1 + (day >= 60 ? Timestamp.days(in: 2, of: year) - 28 : 0)
            case .ofYear(let day): return newYear + day
            case .weekday(let month, let week, let weekday):
                let first = Timestamp.days(year: year, month: month, day: 1)
                let day = ((weekday - first - 4) % 7 + 7) % 7 + 7 * (week - 1)
                return first + (day < Timestamp.days(in: month, of: year) ? day : day - 7)
            }
        }
    }

    private struct Change: Sendable {
        let day: Day
        /// Seconds after midnight, by the clocks before the change.
        let time: Int
    }

    private let standard: Int
    private let summer: (offset: Int, start: Change, end: Change)?

    /// An offset is at most a day, as in POSIX. Only the time of a change may be up to a week (RFC 8536 §3.3.1).
    private static let offsetHoursMax = 24
    private static let changeHoursMax = 167

    func offset(at time: Int) -> Int { changes(around: time).last { $0.time <= time }?.offset ?? standard }

    func transition(after time: Int) -> Int? { changes(around: time).first { $0.time > time }?.time }

    /// Ascending. Changes at the same moment keep their order, which makes summer time all year work.
    private func changes(around time: Int) -> [(time: Int, offset: Int)] {
        guard let (offset, start, end) = summer else { return [] }
        let year = Timestamp.civil(fromDays: time / 86_400).year
        return (year - 2...year + 2).flatMap { year in
            [
                (time: start.day.number(in: year) * 86_400 + start.time - standard, offset: offset),
                (time: end.day.number(in: year) * 86_400 + end.time - offset, offset: standard),
            ].sorted { $0.time < $1.time }
        }
    }

    init?(_ text: ArraySlice<UInt8>) {
        var text = text
        guard text.skipName(), let west = text.takeClock(hoursMax: Self.offsetHoursMax) else { return nil }
        standard = -west
        guard !text.isEmpty else {
            summer = nil
            return
        }
        guard text.skipName(),
            let summerWest = text.first == UInt8(ascii: ",")
                ? west - 3_600 : text.takeClock(hoursMax: Self.offsetHoursMax),
            let start = Self.parseChange(&text), let end = Self.parseChange(&text), text.isEmpty
        else { return nil }
        summer = (-summerWest, start, end)
    }

    private static func parseChange(_ text: inout ArraySlice<UInt8>) -> Change? {
        guard text.skip(",") else { return nil }
        let day: Day?
        if text.skip("M") {
            guard let month = text.takeNumber(1...12), text.skip("."), let week = text.takeNumber(1...5), text.skip(".")
            else { return nil }
            day = text.takeNumber(0...6).map { .weekday(month: month, week: week, $0) }
        } else {
            day = text.skip("J") ? text.takeNumber(1...365).map(Day.julian) : text.takeNumber(0...365).map(Day.ofYear)
        }
        guard let day, let time = text.skip("/") ? text.takeClock(hoursMax: changeHoursMax) : 7_200 else { return nil }
        return Change(day: day, time: time)
    }
}

extension ArraySlice<UInt8> {
    fileprivate mutating func skip(_ character: Unicode.Scalar) -> Bool {
        guard first == UInt8(ascii: character) else { return false }
        removeFirst()
        return true
    }

    /// `CET` or `<+1030>`.
    fileprivate mutating func skipName() -> Bool {
        let isQuoted = skip("<")
        let length = prefix { isQuoted ? $0 != UInt8(ascii: ">") : 0x61...0x7A ~= $0 | 0x20 }.count
        removeFirst(length)
        return length > 0 && (!isQuoted || skip(">"))
    }

    fileprivate mutating func takeNumber(_ range: ClosedRange<Int>) -> Int? {
        let digits = prefix(3).prefix { 0x30...0x39 ~= $0 }
        removeFirst(digits.count)
        let number = digits.reduce(0) { $0 * 10 + Int($1 - 0x30) }
        return !digits.isEmpty && range.contains(number) ? number : nil
    }

    /// `[+-]h[:mm[:ss]]`, in seconds.
    fileprivate mutating func takeClock(hoursMax: Int) -> Int? {
        let sign = skip("+") || !skip("-") ? 1 : -1
        guard let hours = takeNumber(0...hoursMax), let minutes = skip(":") ? takeNumber(0...59) : 0,
            let seconds = skip(":") ? takeNumber(0...59) : 0
        else { return nil }
        return sign * (hours * 3_600 + minutes * 60 + seconds)
    }
}
