package import Cluster

/// Whether a node may trust what it knows (Cache rule 11).
///
/// A node whose loop stood still, or that has just started, does not know what was decided without it. It asks every
/// linked peer what that holds (`RecordTable`), and trusts itself when all have answered and one of them was not itself
/// in that state; or when `mistrustTime` is over. It trusts nothing while its clock is not that of most who have
/// answered (rule 15): the stall may have been none, but the clock set. No open link does not mean that it is alone:
/// links that broke in the meantime are dialled anew, and it waits for them, or for the time.
package struct StallGate: Sendable {
    /// A loop that stood still for longer has stalled, milliseconds.
    package static let stallMax: UInt64 = 500

    /// Of the time between two looks so much counts at most: a loop that seldom gets to run has heard little in a
    /// second, and its dials have got nowhere.
    private static let lookMax: UInt64 = 100

    private let mistrustTime: UInt64
    /// Nil: it trusts itself.
    private var wait: Wait?
    /// The number of the last stall, for the question and its answers.
    package private(set) var round: UInt64 = 0
    private var answered: [NodeID: ClockDifference] = [:]
    private var hasSoundAnswer = false

    private struct Wait {
        let since: UInt64
        var lookedAt: UInt64
        /// What still has to pass.
        var left: UInt64
    }

    /// Of a peer's clock from this node's.
    package enum ClockDifference: Sendable {
        case ahead
        case behind
        /// No more than `HybridClock.aheadMax`.
        case none

        /// - Parameters: milliseconds since 1970: when the peer was asked, what it said, and when that came.
        package init(askedAt: UInt64, answer: UInt64, now: UInt64) {
            if answer > now + HybridClock.aheadMax {
                self = .ahead
            } else if answer + HybridClock.aheadMax < askedAt {
                self = .behind
            } else {
                self = .none
            }
        }
    }

    /// The state after a start is that after a stall.
    package init(now: UInt64, settings: ReplicationSettings = .init()) {
        mistrustTime = settings.mistrustTime
        stalled(now: now)
    }

    package var isOpen: Bool { wait == nil }

    /// When to look again if nothing comes; nil: not at all.
    package var deadline: UInt64? { wait.map { $0.lookedAt + min(max($0.left, 1), Self.lookMax) } }

    /// Whether to ask again: nobody has told it enough for `mistrustTime`.
    package func isOverdue(now: UInt64) -> Bool { wait.map { now >= $0.since + mistrustTime } ?? false }

    package mutating func stalled(now: UInt64) {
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

    /// Whether this node's clock is not that of most who have answered.
    package var isAstray: Bool {
        ClockVerdict.isAstray(
            findingItAhead: answered.values.count { $0 == .behind }, foundAhead: answered.values.count { $0 == .ahead },
            of: answered.count + 1)
    }

    /// Whether trust has come back with this call.
    ///
    /// - Parameter isAlone: the roster has no other node; nobody can know more.
    package mutating func opens(linked: [NodeID], isAlone: Bool = false, now: UInt64) -> Bool {
        guard var wait, now >= wait.lookedAt else { return false }
        wait.left -= min(now - wait.lookedAt, Self.lookMax, wait.left)
        wait.lookedAt = now
        self.wait = wait
        let isTold = isAlone || hasSoundAnswer && linked.allSatisfy { answered[$0] != nil }
        guard isTold || wait.left == 0, !isAstray else { return false }
        self.wait = nil
        return true
    }
}

/// When a loop last ran, by two clocks, for neither sees everything: the monotonic one stands while the machine is
/// suspended, and the wall clock may be set. A stall that was none costs a question to each peer.
package struct StallWatch: Sendable {
    private var last: Moment

    package init(at moment: Moment) {
        last = moment
    }

    /// Milliseconds since the last call, or since the beginning, by the clock that has them.
    package mutating func idle(at moment: Moment) -> UInt64 {
        defer { last = moment }
        return max(
            moment.monotonic - min(last.monotonic, moment.monotonic),
            max(last.wall, moment.wall) - min(last.wall, moment.wall))
    }
}

/// Cache rule 10: a request that its coordinator may give up is not begun.
package enum ForwardDeadline {
    /// How long before the deadline a forward is dropped: as far apart as two clocks may be (Cache rule 15).
    package static let margin = HybridClock.aheadMax

    /// From the first try of a change to its last, milliseconds. What became of it is known for a second longer
    /// (`ReplicationSettings.memoryTime`), so a later try could be executed a second time (Cache rule 16).
    package static let changeTimeMax: UInt64 = 5_000

    /// - Parameters:
    ///   - deadline: milliseconds since 1970, by the coordinator's clock.
    ///   - now: the same by the clock of whoever is to begin it. The coordinator needs no margin, but has to look: its
    ///     monotonic clock stands while the machine is suspended.
    ///   - hops: how often it was sent.
    package static func allows(_ deadline: UInt64, now: UInt64, hops: UInt8) -> Bool {
        now + (hops > 0 ? margin : 0) < deadline
    }

    /// Whether a change may be done that is waited for until then: not if it may come again when nobody knows of it.
    package static func allowsChange(_ deadline: UInt64, now: UInt64) -> Bool {
        deadline <= now + changeTimeMax + HybridClock.aheadMax
    }
}
