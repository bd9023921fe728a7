import Cluster
import Reactor
import Replication
import TestSupport
import Testing

/// A handover waits for the log of the partition's durable databases (durable rule: long responses).
struct ReplicaLogWaitTests {
    private func leavingWithUnstoredChanges() throws -> ReplicaNetwork {
        let network = try ReplicaNetwork.settled()
        network[0].replica.hasUnstoredChanges = true
        network[0].isLeaving = true
        #expect(!network.run(atMost: 5_000) { network[1].replica.isServing })
        return network
    }

    @Test func theRoleMovesAsSoonAsTheLogHasAnswered() throws {
        let network = try leavingWithUnstoredChanges()
        #expect(!network[0].replica.isServing, "new changes would keep it waiting")
        network[0].replica.hasUnstoredChanges = false
        network.perform(network[0].replica.tick(&network[0].store, at: network.moment), network[0])
        #expect(network.run(atMost: 200) { network[1].replica.isServing })
    }

    @Test func aLeavingPrimaryWaitsTenSecondsAtMost() throws {
        let network = try leavingWithUnstoredChanges()
        #expect(!network.run(atMost: 4_900) { network[1].replica.isServing })
        #expect(network.run(atMost: 1_000) { network[1].replica.isServing })
    }

    @Test func aPrimaryThatCanStayKeepsTheRole() throws {
        let network = try ReplicaNetwork.settled()
        network[0].replica.hasUnstoredChanges = true
        network[0].replica.fitness = .logless
        network.perform(network[0].replica.tick(&network[0].store, at: network.moment), network[0])
        #expect(!network.run(atMost: 20_000) { network[1].replica.isServing })
        #expect(network.run(atMost: 1_100) { network[0].replica.isServing })
    }
}
