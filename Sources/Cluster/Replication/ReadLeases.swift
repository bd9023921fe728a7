package import Cluster
package import Reactor

/// The read leases that one loop holds and has granted (cache rule: read leases).
///
/// A complete copy has every answered write, unless it was removed from the record and does not know that yet. A lease
/// closes this gap without adding a message to any write:
///
/// 1. A loop that wants to read its copy *asks* the primary's node, and sends its own time along.
/// 2. Every trusted loop there *grants* the lease through its replication outbox, so behind all of its removals of
/// complete copies so far. 3. The lease ends `readLeaseTime` after the ask, or when the view changes.
/// 4. After a later removal, the primary holds back the partition's answers until the lease is over (`+Reads`).
///
/// One lease covers all partitions between two loops, so its cost does not depend on their number.
package struct ReadLeases: Sendable {
    /// Until when each peer may answer reads under this loop's grants. An ended one stays for as long again.
    package private(set) var granted: [NodeID: MonotonicTime] = [:]
    private let loop: UInt16
    private let loopCount: UInt16
    private let time: Interval
    private let wait: Interval
    private let purpose: ReadLeaseMessage.Purpose
    /// In the order of `ReplicationView.peers`.
    private var held: [Held] = []
    /// Grants for earlier asks are void, because the view has changed since.
    private var validFrom = MonotonicTime.zero

    private struct Held {
        let peer: NodeID
        var nextAskAt = MonotonicTime.zero
        /// For each of the peer's loops, the time of the last ask that it granted.
        var askedAt: [Moment?] = []
    }

    /// A loop asks each peer at most once in this interval, and only while it has reads.
    package static let askInterval = Interval.milliseconds(50)

    package init(loop: Int, loopCount: Int, settings: ReplicationSettings, purpose: ReadLeaseMessage.Purpose = .copy) {
        self.purpose = purpose
        self.loop = UInt16(loop)
        self.loopCount = UInt16(loopCount)
        time = settings.readLeaseTime
        wait = settings.readLeaseWait
    }

    /// Ends all leases that this loop holds. Its grants stay in force.
    package mutating func viewChanged(_ view: ReplicationView, now: MonotonicTime) {
        held = view.peers.map { Held(peer: $0.id) }
        validFrom = now + .milliseconds(1)
        granted = granted.filter { $0.value + wait > now }
    }

    /// The index by which `holds` and `ask` know a peer, until the view changes.
    package func index(of peer: NodeID) -> Int? { held.firstIndex { $0.peer == peer } }

    /// Checks both clocks, because the monotonic one stops while the machine is suspended.
    ///
    /// - Parameter moment: read after the request arrived. An ask that was sent later covers the request too, so a link
    ///   may be slower than the lease is long.
    package func holds(_ partition: PartitionID, from giver: Int, at moment: Moment) -> Bool {
        let count = held[giver].askedAt.count
        return count > 0 && covers(held[giver].askedAt[count == 1 ? 0 : Int(partition.rawValue) % count], moment)
    }

    /// The number of peers from all of whose loops this one holds a lease.
    func countHeld(at moment: Moment) -> Int {
        held.count { !$0.askedAt.isEmpty && $0.askedAt.allSatisfy { covers($0, moment) } }
    }

    @inline(__always)
    private func covers(_ asked: Moment?, _ moment: Moment) -> Bool {
        guard let asked, moment.monotonic < asked.monotonic + time, moment.wall < asked.wall + time else {
            return false
        }
        return moment.wall >= asked.wall || moment.monotonic < asked.monotonic
    }

    /// The ask to send to the peer, or nil if none is due.
    package mutating func ask(_ giver: Int, at moment: Moment) -> (message: ReadLeaseMessage, to: NodeID)? {
        guard moment.monotonic >= max(held[giver].nextAskAt, validFrom) else { return nil }
        held[giver].nextAskAt = moment.monotonic + Self.askInterval
        return (.ask(ReadLeaseMessage.Ask(loop: loop, at: moment, purpose: purpose)), held[giver].peer)
    }

    /// Returns the reply, if there is one.
    ///
    /// - Parameter mayGrant: this loop trusts its state, and the sender is alive in its view.
    package mutating func handleMessage(
        _ message: ReadLeaseMessage, from peer: NodeID, mayGrant: Bool, now: MonotonicTime
    ) -> ReadLeaseMessage? {
        switch message {
        case .ask(let ask):
            guard mayGrant else { return nil }
            granted[peer] = now + wait
            return .grant(ask, loop: loop, loopCount: loopCount)
        case .grant(let ask, let giver, let count):
            guard ask.loop == loop, ask.at.monotonic >= validFrom, ask.at.monotonic <= now, let index = index(of: peer)
            else { return nil }
            if held[index].askedAt.count != count { held[index].askedAt = Array(repeating: nil, count: Int(count)) }
            held[index].askedAt[Int(giver)] = ask.at
            return nil
        }
    }
}

/// A message about read leases. It concerns a pair of loops, not a partition.
package enum ReadLeaseMessage: Hashable, Sendable {
    case ask(Ask)
    /// `loop` is the granting one, and `loop < loopCount`.
    case grant(Ask, loop: UInt16, loopCount: UInt16)

    package enum Purpose: Sendable {
        /// A copy asks its primary.
        case copy
        /// A primary asks its backers: see `MajorityLease`.
        case primary
    }

    package var purpose: Purpose {
        switch self {
        case .ask(let ask), .grant(let ask, _, _): ask.purpose
        }
    }

    package struct Ask: Hashable, Sendable {
        package let loop: UInt16
        /// By the asking node's clocks. The other node only returns it.
        package let at: Moment
        package let purpose: Purpose

        package init(loop: UInt16, at moment: Moment, purpose: Purpose = .copy) {
            self.purpose = purpose
            self.loop = loop
            at = moment
        }
    }
}
