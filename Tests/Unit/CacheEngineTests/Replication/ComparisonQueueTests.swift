import CacheEngine
import Cluster
import Reactor
import Replication
import TestSupport
import Testing

struct ComparisonQueueTests {
    private static let peers = [NodeID("n1")!, NodeID("n2")!]
    private static let full = ComparisonQueue.perPeerMax
    private static let none = PartitionReplica.Compared()

    @Test func noMorePartitionsThanMayAreComparedWithANode() {
        var queue = ComparisonQueue()
        let (first, second) = (PartitionReplica.Compared([Self.peers[0]]), PartitionReplica.Compared([Self.peers[1]]))
        for index in 0..<Self.full {
            #expect(queue.busy.isEmpty)
            queue.changed(index, from: Self.none, to: first, isShort: false, postponed: [], now: 0)
        }
        #expect(queue.busy == [Self.peers[0]])
        queue.changed(50, from: Self.none, to: second, isShort: false, postponed: [Self.peers[0]], now: 0)
        #expect(queue.next() == nil)
        queue.changed(3, from: first, to: Self.none, isShort: false, postponed: [], now: 0)
        #expect(queue.busy.isEmpty && queue.next() == 50 && queue.next() == nil)
    }

    /// A node that lacks something is given a rest before its next partition, one that lacks nothing is not.
    @Test func aPeerBeingFilledGetsARestBetweenPartitions() {
        var queue = ComparisonQueue()
        let begun = PartitionReplica.Compared(Self.peers)
        let filled = PartitionReplica.Compared(Self.peers, filled: [Self.peers[0]])
        queue.changed(0, from: Self.none, to: begun, isShort: false, postponed: [], now: 100)
        queue.changed(1, from: Self.none, to: Self.none, isShort: false, postponed: [], now: 100)
        #expect(queue.busy.isEmpty && queue.nextDeadline == .never)

        queue.changed(0, from: begun, to: filled, isShort: false, postponed: [], now: 110)
        queue.changed(0, from: filled, to: Self.none, isShort: false, postponed: [], now: 111)
        queue.changed(2, from: Self.none, to: Self.none, isShort: false, postponed: [Self.peers[0]], now: 112)
        #expect(queue.busy == [Self.peers[0]] && queue.next() == nil)
        #expect(queue.nextDeadline == MonotonicTime(milliseconds: 110) + ComparisonQueue.rest)

        queue.wake(now: queue.nextDeadline - 1)
        #expect(queue.next() == nil)
        queue.wake(now: queue.nextDeadline)
        #expect(queue.busy.isEmpty && queue.nextDeadline == .never && queue.next() == 2)

        // It is short while copies of the partition are missing, and shorter while somebody waits to leave.
        queue.changed(3, from: Self.none, to: filled, isShort: true, postponed: [], now: 200)
        #expect(queue.nextDeadline == MonotonicTime(milliseconds: 200) + ComparisonQueue.restWhileShort)
        queue.wake(now: 300)
        queue.isNodeLeaving = true
        queue.changed(4, from: Self.none, to: filled, isShort: false, postponed: [], now: 300)
        #expect(queue.nextDeadline == MonotonicTime(milliseconds: 300) + ComparisonQueue.restWhileLeaving)
    }

    /// Replicas that want to be compared with everybody, of which some are then filled, and sessions that end at
    /// random: all get their turn.
    @Test(.optimisedOnly, arguments: 1...20 as ClosedRange<UInt64>) func everyoneGetsHisTurn(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        var queue = ComparisonQueue()
        var now: MonotonicTime = 0
        var wanted = [Set<NodeID>](repeating: Set(Self.peers), count: 100)
        var open = [PartitionReplica.Compared](repeating: Self.none, count: 100)
        func set(_ index: Int, _ after: PartitionReplica.Compared) {
            let before = open[index]
            open[index] = after
            queue.changed(index, from: before, to: after, isShort: false, postponed: wanted[index], now: now)
        }
        func step(_ index: Int) {
            let begun = wanted[index].subtracting(queue.busy)
            wanted[index].subtract(begun)
            set(index, PartitionReplica.Compared((open[index].all + begun).sorted(), filled: open[index].filled))
        }
        for index in open.indices { step(index) }
        for _ in 0..<10_000 where open.contains(where: { $0 != Self.none }) || queue.nextDeadline < .never {
            for peer in Self.peers { #expect(open.count { $0.all.contains(peer) } <= Self.full) }
            if let index = open.indices.filter({ open[$0] != Self.none }).randomElement(using: &random) {
                let peer = open[index].all.randomElement(using: &random)!
                let others = open[index].filled.filter { $0 != peer }
                if Bool.random(using: &random), others == open[index].filled {
                    set(index, PartitionReplica.Compared(open[index].all, filled: (others + [peer]).sorted()))
                } else {
                    set(index, PartitionReplica.Compared(open[index].all.filter { $0 != peer }, filled: others))
                }
            }
            now += .milliseconds(UInt64.random(in: 0...ComparisonQueue.rest.milliseconds, using: &random))
            queue.wake(now: now)
            while let next = queue.next() { step(next) }
        }
        #expect(wanted.allSatisfy(\.isEmpty) && open.allSatisfy { $0 == Self.none })
    }
}
