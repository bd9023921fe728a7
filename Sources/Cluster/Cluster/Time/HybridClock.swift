package import Reactor

/// The time and node of a write. Versions order all writes to a key.
///
/// `time` is a hybrid logical clock (Kulkarni et al., 2014, "Logical Physical Clocks"): milliseconds since 1970 in the
/// upper 48 bits, a counter in the lower 16. Ties between nodes go to the higher `node`.
package struct Version: Hashable, Comparable, Sendable {
    package let time: UInt64
    package let node: UInt16

    package static let zero = Version(time: 0, node: 0)

    package init(time: UInt64, node: UInt16) {
        self.time = time
        self.node = node
    }

    package init(milliseconds: UInt64, counter: UInt16, node: UInt16) {
        precondition(milliseconds < 1 << 48, "\(milliseconds) ms do not fit 48 bits")
        self.init(time: milliseconds << 16 | UInt64(counter), node: node)
    }

    package var milliseconds: UInt64 { time >> 16 }

    package var counter: UInt16 { UInt16(truncatingIfNeeded: time) }

    package static func < (left: Version, right: Version) -> Bool {
        (left.time, left.node) < (right.time, right.node)
    }
}

/// Issues stamps that always increase, even when the wall clock steps back, and exceed every stamp merged from a peer.
///
/// The 65,537th stamp in one millisecond carries into the milliseconds, so its time is one ahead of the wall clock.
/// This follows the paper (whose bound on drift counts events, not time), keeps the order correct, and ends when the
/// wall clock catches up. To reach `aheadMax` this way, a node would have to stamp 65 million events a second for a
/// second.
package struct HybridClock: Sendable {
    /// A stamp from a clock further ahead of ours than this is refused, or its writes would win over all others
    /// (cache rule: clock skew).
    package static let aheadMax = Interval.milliseconds(500)

    package let node: UInt16
    /// The highest time issued or merged so far. Heartbeats carry it.
    package private(set) var latest: UInt64 = 0

    package init(node: UInt16) {
        self.node = node
    }

    /// The stamp of an event that happens now. `now` is this node's own time.
    package mutating func stamp(now: WallTime) -> Version {
        precondition(now < .hybridEnd, "\(now) ms do not fit 48 bits")
        latest = max(latest + 1, now.hybrid)
        return Version(time: latest, node: node)
    }

    /// The time to report to other nodes. No stamp issued so far exceeds it.
    package func reading(now: WallTime) -> UInt64 { max(latest, now.hybrid) }

    /// Merges a stamp from another clock. Ignores it and returns false if it is more than `aheadMax` ahead.
    ///
    /// The check uses `now`, not `latest`, or two fast nodes could keep pulling each other further ahead.
    package mutating func merge(_ other: Version, now: WallTime) -> Bool {
        guard WallTime(hybrid: other.time) <= now + Self.aheadMax else { return false }
        latest = max(latest, other.time)
        return true
    }
}

extension WallTime {
    /// The hybrid clock cannot express this time, in the year 10889, or any later one.
    package static var hybridEnd: Self { Self(milliseconds: 1 << 48) }

    /// Drops the counter of a time of the hybrid clock.
    package init(hybrid: UInt64) { self.init(milliseconds: hybrid >> 16) }

    /// The same moment on the hybrid clock, with a counter of zero.
    package var hybrid: UInt64 { milliseconds << 16 }
}
