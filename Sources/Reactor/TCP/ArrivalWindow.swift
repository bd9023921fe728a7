/// Measures how fast a client sends a request, to catch clients that trickle. Times are monotonic milliseconds.
///
/// The rate is averaged over whole windows, so shorter pauses are tolerated.
package struct ArrivalWindow {
    /// The bytes received since `start`.
    package var bytes = 0
    private var start: UInt64

    private static let length: UInt64 = 5_000

    package init(now: UInt64 = 0) {
        start = now
    }

    /// Starts a new window, for example after a delay that was not the client's fault.
    package mutating func begin(now: UInt64) {
        bytes = 0
        start = now
    }

    /// Whether fewer than `rateMin` bytes per second arrived in the last window.
    package mutating func isTooSlow(now: UInt64, rateMin: Int) -> Bool {
        guard now >= start + Self.length else { return false }
        let expected = rateMin * Int(now - start) / 1_000
        defer { begin(now: now) }
        return bytes < expected
    }
}
