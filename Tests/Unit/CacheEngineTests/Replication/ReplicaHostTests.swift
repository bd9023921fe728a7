import CacheEngine
import Cluster
import Reactor
import Replication
import TestSupport
import Testing

/// Hubs and hosts of several nodes, each with two loops.
struct ReplicaHostTests {
    private static let n1 = ReplicaCluster.id("n1")
    private static let n2 = ReplicaCluster.id("n2")
    private static let n3 = ReplicaCluster.id("n3")

    private func settled(_ count: Int, copies: Int = 2) throws -> ReplicaCluster {
        let cluster = try ReplicaCluster(nodes: count, copies: copies)
        #expect(cluster.waitUntilSettled())
        return cluster
    }

    /// One on each loop.
    private static let partitions = [PartitionID(rawValue: 400), PartitionID(rawValue: 401)]

    @Test(.optimisedOnly, arguments: [1, 2, 3]) func everyPartitionHasOnePrimaryThatAllName(count: Int) throws {
        let cluster = try settled(count)
        cluster.stop()
    }

    @Test func nothingIsServedBeforeTheNodeTrustsWhatItKnows() throws {
        let cluster = try ReplicaCluster(nodes: 1, mistrustTime: 60_000)
        // Alone in the roster: nobody can know more.
        #expect(cluster.waitUntilSettled())
        cluster.stop()
        let pair = try ReplicaCluster(nodes: 2, mistrustTime: 60_000)
        for partition in Self.partitions { #expect(pair.route(Self.n1, partition, isRead: true) == .wait) }
        pair.stop()
    }

    /// On a busy machine a loop may stand still before all of them are there.
    @Test func stallBeforeTheStartIsNoted() throws {
        let loopSet = try LoopSet(count: 1)
        let loop = loopSet.loops[0]
        loop.wait {
            let own = CopyID(node: Self.n1, boot: BootID(rawValue: 1))
            let hub = ReplicationHub(loop: loop, own: own, tags: NaiveTags()) { _ in }
            hub.stalled(loop: 0, count: 1)
            #expect(!hub.isTrusted)
        }
        loopSet.stopAndJoin()
    }

    // MARK: Writes

    @Test(.optimisedOnly) func writeIsAnsweredWhenAnotherNodeHoldsIt() throws {
        let cluster = try settled(3)
        for partition in Self.partitions {
            #expect(cluster.put(7, [1, 2, 3], partition) == .held(copies: 2))
            let owners = cluster.owners(of: partition)
            #expect(owners.count == 2)
            for owner in owners { #expect(cluster.value(7, partition, at: owner) == [1, 2, 3]) }
            for other in cluster.running where !owners.contains(other) {
                #expect(cluster.value(7, partition, at: other) == nil)
            }
        }
        cluster.stop()
    }

    @Test func nodeThatIsAloneAnswersWithOneCopy() throws {
        let cluster = try settled(1)
        #expect(cluster.put(7, [1], Self.partitions[0]) == .held(copies: 1))
        #expect(cluster.ask(Self.n1, Self.partitions[0]) { host, _ in host.isAlone && host.copiesWanted == 1 })
        cluster.stop()
    }

    @Test(.optimisedOnly) func moreCopiesThanThereAreIsRefused() throws {
        let cluster = try settled(2)
        let partition = Self.partitions[1]
        let other = cluster.primary(of: partition) == Self.n1 ? Self.n2 : Self.n1
        #expect(cluster.ask(cluster.primary(of: partition), partition) { host, _ in host.copiesMax(partition) } == 1)
        cluster.kill(other)
        let deadline = MonotonicClock.now + 100
        #expect(
            cluster.put(7, [1], partition, demand: .copies(1, deadline: deadline)) == .refused(.notEnoughCopies))
        cluster.stop()
    }

    /// On whatever node it is asked again (cache rule: retries).
    @Test(.optimisedOnly) func outcomeOfAWriteIsKnownToItsCopies() throws {
        let cluster = try settled(2)
        let partition = Self.partitions[1]
        let id = WriteID(high: 3, low: 4)
        #expect(cluster.put(7, [1], partition, id: id) == .held(copies: 2))
        for node in [Self.n1, Self.n2] {
            let answer = cluster.ask(node, partition) { host, _ in host.answer(to: id, issuedAt: 0, partition) }
            #expect(answer == .done(outcome: [1, 2]))
            #expect(cluster.ask(node, partition) { host, _ in host.holds(partition) })
        }
        // Nothing has changed this time: it waits for copies all the same.
        let end = Monitor<WriteEnd?>(nil)
        cluster.whenServing(partition) { host, _ in
            host.commit(partition, id: id, outcome: [9], demand: .usual) { result in end.withLock { $0 = result } }
            #expect(end.now == nil)
        }
        #expect(end.wait { $0 != nil } && end.now == .held(copies: 2))
        cluster.stop()
    }

    @Test(.optimisedOnly) func anEvictedEntryIsRemovedFromTheCopy() throws {
        let cluster = try settled(2)
        let partition = Self.partitions[0]
        #expect(cluster.put(7, [1], partition) == .held(copies: 2))
        let primary = cluster.primary(of: partition)
        let copy = primary == Self.n1 ? Self.n2 : Self.n1
        cluster.ask(primary, partition) { host, shard in
            shard.evict(7, partition)
            host.commitDrops()
        }
        #expect(Deadline.waitUntil { cluster.value(7, partition, at: copy) == nil })
        cluster.stop()
    }

    /// A node that is away is waited for only while the tombstones have room (cache rule: tombstones).
    @Test(.optimisedOnly) func tombstonesGoWithoutAnAbsentNodeWhereTheyTakeTooMuch() throws {
        let cluster = try settled(3)
        let partition = Self.partitions[1]
        let owners = cluster.owners(of: partition)
        let absent = try #require(cluster.running.first { !owners.contains($0) })
        cluster.kill(absent)
        #expect(cluster.put(7, [1], partition) == .held(copies: 2))
        cluster.ask(owners[0], partition) { host, shard in
            shard.delete(7, partition, wall: host.loop.now.milliseconds)
            host.commitDrops()
        }
        func tombstones(_ id: NodeID) -> Int { cluster.ask(id, partition) { $1.store(of: partition).tombstoneCount } }
        #expect(Deadline.waitUntil { tombstones(owners[1]) == 1 })
        #expect(tombstones(owners[0]) == 1)
        cluster.ask(owners[0], partition) { $1.hasTooManyTombstones = true }
        #expect(Deadline.waitUntil { tombstones(owners[0]) + tombstones(owners[1]) == 0 })
        cluster.stop()
    }

    /// A value that goes in over a thousand parts, on links where the host has to cut nothing.
    @Test(.optimisedOnly) func longValueIsReplicated() throws {
        let cluster = try settled(2)
        let value = [UInt8](repeating: 5, count: 20 << 20)
        #expect(cluster.put(7, value, Self.partitions[0]) == .held(copies: 2))
        for node in [Self.n1, Self.n2] { #expect(cluster.value(7, Self.partitions[0], at: node) == value) }
        cluster.stop()
    }

    @Test(.optimisedOnly) func recordOfMoreEntriesThanOneMayHaveIsCut() throws {
        let cluster = try settled(2)
        let partition = Self.partitions[0]
        let count = UInt64(ReplicaRecord.entriesMax) * 2 + 10
        let end = Monitor<WriteEnd?>(nil)
        cluster.whenServing(partition) { host, shard in
            for key in 1...count { shard.put(key << 40, [1], partition, wall: host.loop.now.milliseconds) }
            host.commit(partition, id: WriteID(high: 1, low: 1), outcome: [], demand: .usual) { result in
                end.withLock { $0 = result }
            }
        }
        #expect(end.wait { $0 != nil } && end.now == .held(copies: 2))
        for node in [Self.n1, Self.n2] {
            #expect(
                Deadline.waitUntil {
                    cluster.ask(node, partition) { _, shard in shard.store(of: partition).entryCount } == Int(count)
                })
        }
        cluster.stop()
    }

    // MARK: Failures

    @Test(.optimisedOnly) func copyTakesOverWithAllThatWasAcknowledged() throws {
        let cluster = try settled(3)
        let partition = Self.partitions[1]
        #expect(cluster.put(7, [1], partition) == .held(copies: 2))
        let (primary, successor) = (cluster.owners(of: partition)[0], cluster.owners(of: partition)[1])
        cluster.kill(primary)
        #expect(cluster.waitUntilSettled())
        #expect(cluster.primary(of: partition) == successor)
        #expect(cluster.put(8, [2], partition) == .held(copies: 2))
        for owner in cluster.owners(of: partition) { #expect(cluster.value(7, partition, at: owner) == [1]) }
        #expect(!cluster.ask(successor, partition) { host, _ in host.isPartial(partition) })
        cluster.stop()
    }

    @Test(.optimisedOnly) func nodeThatStartsEmptyHasItsPartitionsBack() throws {
        let cluster = try settled(3)
        for partition in Self.partitions { #expect(cluster.put(7, [1], partition) == .held(copies: 2)) }
        for id in [Self.n1, Self.n2, Self.n3] {
            cluster.kill(id)
            #expect(cluster.waitUntilSettled())
            cluster.start(id)
            #expect(cluster.waitUntilSettled())
        }
        for partition in Self.partitions {
            for owner in cluster.owners(of: partition) { #expect(cluster.value(7, partition, at: owner) == [1]) }
        }
        cluster.stop()
    }

    /// Messages in flight are lost. The copy counts again once it has been found equal over the new link.
    @Test(.optimisedOnly) func brokenLinkCostsNoWrite() throws {
        let cluster = try settled(2)
        for round in 1...20 as ClosedRange<UInt64> {
            let partition = Self.partitions[Int(round) % 2]
            cluster.breakLink(Self.n1, Self.n2)
            let end = cluster.put(round << 56, [UInt8(round)], partition)
            #expect(end == .held(copies: 2) || end == .held(copies: 1))
        }
        #expect(cluster.waitUntilSettled())
        for round in 1...20 as ClosedRange<UInt64> {
            for node in [Self.n1, Self.n2] {
                #expect(cluster.value(round << 56, Self.partitions[Int(round) % 2], at: node) == [UInt8(round)])
            }
        }
        cluster.stop()
    }

    @Test(.optimisedOnly) func malformedMessagesAreIgnored() throws {
        let cluster = try settled(2)
        var random = SeededRandom(seed: 3)
        let peer = cluster.node(Self.n2).identity
        for _ in 0..<2_000 {
            let type = [FrameType.replication, .records, .state, .tags].randomElement(using: &random)!
            var payload = (0..<Int.random(in: 0...60, using: &random)).map { _ in
                UInt8.random(in: 0...255, using: &random)
            }
            if !payload.isEmpty { payload[0] %= 18 }
            let bytes = payload
            cluster.first.wait { cluster.nodes[Self.n1]!.hub.handleMessage(type, bytes, from: peer) }
        }
        #expect(cluster.waitUntilSettled())
        #expect(cluster.put(7, [1], Self.partitions[0]) == .held(copies: 2))
        cluster.stop()
    }

    // MARK: Stalls

    /// On the first loop, without which a node hears of nobody, and on another (cache rule: stalls).
    @Test(.optimisedOnly, arguments: [0, 1], [1, 2]) func loopThatStoodStillMistrustsItselfIfItHasPeers(
        index: Int, nodes: Int
    ) throws {
        let cluster = try ReplicaCluster(nodes: nodes)
        #expect(cluster.waitUntilSettled())
        let partition = PartitionID(rawValue: UInt16(index))
        let before = cluster.ask(Self.n1, partition) { host, _ in host.isStale }
        #expect(!before)
        let hosts = cluster.node(Self.n1).hosts
        let found = cluster.loopSet.loops[index].wait { [host = hosts[index]] in
            let end = EventLoop.nanoseconds + 700_000_000
            while EventLoop.nanoseconds < end {}
            return (host.isStale, host.route(partition, isRead: true), host.route(partition, isRead: false))
        }
        let expected: ReplicaRoute = nodes == 1 ? .execute : .wait
        #expect(!found.0 && found.1 == expected && found.2 == expected)
        #expect(cluster.waitUntilSettled())
        cluster.stop()
    }

    @Test(.optimisedOnly) func otherLoopsMistrustWhatTheyKnowWhileTheFirstStandsStill() throws {
        let cluster = try ReplicaCluster(nodes: 2)
        #expect(cluster.waitUntilSettled())
        let isReleased = Monitor(false)
        let host = cluster.node(Self.n1).hosts[1]
        cluster.first.execute { _ = isReleased.wait { $0 } }
        #expect(
            Deadline.waitUntil { host.loop.wait { host.route(Self.partitions[1], isRead: true) == .wait } })
        isReleased.withLock { $0 = true }
        #expect(cluster.waitUntilSettled())
        cluster.stop()
    }

    @Test(.optimisedOnly) func writeAfterThePrimaryEpochIsLostIsNotAnswered() throws {
        let cluster = try settled(2)
        let partition = Self.partitions[0]
        let copy = cluster.owners(of: partition)[1]
        let end = Monitor<WriteEnd?>(nil)
        cluster.ask(copy, partition) { host, shard in
            shard.put(7, [1], partition, wall: host.loop.now.milliseconds)
            host.commit(partition, id: WriteID(high: 1, low: 1), outcome: [], demand: .usual) { result in
                end.withLock { $0 = result }
            }
        }
        #expect(end.wait { $0 != nil } && end.now == .refused(.primaryEpochLost))
        cluster.stop()
    }

    /// The notification lets parked requests resume.
    @Test(.optimisedOnly) func changeOfARouteIsTold() throws {
        let cluster = try settled(2)
        let partition = Self.partitions[0]
        let copy = cluster.owners(of: partition)[1]
        let routes = Monitor<[ReplicaRoute]>([])
        cluster.ask(copy, partition) { host, _ in
            host.watcher.onRouteChange = { [unowned host] changed in
                guard changed == partition else { return }
                let route = host.route(partition, isRead: false)
                routes.withLock { $0.append(route) }
            }
        }
        cluster.kill(cluster.owners(of: partition)[0])
        #expect(routes.wait { $0.last == .execute })
        cluster.stop()
    }
}
