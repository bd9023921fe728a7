package import Reactor

/// The time after a long stall in which clients' changes are refused: they may have waited in their sockets, and their
/// clients may have repeated them at other nodes (cache rule: stalls). Input that had arrived by the window's end stays
/// stale for ever, however late its turn comes.
package struct StaleWindow: Sendable {
    /// Changes that waited behind a shorter stall still run. The promise is 2 s; the rest is margin.
    private static let stallMax = Interval.seconds(3)
    /// Requests that are read this soon after a stall count as sent during it.
    private static let length = Interval.milliseconds(100)

    /// When the latest window closes, or has closed. It never decreases.
    private var end = MonotonicTime.zero
    /// The window stays open beyond `end`, until the node trusts itself again.
    private var awaitsTrust = false

    package init() {}

    package mutating func stalled(for idle: Interval, at now: MonotonicTime, isAlone: Bool) {
        if idle > Self.stallMax, !isAlone { end = now + Self.length }
        if now < end { awaitsTrust = true }
    }

    package mutating func trusted(at now: MonotonicTime) {
        if awaitsTrust { end = max(end, now) }
        awaitsTrust = false
    }

    /// Whether a change that arrived at this time is refused.
    package func isStale(since arrival: MonotonicTime) -> Bool { awaitsTrust || arrival < end }
}
