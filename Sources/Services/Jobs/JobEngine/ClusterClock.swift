package import Cluster
package import Reactor

/// The time that most nodes agree on, which leaders go by instead of their own clock (job rule: log time). A pure core.
package struct ClusterClock: Hashable, Sendable {
    package enum Trust: Hashable, Sendable {
        /// The node has just started and is waiting to hear other clocks. No entry gets a timestamp yet.
        case unknown
        /// No other clock has been heard since the start. A partition goes on from the time of its last entry.
        case unchecked
        /// No majority agrees. The slowest clock counts, because a late job does less harm than an early one.
        case disputed
        /// The cluster has one node.
        case sole
        case agreed
    }

    package private(set) var trust: Trust
    /// The cluster's time minus the monotonic clock, in milliseconds. If nil, the machine's wall clock is used.
    private var origin: Int64?
    private let startedAt: MonotonicTime
    /// When this node started, by the slowest clock. Nil until it has heard another clock.
    private(set) var slowestStart: WallTime?
    /// Whether this node's own clock was chosen in the last comparison. Nil until it has heard another clock.
    private var wasOwnRight: Bool?

    /// In milliseconds: how far clocks may differ and still agree, and how long `unknown` and `unchecked` may last.
    private static let tolerance: Int64 = 1_000
    private static let unknownTime = Interval.seconds(3)
    private static let uncheckedTime = Interval.minutes(1)

    package static let machine = ClusterClock(.sole, startedAt: .zero)

    package init(startingAt now: MonotonicTime) { self.init(.unknown, startedAt: now) }

    private init(_ trust: Trust, startedAt: MonotonicTime) {
        self.trust = trust
        self.startedAt = startedAt
    }

    /// Most nodes agree, and this one is among them. Late messages alone cannot bring that about.
    var isCertain: Bool { trust == .agreed && wasOwnRight == true }

    package func wall(at moment: Moment) -> WallTime {
        origin.map { WallTime(milliseconds: UInt64(max(0, $0 + Int64(moment.monotonic.milliseconds)))) } ?? moment.wall
    }

    /// To be called when the other clocks change, and once a second.
    ///
    /// - Parameters:
    ///   - others: the wall clock of each other node that is present, minus this node's monotonic clock.
    ///   - nodes: the number of nodes in the roster.
    package mutating func compare(with others: [Int64], nodes: Int, at moment: Moment) {
        guard nodes > 1 else {
            trust = .sole
            origin = nil
            wasOwnRight = true
            return
        }

        let own = Int64(moment.wall.milliseconds) - Int64(moment.monotonic.milliseconds)
        let all = (others + [own]).sorted()
        if !others.isEmpty {
            slowestStart = WallTime(milliseconds: UInt64(max(0, all[0] + Int64(startedAt.milliseconds))))
        }
        let agreed = zip(all, all.dropFirst(nodes / 2)).first { $1 - $0 <= Self.tolerance }?.0
        let uptime = moment.monotonic.since(startedAt)
        guard agreed != nil || trust != .unknown || uptime >= Self.unknownTime else { return }
        guard !others.isEmpty else {
            trust = wasOwnRight == nil && uptime < Self.uncheckedTime ? .unchecked : .disputed
            if wasOwnRight != false { origin = own }
            return
        }

        let lowest = agreed ?? all[0]
        wasOwnRight = abs(own - lowest) <= Self.tolerance
        trust = agreed == nil ? .disputed : .agreed
        origin = wasOwnRight == true ? own : lowest
    }
}
