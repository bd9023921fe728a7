import Cluster
import Reactor
import Replication
import Simulator
import TestSupport
import Testing

/// Tests expiry, eviction, and copies for which there is no room (cache rules: tombstones, eviction). In each scenario
/// n0 and n1 are the roster owners, n0 the first.
struct ReplicaMemoryTests {
    @Test func anEvictionOnThePrimaryReachesTheCopiesWithoutATombstone() throws {
        let network = try ReplicaNetwork.settled()
        _ = try network.write(.put(1))
        #expect(!network[0].replica.dropsLeaveTombstones)
        network.end(1, .evicted)
        #expect(network[0].replica.unacknowledged(by: network[1].copy.node).count == 1)
        network.run(for: 50)
        #expect(network[0].replica.unacknowledged(by: network[1].copy.node).isEmpty)
        #expect(network[1].store.held.isEmpty)
        #expect(network.nodes.indices.filter { network[0].replica.isFollowed(by: network[$0].copy.node) } == [1])
        #expect(network.entriesMoved == 0)
    }

    /// As one request can end: all keys of a hash tag, of which it reads that they were invalidated.
    @Test func moreThanOneRecordMayHaveCanEndAtOnce() throws {
        let network = try ReplicaNetwork.settled()
        let count = 2 * ReplicaRecord.entriesMax + 1
        let drops = (1...UInt64(count)).map { key in
            ReplicaEntry(
                keyHash: key, version: Version(time: key, node: 1), content: .drop(.invalidated, leavesTombstone: true))
        }
        for drop in drops { _ = network[0].store.apply(drop) }
        network[0].replica.dropped(drops)
        network.run(for: 100)
        #expect(network[1].store.tombstoneCount == count)
        #expect(network[1].store.digestRoot == network[0].store.digestRoot)
    }

    /// Its answer says that another node holds all of it (cache rule: acknowledgements).
    @Test(.optimisedOnly) func aStandInGetsAllRecordsOfAWrite() throws {
        let network = try ReplicaNetwork.settled()
        network.cut(0, 1)
        let count = ReplicaRecord.entriesMax + 10
        let entries = (1...UInt64(count)).map { key in
            NaiveReplicaStore.put(key, key, network[0].clock.stamp(now: network.moment.wall))
        }
        for entry in entries { _ = network[0].store.apply(entry) }
        network.lastToken += 1
        network[0].replica.replicateWrite(
            ReplicaRecord(entries: entries.suffix(10)), behind: entries.dropLast(10),
            token: WriteToken(rawValue: network.lastToken), demand: .copies(1, deadline: network.now + 2_000),
            at: network.moment)
        network.run(for: 1_000)
        #expect(network[2].store.entryCount == count)
    }

    /// The copy was to hear of the end, and had not even heard of the new value (cache rule: tombstones).
    @Test(.optimisedOnly, arguments: [DropReason.evicted, .expired])
    func anOldValueDoesNotComeBackAfterItsSuccessorEndedUnheard(_ reason: DropReason) throws {
        let network = try ReplicaNetwork.settled()
        _ = try network.write(.put(1))
        network.cut(0, 1)
        network.put(2, key: 1, expiresIn: 100)
        if reason == .evicted { network.end(1, .evicted) }
        network.run(for: 3_000)
        #expect(network[1].store.value(1) == 1)
        network.heal()
        network.run(for: 12_000) { #expect(network[0].store.value(1) != 1) }
        #expect(network.isSettled)
        #expect(network[1].store.value(1) == nil)
    }

    /// The roster no longer has it, and it is still there with an older value (cache rule: surplus replicas).
    @Test func anOldValueDoesNotComeBackFromANodeThatWasRemoved() throws {
        let network = try ReplicaNetwork.settled(nodes: 3, copies: 2)
        _ = try network.write(.put(1))
        network.remove(1)
        network.run(for: 20)
        network.pause(1, for: 950)
        #expect(network.run(atMost: 900) { network[0].replica.record?.complete.map(\.node.text) == ["n0", "n2"] })
        #expect(try network.write(.put(2)).copies == 2)
        #expect(network[1].store.value(1) == 1)
        network.end(1, .evicted)
        network.run(for: 5_000) { #expect(network[0].store.value(1) == nil) }
        #expect(network[1].store.held.isEmpty)
    }

    @Test func aCopyWithoutRoomIsRemovedBeforeItDropsWhatItHolds() throws {
        let network = try ReplicaNetwork.settled()
        _ = try network.write(.put(1))
        let moment = network.moment
        network.perform(network[1].replica.requestDismissal(&network[1].store, at: moment), network[1])
        network.run(for: 200) {
            if network[1].store.value(1) == nil {
                #expect(network[0].replica.record?.complete.contains(network[1].copy) == false)
            }
        }
        #expect(network[1].store.value(1) == nil)
        #expect(try network.write(.put(2), key: 2).copies == 2)
        #expect(network[2].store.value(2) == 2)
    }

    /// Or one failure would take what was written on two nodes.
    @Test func aCopyWithoutRoomStaysUntilAnotherHasTakenItsPlace() throws {
        let network = try ReplicaNetwork.settled()
        for key in 1...5 as ClosedRange<UInt64> { _ = try network.write(.put(key), key: key) }
        network.transferTime = 300
        network.perform(network[1].replica.requestDismissal(&network[1].store, at: network.moment), network[1])
        network.run(for: 5_000) {
            let holders = network.nodes.count { $0.store.held.count == 5 }
            #expect(holders >= 2)
        }
        #expect(network[1].store.held.isEmpty && network[2].store.held.count == 5)
    }

    /// But not before the next one that stands in has it.
    @Test(.optimisedOnly) func aStandInWithoutRoomDropsWhatItHolds() throws {
        let network = try ReplicaNetwork.settled(nodes: 4)
        network.kill(1)
        network.run(for: 50)
        _ = try network.write(.put(1))
        #expect(network[2].store.value(1) == 1)
        network.perform(network[2].replica.requestDismissal(&network[2].store, at: network.moment), network[2])
        network.run(for: 50)
        #expect(try network.write(.put(2), key: 2).copies == 2)
        #expect(network[2].store.value(2) == nil && network[3].store.value(2) == 2)
        network.run(for: 40_000) {
            #expect(network[2].store.value(1) == 1 || network[3].store.value(1) == 1)
        }
        #expect(network[2].store.held.isEmpty)
    }

    /// What was written on its side of a split is nowhere else yet (cache rule: surplus replicas).
    @Test func aCopyWithoutRoomKeepsWhatNobodyElseHolds() throws {
        let network = try ReplicaNetwork.settled(nodes: 2)
        network.cut(0, 1)
        network.run(for: 4_000)
        _ = try network.write(.put(7), key: 7, at: 1)
        network.heal()
        #expect(network.run(atMost: 5_000) { network[1].replica.record?.primary == network[0].copy })
        // A node that is over its budget asks every second.
        for _ in 0..<2 {
            network.perform(network[1].replica.requestDismissal(&network[1].store, at: network.moment), network[1])
            network.run(for: 1_000) {
                #expect(network[0].store.value(7) == 7 || network[1].store.value(7) == 7)
            }
        }
        #expect(network[0].store.value(7) == 7)
        #expect(network[1].store.held.isEmpty)
    }

    /// Its answer to the offer comes after its word that it has no room.
    @Test func aSuccessorWithoutRoomDoesNotTakeOver() throws {
        let network = try ReplicaNetwork.settled()
        _ = try network.write(.put(1))
        network.kill(0)
        network.run(for: 200)
        network.start(0)
        var isOffered = false
        network.loses = { message, _ in
            if case .offer = message.body { isOffered = true }
            return false
        }
        #expect(network.run(atMost: 5_000) { isOffered })
        network.perform(network[0].replica.requestDismissal(&network[0].store, at: network.moment), network[0])
        network.run(for: 1_000)
        #expect(network[1].replica.route(isRead: false) == .execute)
        #expect(try network.write(.put(2), at: 1).copies == 2)
        #expect(network[0].store.held.isEmpty)
    }
}
