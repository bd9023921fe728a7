import Cluster
import Reactor
import Replication
import Simulator
import TestSupport
import Testing

/// Stamps, copies and retries (cache rules: versions, acknowledgements, clock skew, retries).
/// In each scenario n0 and n1 are the roster owners, n0 the first.
struct ReplicaWriteTests {
    /// Cache rule: acknowledgements.
    @Test func theNextLivingNodeStandsInAtOnce() throws {
        let network = try ReplicaNetwork.settled { $0.fillAfter = 3_000 }
        _ = try network.write(.put(1), key: 1)
        network.kill(1)
        network.run(for: 30)
        #expect(try network.write(.put(2), key: 2).copies == 2)
        #expect(network[2].store.value(2) == 2)
        network.run(for: 2_000)
        #expect(network[2].store.value(1) == nil)
        #expect(network.run(atMost: 3_000) { network[2].store.value(1) == 1 })
        #expect(network.run(atMost: 500) { network[0].replica.record?.complete.contains(network[2].copy) == true })
    }

    @Test func explicitCopiesThatAreNotThereAreRefused() throws {
        let network = try ReplicaNetwork.settled(copies: 3)
        #expect(try network.write(.put(1), copies: 2).copies == 3)
        network.kill(2)
        network.run(for: 30)
        network.clients.issue(.put(2), key: 2, at: 0, network, copies: 2)
        network.run(for: 50)
        #expect(network.clients.refused.count == 1)
    }

    /// An answer that is lost with its primary is not executed again (cache rule: retries).
    @Test func aRetryAtTheNewPrimaryIsAnsweredAndNotRepeated() throws {
        let network = try ReplicaNetwork.settled()
        network.loses = { message, _ in if case .acknowledge = message.body { true } else { false } }
        let id = network.clients.issue(.increment, key: 3, at: 2, network)
        #expect(network.run(atMost: 50) { network[1].store.value(3) == 1 })
        network.kill(0)
        network.loses = { _, _ in false }
        #expect(network.run(atMost: 3_000) { network.clients.result(of: id) != nil })
        #expect(network.clients.result(of: id)?.outcome == 1)
        #expect(network[1].store.value(3) == 1)
    }

    /// A node that follows since the takeover gets what is answered again from before (cache rule: acknowledgements).
    /// The writer of one that had reached the copy when its primary was killed waited for its whole deadline, and was
    /// refused.
    @Test func aRetryIsCopiedToWhoFollowsSinceTheTakeover() throws {
        let network = try ReplicaNetwork.settled()
        network.loses = { message, _ in if case .acknowledge = message.body { true } else { false } }
        let id = network.clients.issue(.increment, key: 3, at: 2, network, copies: 1)
        #expect(network.run(atMost: 50) { network[1].store.value(3) == 1 })
        network.kill(0)
        network.loses = { _, _ in false }
        #expect(network.run(atMost: 500) { network.clients.openCount == 0 })
        #expect(network.clients.result(of: id)?.copies == 2)
        #expect(network[2].store.value(3) == 1)
    }

    /// A copy that lacks older writes is none of a write of which nobody knows what it changed
    /// (cache rule: acknowledgements).
    @Test func aRetryOfManyKeysCountsThoseAloneWhoHoldAll() throws {
        let network = try ReplicaNetwork.settled()
        network.clients.touched = .several
        network.loses = { message, _ in if case .acknowledge = message.body { true } else { false } }
        let id = network.clients.issue(.increment, key: 3, at: 2, network, copies: 1)
        #expect(network.run(atMost: 50) { network[1].store.value(3) == 1 })
        network.kill(0)
        network.loses = { _, _ in false }
        #expect(network.run(atMost: 5_000) { network.clients.openCount == 0 })
        #expect(network.clients.refused == [id])
        #expect(network[2].store.value(3) == nil)
    }

    /// Fewer copies rather than a failure, where no number was asked for (cache rule: acknowledgements).
    @Test func aWriteThatGetsNoCopyIsAnsweredAfterAQuarterOfASecond() throws {
        let network = try ReplicaNetwork.settled()
        network.loses = { message, _ in if case .acknowledge = message.body { true } else { false } }
        let start = network.now
        let answer = try network.write(.put(1))
        #expect(answer.copies == 1 && (250...280).contains(answer.at.since(start)))
    }

    /// A write waits for living nodes only, and for none where there is to be one copy (cache rule: acknowledgements).
    @Test(arguments: [(3, 1), (1, 2)]) func aWriteThatNobodyElseIsToHoldIsAnsweredAtOnce(
        _ nodes: Int, _ copies: Int
    ) throws {
        let network = try ReplicaNetwork.settled(nodes: nodes, copies: copies)
        let start = network.now
        let answer = try network.write(.put(1))
        #expect(answer.copies == 1 && answer.at.since(start) <= 1)
    }

    /// Explicit copies that do not come in time (cache rule: acknowledgements).
    @Test func explicitCopiesThatDoNotComeInTimeAreRefused() throws {
        let network = try ReplicaNetwork.settled(copies: 3)
        network.loses = { message, to in
            if case .replicate = message.body { to == network[2].id } else { false }
        }
        network.clients.issue(.put(1), key: 1, at: 0, network, copies: 2)
        network.run(for: 900)
        #expect(network.clients.refused == [])
        network.run(for: 200)
        #expect(network.clients.refused.count == 1)
        #expect(network[1].store.value(1) == 1)
    }

    /// The old primary's clock was ahead (cache rules: versions, clock skew).
    @Test func theNextPrimaryStampsAboveTheLast() throws {
        let network = try ReplicaNetwork.settled()
        network[0].clockAhead = 450
        let first = try network.write(.put(1))
        network.kill(0)
        let second = try network.write(.put(2), at: 1)
        #expect(first.version < second.version)
        #expect(network[1].store.value(1) == 2)
    }

    /// Keeping the last id alone added twice after an overwrite (cache rule: retries).
    @Test func aRetryAfterAnOverwriteIsAnsweredAndNotRepeated() throws {
        let network = try ReplicaNetwork.settled()
        network.losesAnswers = true
        let id = network.clients.issue(.increment, key: 3, at: 2, network)
        #expect(network.run(atMost: 50) { network[1].store.value(3) == 1 })
        network.run(for: 20)
        network.losesAnswers = false
        #expect(try network.write(.increment, key: 3).outcome == 2)
        #expect(try network.write(.put(10), key: 3).outcome == 10)
        #expect(network.run(atMost: 3_000) { network.clients.result(of: id) != nil })
        #expect(network.clients.result(of: id)?.outcome == 1)
        #expect(network[0].store.value(3) == 10)
    }

    /// Only a third node knows that the request was executed (cache rules: catch-up, retries).
    @Test func aNewPrimaryLearnsWhichWritesOthersHaveSeen() throws {
        let network = try ReplicaNetwork.settled(nodes: 4, copies: 3)
        network.loses = { message, to in
            if case .replicate = message.body { to == network[1].id } else { false }
        }
        let id = network.clients.issue(.increment, key: 3, at: 3, network)
        #expect(network.run(atMost: 50) { network[2].store.value(3) == 1 })
        network.kill(0)
        network.loses = { _, _ in false }
        #expect(network.run(atMost: 3_000) { network.clients.result(of: id) != nil })
        #expect(network.clients.result(of: id)?.outcome == 1)
        #expect(network[1].store.value(3) == 1)
    }

    /// A node that follows anew may have dropped what it held when it followed before (cache rule: acknowledgements).
    @Test func acknowledgementsOfAnEarlierStreamCountForNothing() throws {
        let network = try ReplicaNetwork.settled()
        var lost: ReplicationMessage.Batch?
        network.loses = { message, _ in
            if case .replicate(let batch) = message.body { lost = batch }
            return lost != nil
        }
        network.clients.issue(.put(1), key: 1, at: 0, network, copies: 1)
        network.run(for: 2)
        let batch = try #require(lost)
        func isReleased(by stream: UInt64) -> Bool {
            let message = ReplicationMessage(
                partition: PartitionID(rawValue: 0), primaryEpoch: PrimaryEpoch(rawValue: network.primaryEpoch(0)),
                body: .acknowledge(stream: stream, sequence: batch.last, pressure: 0))
            let directives = network[0].replica.handleMessage(
                message, from: network[1].copy, &network[0].store, at: network.moment)
            return directives.contains { if case .release = $0 { true } else { false } }
        }
        #expect(!isReleased(by: batch.stream - 1))
        #expect(isReleased(by: batch.stream))
    }

    /// A node that was cut off has done a write, and its client asks again, now at the old primary
    /// (cache rules: acknowledgements, retries). There it is not done again, nor answered before what it has written is
    /// held: at once where the cached reply names the key, and otherwise when all is there. Nor is it done again by who
    /// takes over next.
    @Test(arguments: [nil, TouchedKey.several]) func aWriteElsewhereIsKnownOnceItIsHere(touched: TouchedKey?) throws {
        // Under terms, the node that is cut off would refuse the write.
        let network = try ReplicaNetwork.settled(termRules: .off)
        network.clients.touched = touched
        network.cut(0, 2)
        network.cut(1, 2)
        network.run(for: 4_000)
        let written = try network.write(.increment, key: 9, at: 2)
        let id = WriteID(high: 0, low: written.request.id)
        network.heal()
        let isHere = network.run(atMost: 6_000) {
            let isKnown = network[0].replica.knows(id)
            let isHeld = network[0].store.value(9) == 1
            #expect(isHeld || !isKnown)
            return isHeld && (isKnown || touched == nil)
        }
        #expect(isHere && network[0].replica.knows(id))
        #expect(network.run(atMost: 100) { network[1].replica.knows(id) } && network[1].store.value(9) == 1)
    }

    /// Under load copies fall out and are compared again and again: what came from the primary does not go back to it.
    @Test func aCopyTellsItsPrimaryNothingThatCameFromThere() throws {
        let network = try ReplicaNetwork.settled()
        network.run(for: network.settings.memoryTime)
        _ = try network.write(.increment, at: 0)
        var toldBack = 0
        var hasLost = false
        network.loses = { message, receiver in
            if case .cachedReplies = message.body, receiver == network[0].id { toldBack += 1 }
            guard case .replicate = message.body, receiver == network[1].id, !hasLost else { return false }
            hasLost = true
            return true
        }
        func isComplete() -> Bool { network[0].replica.record?.complete.contains(network[1].copy) ?? false }
        for _ in 1...2 { network.clients.issue(.increment, key: 1, at: 0, network) }
        network.run(for: 2)
        network.clients.issue(.increment, key: 1, at: 0, network)
        #expect(network.run(atMost: 1_000) { !isComplete() })
        #expect(network.run(atMost: 5_000, until: isComplete))
        #expect(toldBack == 0)
    }
}
