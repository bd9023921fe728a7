import Reactor

/// The recent rate of commands per second, from periodic samples of a counter. Used on its loop.
final class CommandRate: @unchecked Sendable {
    // Used on its loop only; other threads at most carry the reference back to it.

    /// The rate is averaged over at most this many samples.
    private static let samplesMax = 16
    private var samples: [(time: MonotonicTime, calls: UInt64)] = []

    func add(calls: UInt64, at time: MonotonicTime) {
        samples.append((time, calls))
        if samples.count > Self.samplesMax { samples.removeFirst() }
    }

    var perSecond: UInt64 {
        guard let first = samples.first, let last = samples.last, last.time > first.time else { return 0 }
        return (last.calls &- first.calls) * 1_000 / last.time.since(first.time).milliseconds
    }
}
