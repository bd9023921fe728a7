import Reactor

/// Decides when a node polls the whole cluster. Each poll asks all members, so it is rare while nobody watches. A
/// pure core.
struct MetricsPollSchedule {
    /// Between two polls without viewers. The timeline has a point for every two.
    static let idleInterval: UInt64 = 5_000
    /// Polls stay frequent for this long after the start, and after a request for the cluster's health.
    private static let interestTime = Interval.seconds(10)

    private var interestEnd = MonotonicTime.zero
    private var slot: UInt64?
    private var polledAt: MonotonicTime?

    mutating func noteInterest(at now: MonotonicTime) { interestEnd = now + Self.interestTime }

    mutating func notePoll(at now: MonotonicTime, wall: WallTime) {
        polledAt = now
        slot = wall.milliseconds / Self.idleInterval
    }

    /// Asked once a second. All nodes poll in the same second, and so share each other's reports.
    func isDue(at now: MonotonicTime, wall: WallTime) -> Bool {
        now < interestEnd || wall.milliseconds / Self.idleInterval != slot
    }

    /// Whether the last poll is recent enough to answer a request.
    func isFresh(at now: MonotonicTime) -> Bool {
        now < interestEnd || polledAt.map { now <= $0 + Metrics.watchInterval } == true
    }
}
