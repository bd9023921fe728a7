import Synchronization

/// How often a token may be used.
package struct RateLimit: Hashable, Sendable {
    /// The sustained rate.
    package let perSecond: Int
    /// The number of uses allowed at once after a pause.
    package let burst: Int

    package init(perSecond: Int, burst: Int) {
        self.perSecond = perSecond
        self.burst = burst
    }

    package static let max = 1_000_000
}

/// Enforces one token's `RateLimit` with GCRA, the generic cell rate algorithm (ITU-T I.371).
///
/// The only state is the time at which the limit would be fully available again. Each use advances it by `interval`,
/// and a use that would push it more than a burst ahead is refused. The whole node shares one atomic. Splitting the
/// limit among loops would give a client only a fraction of its rate if its connections happened to be on one loop, and
/// only tokens with a limit pay for the traffic between cores.
package final class RateLimiter: Sendable {
    let limit: RateLimit
    /// Nanoseconds between two uses at the full rate.
    private let interval: UInt64
    /// How far ahead of the present a burst may move `availableAt`.
    private let tolerance: UInt64
    private let availableAt = Atomic<UInt64>(0)

    init(_ limit: RateLimit) {
        precondition((1...RateLimit.max).contains(limit.perSecond) && (1...RateLimit.max).contains(limit.burst))
        self.limit = limit
        interval = 1_000_000_000 / UInt64(limit.perSecond)
        tolerance = interval * UInt64(limit.burst)
    }

    /// Counts one use at `now` (monotonic nanoseconds) and returns nil. If the limit is reached, counts nothing and
    /// returns the nanoseconds to wait.
    package func acquire(now: UInt64) -> UInt64? {
        var seen = availableAt.load(ordering: .relaxed)
        while true {
            let next = max(seen, now) + interval
            guard next - now <= tolerance else { return next - now - tolerance }
            let (done, present) = availableAt.weakCompareExchange(
                expected: seen, desired: next, ordering: .relaxed)
            if done { return nil }
            seen = present
        }
    }
}
