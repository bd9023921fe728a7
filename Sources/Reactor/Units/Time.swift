/// A reading of this process's monotonic clock, which never jumps. It means nothing to another process.
package typealias MonotonicTime = Time<MonotonicClock>

/// A time since 1970. The wall clock may step in either direction, and differs between machines.
package typealias WallTime = Time<WallClock>

/// A point in time on one clock. The compiler refuses to compare or subtract the times of different clocks.
///
/// Arithmetic stops at `zero` and at `never`, like that of `Interval`.
@usableFromInline
package struct Time<Clock>: MillisecondCount {
    @usableFromInline package let milliseconds: UInt64

    @inlinable package init(milliseconds: UInt64) { self.milliseconds = milliseconds }

    /// No reading of the clock is earlier.
    @inlinable package static var zero: Self { Self(milliseconds: 0) }
    /// The clock never gets here.
    @inlinable package static var never: Self { Self(milliseconds: .max) }

    /// Zero if `start` is later.
    @inlinable package func since(_ start: Self) -> Interval {
        Interval(milliseconds: milliseconds) - Interval(milliseconds: start.milliseconds)
    }

    /// The last multiple of `grid` that is not after this time.
    @inlinable package func rounded(downTo grid: Interval) -> Self {
        Self(milliseconds: milliseconds &- milliseconds % grid.milliseconds)
    }

    @inlinable package func rounded(upTo grid: Interval) -> Self {
        (self + (grid - .milliseconds(1))).rounded(downTo: grid)
    }

    /// The first multiple of `grid` after this time.
    @inlinable package func next(onGrid grid: Interval) -> Self { rounded(downTo: grid) + grid }

    @inlinable package static func == (left: Self, right: Self) -> Bool { left.milliseconds == right.milliseconds }
    @inlinable package static func < (left: Self, right: Self) -> Bool { left.milliseconds < right.milliseconds }

    @inlinable package static func + (time: Self, interval: Interval) -> Self {
        Self(milliseconds: (Interval(milliseconds: time.milliseconds) + interval).milliseconds)
    }

    @inlinable package static func - (time: Self, interval: Interval) -> Self {
        Self(milliseconds: (Interval(milliseconds: time.milliseconds) - interval).milliseconds)
    }

    @inlinable package static func += (time: inout Self, interval: Interval) { time = time + interval }
    @inlinable package static func -= (time: inout Self, interval: Interval) { time = time - interval }
}
