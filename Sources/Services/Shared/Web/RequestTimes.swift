package import Reactor

/// Parses the durations and times in requests.
enum RequestTimes {
    /// A duration with a unit (`30s`), or a bare number of seconds as in Redis.
    static func duration(_ text: Span<UInt8>) -> Interval? {
        (try? DurationText.parse(text)).map { Interval($0) }
    }

    /// Plain decimal digits.
    static func number(_ text: Span<UInt8>) -> Int64? {
        guard (1...18).contains(text.count) else { return nil }
        var number: Int64 = 0
        for index in text.indices {
            guard (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(text[index]) else { return nil }
            number = number * 10 + Int64(text[index] - UInt8(ascii: "0"))
        }
        return number
    }

    /// Converts seconds to an interval. Rounds up, but ignores floating-point noise: 0.045 is 45 ms.
    static func seconds(_ count: Double) -> Interval? {
        guard count >= 0, count <= Double(DurationText.longest.milliseconds / 1_000) else { return nil }
        return .milliseconds((UInt64((count * 1e6).rounded()) + 999) / 1_000)
    }

    static func phrase(_ range: ClosedRange<Interval>) -> String {
        let bounds = [range.lowerBound, range.upperBound].map { $0.text }
        return "a duration such as \"30s\", from \(bounds[0]) to \(bounds[1])"
    }
}

extension JSONShape where Output == Interval {
    /// A duration: text with a unit, or a number of seconds.
    package static func duration(in range: ClosedRange<Interval>) -> JSONShape {
        JSONShape { value, errors in
            guard value.kind == .string || value.kind == .number else {
                errors.add(.wrongType, at: value, "expected \(RequestTimes.phrase(range)), got \(value.kind.phrase)")
                return nil
            }
            let time =
                value.string.map { RequestTimes.duration($0.utf8.span) } ?? value.double.flatMap(RequestTimes.seconds)
            guard let time, range.contains(time) else {
                errors.add(.invalidValue, at: value, "expected \(RequestTimes.phrase(range)), got \(value.excerpt)")
                return nil
            }
            return time
        }
    }
}

extension JSONShape where Output == WallTime {
    /// An RFC 3339 time.
    package static var time: JSONShape {
        .text("a time since 1970 with its zone, such as \"2031-02-28T23:59:59Z\"") { text in
            (try? Timestamp(rfc3339: text.utf8.span)).flatMap { UInt64(exactly: $0.milliseconds) }.map(
                WallTime.init(milliseconds:))
        }
    }
}
