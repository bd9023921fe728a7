import Cluster
import Reactor
import Replication
import Simulator
import TestSupport
import Testing

/// Whose record is in force, who serves and who is complete (cache rules: records, record conflicts, boot ids,
/// takeover, catch-up, handover, complete replicas, lagging replicas). In each scenario n0 and n1 are the roster
/// owners, n0 the first.
struct ReplicaPrimaryEpochTests {
    @Test func theFirstOwnerIsPrimaryAndTheOwnersAreComplete() throws {
        let network = try ReplicaNetwork.settled()
        let record = try #require(network[2].replica.record)
        #expect(record.primary == network[0].copy)
        #expect(record.complete == [network[0].copy, network[1].copy])
        #expect(!record.isPartial)
        #expect(network[2].replica.route(isRead: true) == .forward([network[0].id]))
        #expect(network[1].replica.route(isRead: true) == .forward([network[0].id]))
    }

    /// Cache rule: takeover.
    @Test func theSuccessorTakesOverAKilledPrimaryAndNothingIsLost() throws {
        let network = try ReplicaNetwork.settled()
        let before = network.primaryEpoch(1)
        for key in 1...20 as ClosedRange<UInt64> {
            #expect(try network.write(.put(key * 10), key: key << 57, at: 2).copies == 2)
        }
        network.kill(0)
        #expect(network.run(atMost: 100) { network[1].replica.route(isRead: false) == .execute })
        #expect(network.primaryEpoch(1) == before + 1)
        #expect(network[1].replica.record?.isPartial == false)
        for key in 1...20 as ClosedRange<UInt64> { #expect(network[1].store.value(key << 57) == key * 10) }
    }

    /// Nobody complete is left (cache rule: takeover).
    @Test func thePrimaryEpochIsPartialUntilThoseWhoWereMissedHaveSynced() throws {
        let network = try ReplicaNetwork.settled()
        _ = try network.write(.put(7))
        network.pause(0, for: 6_000)
        network.pause(1, for: 6_000)
        #expect(network.run(atMost: 4_000) { network[2].replica.route(isRead: false) == .execute })
        #expect(network[2].replica.record?.missed == [network[0].id, network[1].id])
        #expect(network.run(atMost: 8_000) { network.isSettled })
        #expect(network[0].store.value(1) == 7)
    }

    /// A primary restarted within 300 ms read "primary: me" and served empty (cache rule: boot ids). Unnoticed: nobody
    /// has held it for unreachable.
    @Test(arguments: [0, 5, 250] as [Interval]) func aRestartedPrimaryDoesNotServeByItsOldRecord(
        _ absence: Interval
    ) throws {
        let network = try ReplicaNetwork.settled()
        _ = try network.write(.put(7))
        let old = try #require(network[0].replica.record)
        network.kill(0)
        network.run(for: absence)
        network.start(0)
        network.learn(old, at: 0)
        #expect(network.run(atMost: 500) { network[1].replica.route(isRead: false) == .execute })
        network.run(for: 5_000) {
            if network[0].replica.route(isRead: true) == .execute { #expect(network[0].store.value(1) == 7) }
        }
        #expect(network.isSettled)
    }

    /// Cache rule: catch-up.
    @Test func aNewPrimaryFetchesBeforeItServes() throws {
        let network = try ReplicaNetwork.settled(nodes: 4, copies: 3)
        // n1 misses what n2 holds: the old primary's last record reaches n2 alone.
        network.loses = { message, to in
            if case .replicate = message.body { to == network[1].id } else { false }
        }
        network.clients.issue(.put(9), key: 1, at: 0, network)
        #expect(network.run(atMost: 50) { network[2].store.value(1) == 9 })
        network.loses = { _, _ in false }
        network.kill(0)
        #expect(network.run(atMost: 300) { network[1].replica.route(isRead: false) == .execute })
        #expect(network[1].store.value(1) == 9)
    }

    /// For at most 250 ms (cache rule: catch-up).
    @Test func aFetchFromASilentCopyEnds() throws {
        let network = try ReplicaNetwork.settled(nodes: 4, copies: 3)
        network.pause(2, for: 900)
        network.kill(0)
        let start = network.now
        #expect(network.run(atMost: 400) { network[1].replica.route(isRead: false) == .execute })
        #expect(network.now.since(start) >= 250)
        #expect(network[1].replica.record?.complete.contains(network[2].copy) == false)
    }

    /// Cache rule: handover.
    @Test func aReturningOwnerGetsItsPartitionBackByHandover() throws {
        let network = try ReplicaNetwork.settled()
        _ = try network.write(.put(7))
        network.kill(0)
        network.run(for: 500)
        network.start(0)
        #expect(network.run(atMost: 4_000) { network.isSettled })
        #expect(network[0].replica.record?.primary == network[0].copy)
        #expect(network[0].store.value(1) == 7)
        #expect(network.published.allSatisfy { !$0.record.isPartial || $0.at < 11_500 })
    }

    @Test func anIdlePartitionGoesToASuccessorThatMissedTheStartOfItsStream() throws {
        let network = try ReplicaNetwork.settled()
        network.kill(0)
        network.run(for: 500)
        var isLost = false
        network.loses = { message, to in
            guard !isLost, case .replicate = message.body, to == network[0].id else { return false }
            isLost = true
            return true
        }
        network.start(0)
        #expect(network.run(atMost: 4_000) { network[0].replica.record?.primary == network[0].copy })
        #expect(isLost)
    }

    /// A primary that retook on waking repeated increments (cache rule: handover).
    @Test func anUnconfirmedHandoverStands() throws {
        let network = try ReplicaNetwork.settled()
        network.kill(0)
        network.run(for: 500)
        network.start(0)
        // The handover is published, and nobody hears of it.
        var isPublished = false
        network.silences = { record in
            guard record.primary == network[0].copy else { return false }
            isPublished = true
            return true
        }
        #expect(network.run(atMost: 4_000) { isPublished })
        network.silences = { _ in false }
        #expect(network[0].replica.record?.primary == network[1].copy)
        network.cut(0, 1)
        network.cut(1, 2)
        network.pause(1, for: 5_000)
        network.run(for: 5_100) { #expect(network[1].replica.route(isRead: false) != .execute) }
        network.heal()
        #expect(network.run(atMost: 5_000) { network.isSettled })
    }

    /// The successor that a dead primary had just named takes over without having heard of it, under the same number
    /// (cache rules: record conflicts, handover). With one record version for both, some nodes kept the one and some
    /// the other.
    @Test func aTakeoverAndAHandoverToTheSameNodeAreTwoRecordVersions() throws {
        let network = try ReplicaNetwork.settled()
        let old = try #require(network[0].replica.record)
        let handover = PartitionRecord(
            primaryEpoch: old.primaryEpoch.next, primary: network[1].copy, complete: [network[0].copy, network[1].copy])
        network.learn(handover, at: 2)
        network.kill(0)
        network.run(for: 1_000) {
            let records = [network[1], network[2]].compactMap(\.replica.record)
            if records[0].recordVersion == records[1].recordVersion { #expect(records[0] == records[1]) }
        }
        #expect(network[1].replica.record?.primaryEpoch == handover.primaryEpoch)
    }

    /// Cache rule: complete replicas.
    @Test func aCopyThatMissedARecordIsNoLongerCompleteUntilItIsEqual() throws {
        let network = try ReplicaNetwork.settled()
        var losing = true
        network.loses = { message, to in
            guard losing, case .replicate = message.body, to == network[1].id else { return false }
            losing = false
            return true
        }
        let first = network.clients.issue(.put(1), key: 1, at: 0, network)
        network.run(for: 20)
        let second = network.clients.issue(.put(2), key: 2, at: 0, network)
        #expect(network.run(atMost: 400) { network.published.last?.record.complete == [network[0].copy] })
        #expect(network.run(atMost: 1_000) { network.isSettled })
        // The primary epoch is young, so the answers wait for read leases that an earlier primary might have granted.
        #expect(network.run(atMost: 205) { [first, second].allSatisfy { network.clients.result(of: $0) != nil } })
        #expect(network[1].store.value(1) == 1)
    }

    /// Cache rule: lagging replicas.
    @Test func aCopyIsRemovedBeforeAWriteIsAnsweredWithoutIt() throws {
        let network = try ReplicaNetwork.settled(nodes: 2)
        network.pause(1, for: 900)
        let id = network.clients.issue(.put(1), key: 1, at: 0, network)
        var removedAt: MonotonicTime?
        let start = network.now
        network.run(for: 500) {
            if network[0].replica.record?.complete == [network[0].copy], removedAt == nil { removedAt = network.now }
            if network.clients.result(of: id) != nil { #expect(removedAt != nil) }
        }
        let answer = try #require(network.clients.result(of: id))
        #expect(answer.copies == 1)
        #expect((250...280).contains(answer.at.since(start)))
    }

    /// Without the condition a dead primary's record comes back for ever (cache rule: record conflicts).
    @Test func aDeadPrimarysRecordDoesNotComeBack() throws {
        let network = try ReplicaNetwork.settled()
        let old = try #require(network[0].replica.record)
        network.kill(0)
        network.kill(1)
        #expect(network.run(atMost: 400) { network[2].replica.route(isRead: false) == .execute })
        let record = network[2].replica.record
        #expect(record?.isPartial == true && record?.base == old.recordVersion)
        for _ in 0..<20 {
            network.learn(old, at: 2)
            network.run(for: 20)
            #expect(network[2].replica.route(isRead: false) == .execute)
        }
        #expect(network[2].replica.record == record)
    }

    /// Without edit numbers an old copy of the record makes a removed copy complete again
    /// (cache rule: record conflicts).
    @Test func aRemovedCopyIsNotMadeCompleteByAnEarlierEdit() throws {
        // Terms would clear the partition whatever the record says, because its only complete copy has crashed.
        let network = try ReplicaNetwork.settled(termRules: .off)
        let before = try #require(network[0].replica.record)
        network.pause(1, for: 4_000)
        network.run(for: 3_000)
        #expect(try network.write(.put(9), key: 3).copies == 2)
        network.kill(0)
        network.run(for: 500)
        #expect(network[2].replica.record?.isPartial == true)
        network.run(for: 700) {
            network.learn(before, at: 2)
            if network.isAwake(network[1]) { network.learn(before, at: 1) }
            if network[1].replica.route(isRead: true) == .execute { #expect(network[1].store.value(3) == 9) }
        }
        network.start(0)
        #expect(network.run(atMost: 10_000) { network.isSettled })
        #expect(network[0].store.value(3) == 9 && network[1].store.value(3) == 9)
    }

    /// Two complete copies began a whole primary epoch of the same number (cache rule: record conflicts).
    @Test func ofTwoWholePrimaryEpochsOneIsLeftAndNothingIsLost() throws {
        // Under terms, neither of the two would take a write.
        let network = try ReplicaNetwork.settled(copies: 3, termRules: .off)
        network.kill(0)
        network.cut(1, 2)
        network.run(for: 4_000)
        #expect(network.primaryEpoch(1) == network.primaryEpoch(2))
        _ = try network.write(.put(1), key: 1, at: 1)
        _ = try network.write(.put(2), key: 2, at: 2)
        network.heal()
        network.start(0)
        #expect(network.run(atMost: 10_000) { network.isSettled })
        for index in 0..<3 { #expect([1, 2].map { network[index].store.value($0) } == [1, 2]) }
    }

    /// Until it has published, a primary may change its mind (cache rule: handover).
    @Test func aHandoverWithoutAnAnswerIsTakenBack() throws {
        let network = try ReplicaNetwork.settled()
        network.kill(0)
        network.run(for: 500)
        network.loses = { message, _ in if case .ready = message.body { true } else { false } }
        network.start(0)
        #expect(network.run(atMost: 4_000) { network[1].replica.route(isRead: false) == .wait })
        let start = network.now
        #expect(network.run(atMost: 600) { network[1].replica.route(isRead: false) == .execute })
        #expect(network.now.since(start) <= 510)
        network.loses = { _, _ in false }
        #expect(network.run(atMost: 3_000) { network.isSettled })
    }

    /// Cache rule: complete replicas.
    @Test func aCopyWhoseLinkBrokeIsIncompleteAndForwards() throws {
        let network = try ReplicaNetwork.settled()
        network.cut(0, 1)
        #expect(network.run(atMost: 3_000) { network[1].replica.record?.complete == [network[0].copy] })
        network.run(for: 100)
        #expect(network[1].replica.route(isRead: true) == .forward([network[2].id]))
        network.heal()
        #expect(network.run(atMost: 3_000) { network.isSettled })
    }

    /// There is always something on the way to it (cache rule: complete replicas).
    @Test(.optimisedOnly) func aCopyThatWasLateIsCompleteAgainUnderLoad() throws {
        let network = try ReplicaNetwork.settled(copies: 3)
        network.pause(1, for: 450)
        var wasRemoved = false
        var isBack = false
        network.run(for: 1_500) {
            network.clients.issue(.put(network.now.milliseconds), key: network.now.milliseconds % 50, at: 0, network)
            let isComplete = network[0].replica.record?.complete.contains(network[1].copy) ?? false
            wasRemoved = wasRemoved || !isComplete
            isBack = isBack || wasRemoved && isComplete
        }
        #expect(wasRemoved && isBack)
    }

    /// Two primaries have begun a primary epoch of one number, and one of them gets the other's from its hand: what it
    /// was told when it was primary under that number by itself counts no more
    /// (cache rules: records, record conflicts).
    @Test func aNumberThatWasUsedOnAnotherSideOfASplitIsNotUsedAgain() throws {
        let network = try ReplicaNetwork.settled()
        network.kill(0)
        network.run(for: 500)
        // n0 knows of the primary epoch of n1, is no complete copy yet, and is alone.
        network.loses = { message, to in
            if case .compare = message.body { to == network[0].id } else { false }
        }
        network.start(0)
        #expect(network.run(atMost: 1_500) { network[0].replica.record?.primary == network[1].copy })
        network.cut(0, 1)
        network.cut(0, 2)
        #expect(network.run(atMost: 5_000) { network[0].replica.route(isRead: false) == .execute })
        let used = network.primaryEpoch(0)
        #expect(used == network.primaryEpoch(1) + 1 && network[0].replica.record?.isPartial == true)
        // It gives way to n1 before n1 hears of that.
        let record = try #require(network[1].replica.record)
        network.learn(record, at: 0)
        network.loses = { _, _ in false }
        network.heal()
        #expect(network.run(atMost: 5_000) { network.isSettled })
        #expect(network[0].replica.record?.primary == network[0].copy)
        #expect(network.primaryEpoch(0) > used)
    }

    /// A reply from an earlier primary epoch counts in no later one, even at the same primary
    /// (cache rule: complete replicas).
    @Test func anAnswerToAFormerPrimaryEpochCountsForNothing() throws {
        let network = try ReplicaNetwork.settled()
        let former = network.primaryEpoch(0)
        network.pause(0, for: 4_000)
        network.run(for: 3_500)
        #expect(network[1].replica.route(isRead: false) == .execute)
        #expect(network.run(atMost: 8_000) { network.isSettled })
        #expect(network.primaryEpoch(0) > former)
        network.clients.issue(.put(1), key: 1, at: 0, network)
        network.loses = { message, _ in if case .replicate = message.body { true } else { false } }
        network.run(for: 2)
        for stream in 1...50 {
            let stale = ReplicationMessage(
                partition: PartitionID(rawValue: 0), primaryEpoch: PrimaryEpoch(rawValue: former),
                body: .acknowledge(stream: UInt64(stream), sequence: 1, pressure: 0))
            let directives = network[0].replica.handleMessage(
                stale, from: network[1].copy, &network[0].store, at: network.moment)
            #expect(!directives.contains { if case .release = $0 { true } else { false } })
        }
    }

    /// Equality is worth nothing once the link behind which it was found has broken (cache rule: complete replicas).
    @Test func aCopyWhoseLinkBreaksDuringATakeoverIsNotComplete() throws {
        let network = try ReplicaNetwork.settled(nodes: 4, copies: 3)
        _ = try network.write(.put(1))
        network.pause(3, for: 900)
        network.kill(0)
        // n1 waits for n3, and has heard from n2.
        network.run(for: 100)
        #expect(network[1].replica.record?.primary == network[1].copy && !network[1].replica.isServing)
        let view = try #require(network[1].view)
        var links = [view, view]
        let index = try #require(view.peers.firstIndex { $0.id == network[2].id })
        links[0].peers[index].link = nil
        links[1].peers[index].link = 1_000
        for view in links {
            network.perform(
                network[1].replica.viewChanged(view, &network[1].store, at: network.moment), network[1])
        }
        network.loses = { message, _ in if case .compare = message.body { true } else { false } }
        #expect(network.run(atMost: 300) { network[1].replica.isServing })
        #expect(network[1].replica.record?.complete.contains(network[2].copy) == false)
    }
}
