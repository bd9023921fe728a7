/// A time or an interval. Files, messages and SQL hold either as a plain number of milliseconds.
@usableFromInline
package protocol MillisecondCount: Hashable, Comparable, Sendable, CustomStringConvertible {
    var milliseconds: UInt64 { get }

    init(milliseconds: UInt64)
}

extension MillisecondCount {
    /// Rounded down.
    @inlinable package var wholeSeconds: UInt64 { milliseconds / 1_000 }

    @usableFromInline package var description: String { "\(milliseconds)" }
}

/// A length of time. Arithmetic stops at `zero` and at `max`, so a wrong clock or a peer's number cannot trap.
///
/// Swift's `Duration` takes two words, and a division of 128 bits to become milliseconds.
@usableFromInline
package struct Interval: MillisecondCount {
    @usableFromInline package let milliseconds: UInt64

    @inlinable package init(milliseconds: UInt64) { self.milliseconds = milliseconds }

    /// Rounds up. A negative duration becomes zero.
    package init(_ duration: Duration) { milliseconds = UInt64(clamping: duration.milliseconds) }

    @inlinable package static var zero: Self { Self(milliseconds: 0) }
    @inlinable package static var max: Self { Self(milliseconds: .max) }

    @inlinable package static func milliseconds(_ count: UInt64) -> Self { Self(milliseconds: count) }
    @inlinable package static func seconds(_ count: UInt64) -> Self { Self(milliseconds: 1_000) * count }
    @inlinable package static func minutes(_ count: UInt64) -> Self { Self(milliseconds: 60_000) * count }
    @inlinable package static func hours(_ count: UInt64) -> Self { Self(milliseconds: 3_600_000) * count }
    @inlinable package static func days(_ count: UInt64) -> Self { Self(milliseconds: 86_400_000) * count }

    package static func random(in range: ClosedRange<Self>, using random: inout some RandomNumberGenerator) -> Self {
        Self(milliseconds: .random(in: range.lowerBound.milliseconds...range.upperBound.milliseconds, using: &random))
    }

    /// As settings and the API write it, such as `30s`.
    package var text: String { DurationText.render(.milliseconds(Int64(clamping: milliseconds))) }

    @inlinable package static func == (left: Self, right: Self) -> Bool { left.milliseconds == right.milliseconds }
    @inlinable package static func < (left: Self, right: Self) -> Bool { left.milliseconds < right.milliseconds }

    @inlinable package static func + (left: Self, right: Self) -> Self {
        let (sum, overflows) = left.milliseconds.addingReportingOverflow(right.milliseconds)
        return Self(milliseconds: overflows ? .max : sum)
    }

    @inlinable package static func - (left: Self, right: Self) -> Self {
        Self(milliseconds: left.milliseconds &- min(left.milliseconds, right.milliseconds))
    }

    @inlinable package static func * (interval: Self, factor: UInt64) -> Self {
        let (product, overflows) = interval.milliseconds.multipliedReportingOverflow(by: factor)
        return Self(milliseconds: overflows ? .max : product)
    }

    @inlinable package static func * (factor: UInt64, interval: Self) -> Self { interval * factor }

    @inlinable package static func / (interval: Self, divisor: UInt64) -> Self {
        Self(milliseconds: interval.milliseconds / divisor)
    }

    @inlinable package static func += (left: inout Self, right: Self) { left = left + right }
    @inlinable package static func -= (left: inout Self, right: Self) { left = left - right }
}
