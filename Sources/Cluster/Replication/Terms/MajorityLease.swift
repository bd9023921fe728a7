package import Cluster
package import Reactor

/// The leases under which one loop's primaries run requests, and those that it has granted
/// (cache rule: majority lease).
///
/// A primary that is cut off does not know at once that it has been replaced. So a request runs only if a majority has
/// answered an ask that was sent at most `readLeaseTime` before the request arrived. One lease covers all partitions
/// between two loops. It counts for a partition only while the peer backs its term; a peer that turns to a rival says
/// so ahead of its next grant.
package struct MajorityLease: Sendable {
    private var leases: ReadLeases
    private var peerCount = 0
    /// No ask is due before this time.
    private var nextAskAt = MonotonicTime.zero

    package init(loop: Int, loopCount: Int, settings: ReplicationSettings) {
        leases = ReadLeases(loop: loop, loopCount: loopCount, settings: settings, purpose: .primary)
    }

    /// For each peer, when its last lease from this loop ends or has ended.
    package var granted: [NodeID: MonotonicTime] { leases.granted }

    package mutating func viewChanged(_ view: ReplicationView, now: MonotonicTime) {
        leases.viewChanged(view, now: now)
        peerCount = view.peers.count
        nextAskAt = now + .milliseconds(1)
    }

    /// Whether a request that has arrived by `arrival` may run.
    @inline(__always)
    package func holds(_ grant: borrowing CacheGrant, of partition: PartitionID, since arrival: Moment) -> Bool {
        var missing = grant.needed
        for index in grant.backers.indices where leases.holds(partition, from: grant.backers[index], at: arrival) {
            missing -= 1
            if missing <= 0 { break }
        }
        return missing <= 0
    }

    /// Whether a primary needs this lease in order to give a copy a read lease. With up to four nodes, every majority
    /// includes the primary or that copy. With five, both may be cut off together.
    package static func readLeasesNeedMajority(in view: ReplicationView) -> Bool {
        view.termRules == .on && view.order.nodes.count >= 5
    }

    package func allowsGrant(in view: ReplicationView, at moment: Moment) -> Bool {
        !Self.readLeasesNeedMajority(in: view) || (leases.countHeld(at: moment) + 1) * 2 > view.order.nodes.count
    }

    @inline(__always)
    package func isAskDue(at now: MonotonicTime) -> Bool { now >= nextAskAt }

    /// Renews the leases. Call it while there are requests, whenever `isAskDue`.
    package mutating func ask(into outbox: inout PeerOutbox, _ view: ReplicationView, at moment: Moment) {
        nextAskAt = moment.monotonic + ReadLeases.askInterval
        for index in 0..<peerCount where view.peers[index].link != nil {
            if let (ask, peer) = leases.ask(index, at: moment) { ReplicationCodec.append(ask, to: peer, in: &outbox) }
        }
    }

    /// Returns the reply, if there is one.
    package mutating func handleMessage(
        _ message: ReadLeaseMessage, from sender: CopyID, _ view: ReplicationView, now: MonotonicTime
    ) -> ReadLeaseMessage? {
        leases.handleMessage(message, from: sender.node, mayGrant: view.isAlive(sender), now: now)
    }
}
