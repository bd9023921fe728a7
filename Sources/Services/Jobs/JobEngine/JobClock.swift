package import Reactor

/// The clock for a partition's entries (job rule: log time). It never goes back, and setting the machine's clock
/// expires no lease: it follows the monotonic clock, and runs up to 10 % faster or slower to approach the wall clock.
package struct JobClock: Sendable {
    /// Microseconds since 1970. In milliseconds, the correction of a short step would round to zero.
    private var time: UInt64
    /// The reading at `time` of a clock that never steps.
    private var monotonic: MonotonicTime

    /// `wall` is that of the machine's clock, and `last` that of the last entry.
    package init(wall: WallTime, monotonic: MonotonicTime, last: WallTime) {
        time = max(wall, last).milliseconds * 1_000
        self.monotonic = monotonic
    }

    /// Pass nil for `wall` if the wall clock cannot be trusted.
    package mutating func now(wall: WallTime?, monotonic: MonotonicTime) -> WallTime {
        let elapsed = monotonic.since(self.monotonic).milliseconds * 1_000
        self.monotonic = max(self.monotonic, monotonic)
        let expected = time + elapsed
        let correction = elapsed / 10
        time = min(max(wall.map { $0.milliseconds * 1_000 } ?? expected, expected - correction), expected + correction)
        return WallTime(milliseconds: time / 1_000)
    }
}
