import Cluster
import Reactor
import Replication
import Simulator
import TestSupport
import Testing

/// A node's on-disk state for the partition.
struct Kept {
    let store: NaiveReplicaStore
    let savedState: SavedReplicaState
}

extension ReplicaNetwork {
    /// - Parameter mayBeStale: the process goes on after this, and will end without notice.
    func kept(_ index: Int, mayBeStale: Bool = false) -> Kept {
        let savedState = nodes[index].replica.savedState
        return Kept(
            store: nodes[index].store,
            savedState: SavedReplicaState(
                confirmedAt: savedState.confirmedAt, floor: savedState.floor, mayBeStale: mayBeStale))
    }

    func isNeeded(_ index: Int) -> Bool { nodes[index].replica.isNeeded(nodes[index].store) }

    /// Begins to stop a node, and runs until its copy has been dismissed.
    func release(_ index: Int) throws {
        (nodes[index].isLeaving, nodes[index].isStopping) = (true, true)
        run(for: 3_000)
        try #require(!isNeeded(index) && nodes[index].replica.record?.complete.contains(nodes[index].copy) == false)
    }

    /// All end, and begin with what they had then, or had written down before.
    func restartAll(from kept: [Kept]) {
        for index in nodes.indices { kill(index) }
        run(for: 3_000)
        for index in nodes.indices { start(index, from: kept[index]) }
    }
}

extension ReplicaNetwork.Node {
    func restoreKept(_ kept: Kept, now: WallTime) {
        store = kept.store
        let latest = store.held.values.map(\.version.time).max() ?? 0
        _ = clock.merge(Version(time: latest, node: 0), now: now)
    }
}

/// Nodes that begin with what they held before, read from their disks. n0 and n1 are the roster owners, n0 the first.
struct ReplicaRestartTests {
    @Test func aClusterThatWasStoppedHoldsWhatItHeld() throws {
        let network = try ReplicaNetwork.settled()
        for key in 1...5 as ClosedRange<UInt64> { _ = try network.write(.put(key), key: key) }
        _ = try network.write(.delete, key: 3)
        network.restartAll(from: (0..<3).map { network.kept($0) })
        #expect(network.run(atMost: 6_000) { network.isSettled })
        #expect((1...5).map { network[0].store.value($0) } == [1, 2, nil, 4, 5])
        #expect(try network.write(.put(9), key: 1).version > Version(time: 0, node: 0))
        #expect(network[1].store.value(1) == 9)
    }

    /// Cache rule: clean stop.
    @Test(arguments: [0, 1]) func aStoppingNodeHandsOverAndKeepsItsCopy(index: Int) throws {
        let network = try ReplicaNetwork.settled { $0.compareInterval = 1_000 }
        _ = try network.write(.put(1))
        try network.release(index)
        network.loses = { message, _ in
            if case .holding = message.body { Issue.record("a released copy asks to be dismissed") }
            return false
        }
        network.run(for: 3_000)
        #expect((0..<3).map { network[$0].store.value(1) } == [1, 1, 1])
    }

    /// The writes of its new primary epoch are nowhere else (cache rules: surplus replicas, clean stop).
    @Test func aReleasedCopyThatIsPrimaryAgainIsNeededAgain() throws {
        let network = try ReplicaNetwork.settled(nodes: 2) { $0.compareInterval = 1_000 }
        _ = try network.write(.put(1))
        try network.release(0)
        network.cut(0, 1)
        try #require(network.run(atMost: 10_000) { network[0].replica.isServing })
        _ = try network.write(.put(2))
        network.heal()
        try #require(network.run(atMost: 5_000) { network.isNeeded(0) })
        #expect(network.run(atMost: 10_000) { !network.isNeeded(0) })
        #expect((0..<2).map { network[$0].store.value(1) } == [2, 2])
    }

    /// They are not stopped in the same moment: who goes on for longer knows better.
    @Test(arguments: [0, 1]) func writesThatANodeMissedSurviveAFullRestart(away: Int) throws {
        let network = try ReplicaNetwork.settled()
        for key in 1...3 as ClosedRange<UInt64> { _ = try network.write(.put(key), key: key) }
        var kept = (0..<3).map { network.kept($0) }
        network.kill(away)
        _ = try network.write(.delete, key: 1, at: 1 - away)
        _ = try network.write(.put(20), key: 2, at: 1 - away)
        for index in 0..<3 where index != away { kept[index] = network.kept(index) }
        network.restartAll(from: kept)
        #expect(network.run(atMost: 6_000) { network.isSettled })
        #expect((1...3).map { network[0].store.value($0) } == [nil, 20, 3])
    }

    /// Nobody remembers an eviction that all copies took part in (cache rule: tombstones).
    @Test(arguments: [0, 1]) func aNodeThatCrashedBringsBackNothingThatOthersHaveForgotten(index: Int) throws {
        let network = try ReplicaNetwork.settled()
        _ = try network.write(.put(1), key: 1)
        _ = try network.write(.put(2), key: 2)
        let kept = network.kept(index, mayBeStale: true)
        _ = try network.write(.put(10), key: 1)
        network.run(for: 100)
        network.end(1, .evicted)
        network.run(for: 100)
        #expect(network[1].store.held[1] == nil)
        network.kill(index)
        network.run(for: 1_000)
        network.start(index, from: kept)
        #expect(network.run(atMost: 6_000) { network.isSettled })
        #expect([1, 2].map { network[0].store.value($0) } == [nil, 2])
    }

    @Test func afterACrashOfAllTheNewestThatAnyDiskHasIsThere() throws {
        let network = try ReplicaNetwork.settled()
        _ = try network.write(.put(1), key: 1)
        _ = try network.write(.put(2), key: 2)
        let early = network.kept(0, mayBeStale: true)
        _ = try network.write(.put(10), key: 1)
        _ = try network.write(.put(3), key: 3)
        let late = (1..<3).map { network.kept($0, mayBeStale: true) }
        _ = try network.write(.put(4), key: 4)
        network.restartAll(from: [early] + late)
        #expect(network.run(atMost: 6_000) { network.isSettled })
        #expect((1...4).map { network[0].store.value($0) } == [10, 2, 3, nil])
    }

    /// With overtaken contents it is as good as any other once it has been found equal.
    @Test func aPrimaryEpochEndsThatWasBegunAfterACrash() throws {
        let network = try ReplicaNetwork.settled()
        _ = try network.write(.put(1), key: 1)
        network.restartAll(from: (0..<3).map { network.kept($0, mayBeStale: true) })
        #expect(network.run(atMost: 6_000) { network.isSettled })
        network.kill(0)
        #expect(
            network.run(atMost: 6_000) {
                network.primaryEpoch(1) > network.primaryEpoch(0) && network[1].store.value(1) == 1
            })
        network.start(0)
        #expect(network.run(atMost: 9_000) { network.isSettled })
        #expect(network[0].store.value(1) == 1)
    }
}
