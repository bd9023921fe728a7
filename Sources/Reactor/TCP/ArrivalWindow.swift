/// Measures how fast a client sends a request, to catch clients that trickle.
///
/// The rate is averaged over whole windows, so shorter pauses are tolerated.
package struct ArrivalWindow {
    /// The bytes received since `start`.
    package var bytes = 0
    private var start: MonotonicTime

    private static let length = Interval.seconds(5)

    package init(now: MonotonicTime = .zero) {
        start = now
    }

    /// Starts a new window, for example after a delay that was not the client's fault.
    package mutating func begin(now: MonotonicTime) {
        bytes = 0
        start = now
    }

    /// Whether fewer than `rateMin` bytes per second arrived in the last window.
    package mutating func isTooSlow(now: MonotonicTime, rateMin: Int) -> Bool {
        guard now >= start + Self.length else { return false }
        let expected = rateMin * Int(now.since(start).milliseconds) / 1_000
        defer { begin(now: now) }
        return bytes < expected
    }
}
