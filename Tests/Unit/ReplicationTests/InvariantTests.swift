import Cluster
import Reactor
import TestSupport
import Testing

@testable import Replication

/// Each test makes the mistake that a bug would, in a state that is sound.
struct InvariantTests {
    private static func primary() throws -> PartitionReplica {
        let network = try ReplicaNetwork.settled()
        _ = try network.write(.put(1), key: 1)
        for node in network.nodes { try node.replica.checkInvariants() }
        return network[0].replica
    }

    @Test func anAcknowledgementOfAnUnsentRecordIsFound() throws {
        var replica = try Self.primary()
        replica.writes.followers[0].acknowledged = replica.writes.sequence + 1
        #expect(throws: BrokenInvariant("a follower acknowledges only records that were sent")) {
            try replica.checkInvariants()
        }
    }

    @Test func aStreamThatOutlivesItsPrimaryEpochIsFound() throws {
        var replica = try Self.primary()
        replica.primaryState = nil
        #expect(throws: BrokenInvariant("only a primary has a stream of writes")) { try replica.checkInvariants() }
    }

    @Test func aPeerThatAcknowledgesAnUnsentRecordIsIgnored() throws {
        var replica = try Self.primary()
        let follower = replica.writes.followers[0]
        replica.acknowledged(.max, of: follower.stream, by: follower.copy)
        #expect(replica.writes.followers[0] == follower)
    }

    @Test func aPromiseThatFallsEndsTheProcess() async {
        await #expect(processExitsWith: .failure) {
            var memory = TermMemory(past: .kept)
            memory.promised = 2
            memory.promised = 1
        }
    }

    @Test func aConfigurationWithoutAVoteIsFound() throws {
        var replica = try Self.primary()
        replica.savedState.memory.termConfiguration?.termNumber += 1
        #expect(throws: BrokenInvariant("a configuration follows a vote")) { try replica.checkInvariants() }
    }

    @Test func answersUnderAnUncommittedConfigurationAreFound() throws {
        var replica = try Self.primary()
        replica.primaryState?.term?.configuration.edit += 1
        #expect(throws: BrokenInvariant("writes wait until their configuration is committed")) {
            try replica.checkInvariants()
        }
    }

    @Test func unprovenEntriesThatAreShownAreFound() throws {
        var replica = try Self.primary()
        replica.primaryState?.term?.configuration.hiddenThrough = Version(time: 1, node: 0)
        #expect(throws: BrokenInvariant("the table hides the unproven entries")) { try replica.checkInvariants() }
    }

    @Test func aForgottenRetryIsFound() throws {
        let bench = ForwarderBench()
        bench.setRoute(.wait)
        _ = bench.begin()
        try bench.forwarder.checkInvariants()
        bench.forwarder.nextRetryAt = .never
        #expect(throws: BrokenInvariant("no queue is due before the next retry")) {
            try bench.forwarder.checkInvariants()
        }
    }

    @Test func aReadThatChangesItsStateWithoutMoveIsFound() throws {
        let bench = ForwarderBench()
        bench.setRoute(.forward([ForwarderBench.a]))
        _ = bench.begin(isRead: true, key: 7)
        try bench.forwarder.checkInvariants()
        for request in bench.forwarder.slots.all(where: { _ in true }) { request.state = .executing }
        #expect(throws: BrokenInvariant("changes wait only for reads that are away")) {
            try bench.forwarder.checkInvariants()
        }
    }
}
