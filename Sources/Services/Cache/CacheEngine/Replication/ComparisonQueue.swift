package import Cluster
import DequeModule
package import Reactor
package import Replication

/// Limits how many of a loop's partitions are compared with each peer at once, and queues the rest
/// (cache rule: migration; four at a time, with pauses). A comparison also copies any data that the peer lacks. So a
/// node that returns empty is filled a few partitions at a time, or the data in flight would overflow its link. A pause
/// between fills leaves time for clients. A pure core.
package struct ComparisonQueue: Sendable {
    /// The most partitions compared with one node at a time. Each has at most one 256 KiB message of entries in flight.
    package static let perPeerMax = 4
    /// The pause between finding that a node lacks data and starting the next comparison with it. It
    /// applies while all copies exist and another node is only being added. No data is at risk then, so clients come
    /// first. Without the pause, clients of four nodes on two cores wait 40 ms while the fourth node is filled.
    package static let rest = Interval.milliseconds(80)
    /// The pause for a partition that is short of copies. At this rate, 1,024 small partitions are filled in 20 s.
    package static let restWhileShort = Interval.milliseconds(20)
    /// The pause while a node is leaving. Its supervisor may wait only about 30 s for it to stop.
    package static let restWhileLeaving = Interval.milliseconds(5)

    private var counts: [NodeID: Int] = [:]
    private var restsUntil: [NodeID: MonotonicTime] = [:]
    private var waiting: [NodeID: Deque<Int>] = [:]
    private var isWaiting: Set<Waiting> = []

    private struct Waiting: Hashable, Sendable {
        let peer: NodeID
        let localPartition: Int
    }

    package var isNodeLeaving = false

    package init() {}

    /// The nodes with which no further comparison may begin, because they are in a pause or have `perPeerMax` running.
    package private(set) var busy: Set<NodeID> = []

    /// When the next `wake` is due.
    package var nextDeadline: MonotonicTime { restsUntil.isEmpty ? .never : restsUntil.values.min()! }

    /// Ends the pauses that are over. Call it before the other methods.
    package mutating func wake(now: MonotonicTime) {
        guard now >= nextDeadline else { return }
        for (peer, end) in restsUntil where end <= now {
            restsUntil[peer] = nil
            reconcile(peer)
        }
    }

    /// Records which comparisons the replica at `localPartition` has started or ended, and queues those that it has
    /// `postponed`. `isShort` means that its partition has too few complete copies.
    package mutating func changed(
        _ localPartition: Int, from before: PartitionReplica.Compared, to after: PartitionReplica.Compared,
        isShort: Bool, postponed: Set<NodeID>, now: MonotonicTime
    ) {
        if before != after {
            for peer in before.all where !after.all.contains(peer) { count(peer, -1) }
            for peer in after.all where !before.all.contains(peer) { count(peer, 1) }
            for peer in after.filled where !before.filled.contains(peer) {
                restsUntil[peer] = max(restsUntil[peer] ?? .zero, now) + rest(isShort: isShort)
                reconcile(peer)
            }
        }
        for peer in postponed where isWaiting.insert(Waiting(peer: peer, localPartition: localPartition)).inserted {
            waiting[peer, default: []].append(localPartition)
        }
    }

    private func rest(isShort: Bool) -> Interval {
        if isNodeLeaving { return Self.restWhileLeaving }
        return isShort ? Self.restWhileShort : Self.rest
    }

    private mutating func count(_ peer: NodeID, _ change: Int) {
        let count = counts[peer, default: 0] + change
        counts[peer] = count > 0 ? count : nil
        reconcile(peer)
    }

    private mutating func reconcile(_ peer: NodeID) {
        if restsUntil[peer] != nil || counts[peer, default: 0] >= Self.perPeerMax {
            busy.insert(peer)
        } else {
            busy.remove(peer)
        }
    }

    /// Dequeues the index of the next replica whose peer is no longer busy, or returns nil. The caller must tick that
    /// replica.
    package mutating func next() -> Int? {
        for (peer, localPartitions) in waiting where !busy.contains(peer) {
            guard let localPartition = localPartitions.first else { continue }
            waiting[peer]?.removeFirst()
            if localPartitions.count == 1 { waiting[peer] = nil }
            isWaiting.remove(Waiting(peer: peer, localPartition: localPartition))
            return localPartition
        }
        return nil
    }
}
