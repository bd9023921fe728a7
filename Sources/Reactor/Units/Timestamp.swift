/// A time in the API: an instant in UTC between the years 0000 and 9999, with millisecond precision.
///
/// The calendar is the proleptic Gregorian one, days of 86,400 seconds, as POSIX and RFC 3339 count. Dates come from
/// days by `civil_from_days` and back by `days_from_civil` (Howard Hinnant, 2013, "chrono-Compatible Low-Level Date
/// Algorithms"): a year starts in March there, so that the leap day is its last, and 400 years are one era of 146,097
/// days.
package struct Timestamp: Hashable, Comparable, Sendable {
    /// 0000-01-01T00:00:00.000Z to 9999-12-31T23:59:59.999Z.
    package static let range: ClosedRange<Int64> = -62_167_219_200_000...253_402_300_799_999

    /// Since 1970.
    package let milliseconds: Int64

    /// `milliseconds`: since 1970, within `range`.
    package init(milliseconds: Int64) {
        precondition(Self.range.contains(milliseconds), "\(milliseconds) ms is outside of the years 0 to 9999")
        self.milliseconds = milliseconds
    }

    /// A time after the year 9999 becomes the end of that year.
    package init(_ time: WallTime) { milliseconds = min(Int64(clamping: time.milliseconds), Self.range.upperBound) }

    package static func < (left: Timestamp, right: Timestamp) -> Bool { left.milliseconds < right.milliseconds }

    package enum Failure: Error, Equatable {
        case malformed
        case noSuchTime
        case noZone

        /// Describes the expected input, for the caller's error body.
        package var detail: String {
            switch self {
            case .malformed: #"expected a time like "2031-02-28T23:59:59.999Z" (RFC 3339)"#
            case .noSuchTime: "expected a day that the calendar has and a time from 00:00:00 to 23:59:59"
            case .noZone: #"expected a time with its zone at the end: "Z" for UTC, or an offset like "+01:00""#
            }
        }
    }

    /// Reads an RFC 3339 time, and what Python, Ruby and PostgreSQL print instead: a space for the `T`, and zones such
    /// as `+0100`, `+01` or ` UTC`. The fraction of a second may be absent or up to nine digits long; it is truncated
    /// to milliseconds. Leap seconds (`:60`) are refused: POSIX time has no number for them.
    package init(rfc3339 text: Span<UInt8>) throws(Failure) {
        guard text.count >= 19, Self.hasSeparators(text), let year = Self.number(text, 0, 4),
            let month = Self.number(text, 5, 2), let day = Self.number(text, 8, 2), let hour = Self.number(text, 11, 2),
            let minute = Self.number(text, 14, 2), let second = Self.number(text, 17, 2)
        else { throw .malformed }
        let (fraction, zone) = try Self.fraction(text)
        let offset = try Self.offset(text, from: zone)
        guard 1...12 ~= month, 1...Self.days(in: month, of: year) ~= day, hour < 24, minute < 60, second < 60 else {
            throw .noSuchTime
        }
        let days = Self.days(year: year, month: month, day: day)
        milliseconds = Int64((days * 86_400 + hour * 3_600 + (minute - offset) * 60 + second) * 1_000 + fraction)
        guard Self.range.contains(milliseconds) else { throw .noSuchTime }
    }

    /// `2031-02-28T23:59:59.999Z`.
    package var rfc3339: InlineArray<24, UInt8> {
        let parts = Parts(milliseconds)
        var text = InlineArray<24, UInt8>(repeating: UInt8(ascii: "Z"))
        text.put(decimal: parts.year, digits: 4, at: 0)
        text[4] = UInt8(ascii: "-")
        text.put(decimal: parts.month, digits: 2, at: 5)
        text[7] = UInt8(ascii: "-")
        text.put(decimal: parts.day, digits: 2, at: 8)
        text[10] = UInt8(ascii: "T")
        Self.putClock(parts, at: 11, in: &text)
        text[19] = UInt8(ascii: ".")
        text.put(decimal: parts.millisecond, digits: 3, at: 20)
        return text
    }

    /// `Sun, 06 Nov 1994 08:49:37 GMT`: the IMF-fixdate of the HTTP `Date` header (RFC 9110 §5.6.7), milliseconds cut
    /// off.
    package var httpDate: InlineArray<29, UInt8> {
        let parts = Parts(milliseconds)
        var text = InlineArray<29, UInt8>(repeating: UInt8(ascii: " "))
        text.put(Self.weekdays.utf8.span.extracting(parts.weekday * 3..<parts.weekday * 3 + 3), at: 0)
        text[3] = UInt8(ascii: ",")
        text.put(decimal: parts.day, digits: 2, at: 5)
        text.put(Self.months.utf8.span.extracting(parts.month * 3 - 3..<parts.month * 3), at: 8)
        text.put(decimal: parts.year, digits: 4, at: 12)
        Self.putClock(parts, at: 17, in: &text)
        text[26] = UInt8(ascii: "G")
        text[27] = UInt8(ascii: "M")
        text[28] = UInt8(ascii: "T")
        return text
    }

    private static let weekdays = "SunMonTueWedThuFriSat"
    private static let months = "JanFebMarAprMayJunJulAugSepOctNovDec"
}

// MARK: - Reading

extension Timestamp {
    private static func hasSeparators(_ text: Span<UInt8>) -> Bool {
        text[4] == UInt8(ascii: "-") && text[7] == UInt8(ascii: "-") && "Tt ".utf8.contains(text[10])
            && text[13] == UInt8(ascii: ":") && text[16] == UInt8(ascii: ":")
    }

    private static func number(_ text: Span<UInt8>, _ start: Int, _ length: Int) -> Int? {
        var value = 0
        for index in start..<start + length {
            guard let digit = decimalDigit(text[index]) else { return nil }
            value = value * 10 + digit
        }
        return value
    }

    /// The milliseconds after the whole second, and where the zone starts.
    private static func fraction(_ text: Span<UInt8>) throws(Failure) -> (milliseconds: Int, end: Int) {
        guard text.count > 19, text[19] == UInt8(ascii: ".") else { return (0, 19) }
        var milliseconds = 0
        var index = 20
        while index < text.count, let digit = decimalDigit(text[index]) {
            if index < 23 { milliseconds = milliseconds * 10 + digit }
            index += 1
        }
        guard 21...29 ~= index else { throw .malformed }
        for _ in index..<max(index, 23) { milliseconds *= 10 }
        return (milliseconds, index)
    }

    /// Minutes ahead of UTC, from the zone that ends the text.
    private static func offset(_ text: Span<UInt8>, from start: Int) throws(Failure) -> Int {
        guard start < text.count else { throw .noZone }
        if ["Z", "z", " UTC"].contains(where: { isTail(of: text, from: start, $0) }) { return 0 }
        let isSpaced = text[start] == UInt8(ascii: " ")
        var index = isSpaced ? start + 1 : start
        let isSigned = index < text.count && "+-".utf8.contains(text[index])
        let sign = isSigned && text[index] == UInt8(ascii: "-") ? -1 : 1
        if isSigned { index += 1 }
        let hasColon = text.count == index + 5 && text[index + 2] == UInt8(ascii: ":")
        // In a query string, a plus that was not encoded arrives as a space.
        guard isSigned || (isSpaced && hasColon), hasColon || [2, 4].contains(text.count - index),
            let hours = number(text, index, 2), hours < 24,
            let minutes = text.count == index + 2 ? 0 : number(text, text.count - 2, 2), minutes < 60
        else { throw .malformed }
        return sign * (hours * 60 + minutes)
    }
}

// MARK: - The calendar

extension Timestamp {
    private struct Parts {
        let year, month, day, hour, minute, second, millisecond: Int
        /// 0 is Sunday.
        let weekday: Int

        init(_ milliseconds: Int64) {
            // Since 1 January 0000, a Saturday: nothing is negative, so that division rounds down.
            let sinceYearZero = Int(milliseconds - Timestamp.range.lowerBound)
            let days = sinceYearZero / 86_400_000
            let rest = sinceYearZero % 86_400_000
            (year, month, day) = Timestamp.civil(fromDays: days + Int(Timestamp.range.lowerBound) / 86_400_000)
            hour = rest / 3_600_000
            minute = rest / 60_000 % 60
            second = rest / 1_000 % 60
            millisecond = rest % 1_000
            weekday = (days + 6) % 7
        }
    }

    private static func putClock<let count: Int>(
        _ parts: Parts, at start: Int, in text: inout InlineArray<count, UInt8>
    ) {
        text.put(decimal: parts.hour, digits: 2, at: start)
        text[start + 2] = UInt8(ascii: ":")
        text.put(decimal: parts.minute, digits: 2, at: start + 3)
        text[start + 5] = UInt8(ascii: ":")
        text.put(decimal: parts.second, digits: 2, at: start + 6)
    }

    package static func days(in month: Int, of year: Int) -> Int {
        switch month {
        case 2: year.isMultiple(of: 4) && (!year.isMultiple(of: 100) || year.isMultiple(of: 400)) ? 29 : 28
        case 4, 6, 9, 11: 30
        default: 31
        }
    }

    /// Days since 1970 (`days_from_civil`). January and February of year 0 belong to the era before.
    package static func days(year: Int, month: Int, day: Int) -> Int {
        let shifted = month <= 2 ? year - 1 : year
        let era = (shifted >= 0 ? shifted : shifted - 399) / 400
        let yearOfEra = shifted - era * 400
        let dayOfYear = (153 * (month > 2 ? month - 3 : month + 9) + 2) / 5 + day - 1
        let dayOfEra = yearOfEra * 365 + yearOfEra / 4 - yearOfEra / 100 + dayOfYear
        return era * 146_097 + dayOfEra - 719_468
    }

    /// The date of a day since 1970 (`civil_from_days`).
    package static func civil(fromDays days: Int) -> (year: Int, month: Int, day: Int) {
        let shifted = days + 719_468
        let era = (shifted >= 0 ? shifted : shifted - 146_096) / 146_097
        let dayOfEra = shifted - era * 146_097
        let yearOfEra = (dayOfEra - dayOfEra / 1_460 + dayOfEra / 36_524 - dayOfEra / 146_096) / 365
        let dayOfYear = dayOfEra - (365 * yearOfEra + yearOfEra / 4 - yearOfEra / 100)
        let monthFromMarch = (5 * dayOfYear + 2) / 153
        let day = dayOfYear - (153 * monthFromMarch + 2) / 5 + 1
        let month = monthFromMarch < 10 ? monthFromMarch + 3 : monthFromMarch - 9
        return (yearOfEra + era * 400 + (month <= 2 ? 1 : 0), month, day)
    }
}
