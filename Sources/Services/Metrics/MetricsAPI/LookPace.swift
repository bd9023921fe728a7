/// Decides when a node looks at the whole cluster. Each look asks all members, so it is rare while nobody watches. A
/// pure core; times are monotonic milliseconds unless they are called `wall`.
struct LookPace {
    /// Between two looks without viewers. The timeline has a point for every two.
    static let idleInterval: UInt64 = 5_000
    /// Looks stay frequent for this long after the start, and after a request for the cluster's health.
    private static let interestTime: UInt64 = 10_000

    private var interestEnd: UInt64 = 0
    private var slot: UInt64?
    private var lookedAt: UInt64?

    mutating func noteInterest(at now: UInt64) { interestEnd = now + Self.interestTime }

    mutating func noteLook(at now: UInt64, wall: UInt64) {
        lookedAt = now
        slot = wall / Self.idleInterval
    }

    /// Asked once a second. All nodes look in the same second, and so share each other's reports.
    func isDue(at now: UInt64, wall: UInt64) -> Bool { now < interestEnd || wall / Self.idleInterval != slot }

    /// Whether the last look is recent enough to answer a request.
    func isFresh(at now: UInt64) -> Bool {
        now < interestEnd || lookedAt.map { now <= $0 + Metrics.watchInterval } == true
    }
}
