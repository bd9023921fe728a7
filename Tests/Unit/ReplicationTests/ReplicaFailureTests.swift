import Reactor
import Replication
import Simulator
import TestSupport
import Testing

/// Failures of other systems that must not happen here, each with its source, as far as one partition shows them.
/// In each scenario n0 and n1 are the roster owners, n0 the first.
struct ReplicaFailureTests {
    /// Hazelcast #4481: with the owner and its first backup lost, the second backup was not promoted.
    @Test func theLastCopyTakesOverWhenTheOthersAreLostAtOnce() throws {
        let network = try ReplicaNetwork.settled(nodes: 4, copies: 3)
        for key in 1...10 as ClosedRange<UInt64> {
            #expect(try network.write(.put(key), key: key << 56, at: 3).copies == 3)
        }
        network.kill(0)
        network.kill(1)
        #expect(network.run(atMost: 300) { network[2].replica.route(isRead: false) == .execute })
        #expect(network[2].replica.record?.isPartial == false)
        for key in 1...10 as ClosedRange<UInt64> { #expect(network[2].store.value(key << 56) == key) }
    }

    /// Olric #225, #55 and Aerospike AP: a rolling restart lost keys, since a restarted node served before it had them.
    @Test func aRollingRestartThatWaitsForEachNodeLosesNothing() throws {
        let network = try ReplicaNetwork.settled()
        for key in 1...20 as ClosedRange<UInt64> { _ = try network.write(.put(key), key: key << 56) }
        for index in 0..<3 {
            network.kill(index)
            network.run(for: 50)
            network.start(index)
            network.run(for: 100) {
                if network[index].replica.isWhole { #expect(network[index].store.entryCount == 20) }
            }
            #expect(network.run(atMost: 5_000) { network.isSettled })
        }
        #expect(network[0].store.entryCount == 20 && network[1].store.entryCount == 20)
    }

    /// Hazelcast #11542, #11999: the merge after a split collided with a migration, and entries were dropped.
    @Test func aSplitThatHealsDuringAMigrationLosesNothing() throws {
        // Under terms, the node that is cut off would refuse these writes.
        let network = try ReplicaNetwork.settled(nodes: 4, termRules: .off)
        for key in 1...40 as ClosedRange<UInt64> { _ = try network.write(.put(key), key: key << 56) }
        for other in 0..<3 { network.cut(other, 3) }
        network.run(for: 4_000)
        for key in 41...50 as ClosedRange<UInt64> { _ = try network.write(.put(key), key: key << 56, at: 3) }
        network.kill(0)
        network.run(for: 200)
        network.start(0)
        #expect(network.run(atMost: 2_000) { network[0].store.entryCount > 0 || network.primaryEpoch(0) > 0 })
        network.heal()
        #expect(network.run(atMost: 10_000) { network.isSettled })
        for key in 1...50 as ClosedRange<UInt64> { #expect(network[0].store.value(key << 56) == key) }
    }

    /// Olric has no tombstones: deleted keys come back.
    @Test func keysRemovedOnOneSideOfASplitDoNotReturn() throws {
        let network = try ReplicaNetwork.settled(nodes: 2)
        for key in 1...4 as ClosedRange<UInt64> { _ = try network.write(.put(key), key: key) }
        network.cut(0, 1)
        network.run(for: 4_000)
        #expect(network[1].replica.route(isRead: false) == .execute)
        _ = try network.write(.delete, key: 1)
        network.end(2, .expired)
        network.end(3, .evicted)
        network.heal()
        #expect(network.run(atMost: 8_000) { network.isSettled })
        #expect((1...4).map { network[0].store.value($0) } == [nil, nil, nil, 4])
    }

    /// Hazelcast's near caches: after a lost invalidation they answered with stale data for ever.
    @Test func aCopyThatMissedARecordAnswersNoReads() throws {
        let network = try ReplicaNetwork.settled()
        _ = try network.write(.put(1))
        network.loses = { message, to in
            if case .replicate = message.body { to == network[1].id } else { false }
        }
        _ = try network.write(.put(2))
        network.loses = { _, _ in false }
        network.pause(0, for: 2_200)
        network.run(for: 3_000) {
            if network[1].replica.route(isRead: true) == .execute { #expect(network[1].store.value(1) == 2) }
        }
        _ = try network.write(.put(3), key: 3)
        network.run(for: 500)
        #expect(network.isSettled)
    }

    /// A returning owner took its role back at once, and incremented from its old value.
    @Test func incrementsDuringAndAfterALongSleepAreNeverRepeated() throws {
        let network = try ReplicaNetwork.settled()
        let start = network.now
        network.run(for: 16_000) {
            if network.now == start + 1_000 { network.pause(0, for: 10_000) }
            if network.now.milliseconds % 50 == 0 {
                network.clients.issue(.increment, key: 5, at: network.now.milliseconds % 100 == 0 ? 1 : 2, network)
            }
        }
        #expect(network.run(atMost: 6_000) { network.isSettled && network.clients.openCount == 0 })
        let values = network.clients.acknowledged.map(\.outcome)
        #expect(values.count == 320)
        #expect(values.sorted() == Array(1...320))
    }
}
