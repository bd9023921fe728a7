package import Cluster
package import Reactor

/// Decides whether a node may trust its view and its records (cache rule: stalls).
///
/// A node that has stalled or just started does not know what was decided without it. It asks every linked peer for its
/// records (`RecordTable`). The gate opens when all have answered and at least one of them trusts itself, or when
/// `mistrustTime` is over. It stays shut while the node's clock disagrees with most of those that answered
/// (cache rule: clock skew), because the apparent stall may have been a clock change.
///
/// A node without open links does not assume that it is alone. Links that broke during the stall are being redialled,
/// so it waits for them or for the timeout.
package struct StallGate: Sendable {
    /// A loop that does not run for longer than this has stalled.
    package static let stallMax = Interval.milliseconds(500)

    /// The most that the time between two calls of `opens` counts towards the timeout. A loop that rarely gets to run
    /// has heard little in a second, and its dials have made no progress.
    private static let lookMax = Interval.milliseconds(100)

    private let mistrustTime: Interval
    /// Nil while the gate is open.
    private var wait: Wait?
    /// Numbers the stalls, so that an answer to an earlier question is ignored.
    package private(set) var round: UInt64 = 0
    /// The peers that have answered in this round, and how their clocks compare.
    private var answered: [NodeID: ClockDifference] = [:]
    /// At least one peer that answered in this round trusts itself.
    private var hasSoundAnswer = false

    private struct Wait {
        /// When the round began. `since <= lookedAt`.
        let since: MonotonicTime
        var lookedAt: MonotonicTime
        /// The remainder of the timeout: `left <= mistrustTime`.
        var left: Interval
    }

    /// How a peer's clock compares with this node's.
    package enum ClockDifference: Sendable {
        case ahead
        case behind
        /// The clocks differ by at most `HybridClock.aheadMax`.
        case none

        /// Takes the time of the question, the time in the peer's answer, and the time at which the answer arrived.
        package init(askedAt: WallTime, answer: WallTime, now: WallTime) {
            if answer > now + HybridClock.aheadMax {
                self = .ahead
            } else if answer + HybridClock.aheadMax < askedAt {
                self = .behind
            } else {
                self = .none
            }
        }
    }

    /// The gate starts shut, as after a stall.
    package init(now: MonotonicTime, settings: ReplicationSettings = .init()) {
        mistrustTime = settings.mistrustTime
        stalled(now: now)
    }

    package var isOpen: Bool { wait == nil }

    /// When to call `opens` again if no input arrives. Nil while the gate is open.
    package var deadline: MonotonicTime? {
        wait.map { $0.lookedAt + min(max($0.left, .milliseconds(1)), Self.lookMax) }
    }

    /// Whether the gate is still shut after `mistrustTime`, so that the peers should be asked again.
    package func isOverdue(now: MonotonicTime) -> Bool { wait.map { now >= $0.since + mistrustTime } ?? false }

    package mutating func stalled(now: MonotonicTime) {
        wait = Wait(since: now, lookedAt: now, left: mistrustTime)
        round += 1
        answered = [:]
        hasSoundAnswer = false
    }

    /// - Parameter isSound: the peer trusts itself.
    package mutating func answered(
        by id: NodeID, round: UInt64, isSound: Bool, _ difference: ClockDifference = .none
    ) {
        guard wait != nil, round == self.round else { return }
        answered[id] = difference
        if isSound { hasSoundAnswer = true }
    }

    /// Whether this node's clock disagrees with most of the peers that have answered.
    package var isAstray: Bool {
        ClockVerdict.isAstray(
            findingItAhead: answered.values.count { $0 == .behind }, foundAhead: answered.values.count { $0 == .ahead },
            of: answered.count + 1)
    }

    /// Opens the gate if it can. Returns true only from the call that opens it.
    ///
    /// - Parameter isAlone: the roster has no other node, so there is no peer to wait for.
    package mutating func opens(linked: [NodeID], isAlone: Bool = false, now: MonotonicTime) -> Bool {
        guard var wait, now >= wait.lookedAt else { return false }
        wait.left -= min(now.since(wait.lookedAt), Self.lookMax)
        wait.lookedAt = now
        self.wait = wait
        let isTold = isAlone || (hasSoundAnswer && linked.allSatisfy { answered[$0] != nil })
        guard isTold || wait.left == .zero, !isAstray else { return false }
        self.wait = nil
        return true
    }
}

/// Measures how long a loop has not run. It reads both clocks, because neither is enough: the monotonic clock stops
/// while the machine is suspended, and the wall clock can be set. A false alarm costs only one question to each peer.
package struct StallWatch: Sendable {
    private var last: Moment

    package init(at moment: Moment) {
        last = moment
    }

    /// The time since the last call or `init`, by the clock that moved more, even backwards for the wall clock.
    package mutating func idle(at moment: Moment) -> Interval {
        defer { last = moment }
        return max(
            moment.monotonic.since(last.monotonic),
            max(last.wall, moment.wall).since(min(last.wall, moment.wall)))
    }
}

/// Keeps a request from starting once its coordinator may have given up on it (cache rule: deadlines).
package enum ForwardDeadline {
    /// A forwarded request is dropped this long before its deadline: the most that clocks may differ
    /// (cache rule: clock skew).
    package static let margin = HybridClock.aheadMax

    /// The longest time from the first try of a change to its last. Its outcome is remembered for only a second longer
    /// (`ReplicationSettings.memoryTime`), so a later try could run it twice (cache rule: retries).
    package static let changeTimeMax = Interval.seconds(5)

    /// How long a Redis connection's request waits for a durable database's log, in a cluster (durable rule: patience).
    package static let patience = Interval.minutes(1)

    /// Whether a request may still start.
    ///
    /// - Parameters:
    ///   - deadline: by the coordinator's clock.
    ///   - now: by the clock of the node that would run it. The coordinator needs no margin, but must still check,
    ///     because its monotonic clock stops while the machine is suspended.
    ///   - hops: how many times the request has been forwarded.
    package static func allows(_ deadline: WallTime, now: WallTime, hops: UInt8) -> Bool {
        now + (hops > 0 ? margin : .zero) < deadline
    }

    /// Whether a change with this deadline may run. Returns false if a retry could come after its outcome is gone.
    package static func allowsChange(_ deadline: WallTime, now: WallTime) -> Bool {
        deadline <= now + changeTimeMax + HybridClock.aheadMax
    }
}
