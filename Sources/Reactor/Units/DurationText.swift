/// Durations as people write them: `500ms`, `30s`, `5m`, `24h`, `7d`, or `30` for seconds, as in Redis' `EX`.
///
/// One number, which may have a fraction (`12.5ms`, `0.045`), and at most one unit. No sums (`1h30m`), no sign.
package enum DurationText {
    /// A hundred years. Any instant of ours plus this fits the 48 bits that a `Version` has for milliseconds.
    package static let longest = Duration.milliseconds(36_500 * 86_400_000)

    package enum Failure: Error, Equatable {
        case malformed
        case tooLong

        /// Describes the expected input, for the caller's error body.
        package var detail: String {
            switch self {
            case .malformed: #"expected a number and a unit, like "500ms", "30s", "5m", "24h" or "7d""#
            case .tooLong: #"expected a duration of at most "36500d""#
            }
        }
    }

    package static func parse(_ text: Span<UInt8>) throws(Failure) -> Duration {
        let number = DecimalPrefix(of: text)
        guard number.length > 0 else { throw .malformed }
        let (billionths, end) = try fraction(text, from: number.length)
        let unit = units.first { end == text.count ? $0.name == "s" : isTail(of: text, from: end, $0.name) }
        guard let unit else { throw .malformed }
        guard let value = number.value, value <= longest.milliseconds / unit.milliseconds else { throw .tooLong }
        let whole = Duration.milliseconds(Int64(value) * unit.milliseconds)
        guard billionths > 0 else { return whole }
        let duration = whole + .nanoseconds(billionths * unit.milliseconds / 1_000)
        guard duration <= longest else { throw .tooLong }
        return duration
    }

    /// Go's spelling, which QStash and other schedulers use: `1h30m3s`.
    package static func milliseconds(ofSum text: String) -> UInt64? {
        var rest: Substring = text[...]
        var total: UInt64 = 0
        repeat {
            let length = rest.prefix { !$0.isLetter }.count
            let part = String(rest.prefix(length + rest.dropFirst(length).prefix(while: \.isLetter).count))
            guard let time = try? parse(part.utf8.span).milliseconds else { return nil }
            rest = rest.dropFirst(part.count)
            total = total + UInt64(time)
        } while !rest.isEmpty && total <= longest.milliseconds
        return total <= longest.milliseconds ? total : nil
    }

    /// Parses the digits after a decimal point at `start`, if there is one. Digits after the ninth are cut off.
    private static func fraction(_ text: Span<UInt8>, from start: Int) throws(Failure) -> (billionths: Int64, end: Int)
    {
        guard start < text.count, text[start] == UInt8(ascii: ".") else { return (0, start) }
        var billionths: Int64 = 0
        var weight: Int64 = 100_000_000
        var end: Int = start + 1
        while end < text.count, let digit = decimalDigit(text[end]) {
            billionths += Int64(digit) * weight
            weight = weight / 10
            end += 1
        }
        guard end > start + 1 else { throw .malformed }
        return (billionths, end)
    }

    /// Formats a duration for display, truncated to its two largest units: `1m 27s`, `2h`, `350ms`.
    package static func approximate(milliseconds: UInt64) -> String {
        let time = Int64(clamping: milliseconds)
        guard let index = units.dropLast().firstIndex(where: { time >= $0.milliseconds }) else { return "\(time)ms" }
        let large = units[index]
        let small = units[index + 1]
        let rest = small.name == "ms" ? 0 : time % large.milliseconds / small.milliseconds
        return "\(time / large.milliseconds)\(large.name)" + (rest > 0 ? " \(rest)\(small.name)" : "")
    }

    /// Formats a measured time for display: `0.4 ms`, `2.5 s`, `1m 27s`.
    package static func measured(milliseconds: Double) -> String {
        func tenths(_ value: Double) -> String { "\((value * 10).rounded() / 10)" }
        guard milliseconds >= 1_000 else { return tenths(milliseconds) + " ms" }
        guard milliseconds >= 60_000 else { return tenths(milliseconds / 1_000) + " s" }
        return approximate(milliseconds: UInt64(min(milliseconds, Double(longest.milliseconds))))
    }

    /// `approximate` for a duration as an API writes it: `87475ms` becomes `1m 27s`. Other text stays as it is.
    package static func approximate(_ text: String) -> String {
        guard let duration = try? parse(text.utf8.span) else { return text }
        return duration == .zero ? "0s" : approximate(milliseconds: UInt64(duration.milliseconds))
    }

    /// The shortest exact spelling: the largest unit that divides it. Parts of a millisecond round up, so that a wait
    /// that was rendered is never short. The value is clamped between zero and `longest`, because the difference
    /// between two clocks can fall outside that range.
    package static func render(_ duration: Duration) -> String {
        let milliseconds = min(max(duration, .zero), longest).milliseconds
        guard milliseconds > 0 else { return "0s" }
        for unit in units where milliseconds.isMultiple(of: unit.milliseconds) {
            return "\(milliseconds / unit.milliseconds)\(unit.name)"
        }
        return "\(milliseconds)ms"
    }

    /// Largest first.
    private static let units: [(name: String, milliseconds: Int64)] = [
        ("d", 86_400_000), ("h", 3_600_000), ("m", 60_000), ("s", 1_000), ("ms", 1),
    ]
}

extension Duration {
    /// In milliseconds, rounded up. Up to 292 million years; beyond, it traps.
    package var milliseconds: Int64 {
        let attosecondsPerMillisecond: Int64 = 1_000_000_000_000_000
        let (seconds, attoseconds) = components
        let whole = attoseconds / attosecondsPerMillisecond
        let part = attoseconds % attosecondsPerMillisecond
        return seconds * 1_000 + whole + (part > 0 ? 1 : 0)
    }
}
