package import Cluster
import DequeModule
package import Replication

/// How many partitions of a loop are being compared with each node, and who waits for his turn (Cache rule 21): a node
/// that comes back empty is filled a few partitions at a time, or what is on the way to it would outgrow its link.
/// Between two that have to be filled there is a pause, in which clients are served. A pure core.
package struct ComparisonQueue: Sendable {
    /// Partitions compared with one node at a time. Each has one message of entries under way at most, of 256 KiB.
    package static let perPeerMax = 4
    /// From one partition of a node that turns out to lack something to the beginning of the next comparison with it,
    /// milliseconds. Nothing is at risk while all copies are there and one more node is to have some: so clients come
    /// first. Without a rest four nodes on two cores had them wait for 40 ms while the fourth was filled.
    package static let rest: UInt64 = 80
    /// The same for a partition of which copies are missing: 1,024 of them are filled in 20 s, if they are small.
    package static let restWhileShort: UInt64 = 20
    /// The same while a node leaves: somebody waits for its end, for 30 s perhaps.
    package static let restWhileLeaving: UInt64 = 5

    private var counts: [NodeID: Int] = [:]
    private var restsUntil: [NodeID: UInt64] = [:]
    private var waiting: [NodeID: Deque<Int>] = [:]
    private var isWaiting: Set<Waiting> = []

    private struct Waiting: Hashable, Sendable {
        let peer: NodeID
        let place: Int
    }

    package var isNodeLeaving = false

    package init() {}

    /// Nodes with which no comparison may begin.
    package private(set) var busy: Set<NodeID> = []

    /// When `wake` has something to do, monotonic milliseconds.
    package var nextDeadline: UInt64 { restsUntil.isEmpty ? .max : restsUntil.values.min()! }

    /// To be called before anything else.
    package mutating func wake(now: UInt64) {
        guard now >= nextDeadline else { return }
        for (peer, end) in restsUntil where end <= now {
            restsUntil[peer] = nil
            review(peer)
        }
    }

    /// What a step of the replica at `place` has changed. `isShort`: fewer nodes hold all of its partition than ought
    /// to.
    package mutating func changed(
        _ place: Int, from before: PartitionReplica.Compared, to after: PartitionReplica.Compared,
        isShort: Bool, postponed: Set<NodeID>, now: UInt64
    ) {
        if before != after {
            for peer in before.all where !after.all.contains(peer) { count(peer, -1) }
            for peer in after.all where !before.all.contains(peer) { count(peer, 1) }
            for peer in after.filled where !before.filled.contains(peer) {
                restsUntil[peer] = max(restsUntil[peer] ?? 0, now) + rest(isShort: isShort)
                review(peer)
            }
        }
        for peer in postponed where isWaiting.insert(Waiting(peer: peer, place: place)).inserted {
            waiting[peer, default: []].append(place)
        }
    }

    private func rest(isShort: Bool) -> UInt64 {
        if isNodeLeaving { return Self.restWhileLeaving }
        return isShort ? Self.restWhileShort : Self.rest
    }

    private mutating func count(_ peer: NodeID, _ change: Int) {
        let count = counts[peer, default: 0] + change
        counts[peer] = count > 0 ? count : nil
        review(peer)
    }

    private mutating func review(_ peer: NodeID) {
        if restsUntil[peer] != nil || counts[peer, default: 0] >= Self.perPeerMax {
            busy.insert(peer)
        } else {
            busy.remove(peer)
        }
    }

    /// The next place that waits for a node which has room; nil: none does. It is to be stepped, and waits no longer.
    package mutating func next() -> Int? {
        for (peer, places) in waiting where !busy.contains(peer) {
            guard let place = places.first else { continue }
            waiting[peer]?.removeFirst()
            if places.count == 1 { waiting[peer] = nil }
            isWaiting.remove(Waiting(peer: peer, place: place))
            return place
        }
        return nil
    }
}
