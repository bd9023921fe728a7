import Cluster
import Replication
import TestSupport
import Testing

/// Primaries that may lack contents. n0 and n1 are the roster owners, n0 the first.
struct ReplicaCertaintyTests {
    /// Cache rule: unsure contents.
    @Test(arguments: [1, 2]) func aNodeThatIsCutOffIsUnsureUnlessItHasACopy(index: Int) throws {
        let network = try ReplicaNetwork.settled(termRules: .off)
        for other in 0..<3 where other != index { network.cut(index, other) }
        try #require(network.run(atMost: 10_000) { network[index].replica.isServing })
        #expect(network[index].replica.structureGrant.certainty == (index == 1 ? .sure : .unsure(hasBase: true)))
        network.heal()
        #expect(network.run(atMost: 15_000) { network.isSettled })
        #expect(network.nodes.allSatisfy { $0.replica.structureGrant.certainty == .sure })
    }

    /// Cache rule: full restart. n2 is no home owner, but may have been the last to stop.
    @Test(.optimisedOnly, arguments: [true, false]) func afterAStopOfAllTheLeaseWaitsForEveryNode(returns: Bool) throws
    {
        let network = try ReplicaNetwork.settled(termRules: .off)
        let kept = (0..<3).map { network.kept($0) }
        for index in 0..<3 { network.kill(index) }
        (network.settings.isAfterCleanStop, network.settings.fullRestartWait) = (true, 10_000)
        for index in [0, 1] { network.start(index, from: kept[index]) }
        func access() -> StructureAccess {
            network[0].replica.wantStructures(at: network.moment)
            return network[0].replica.structureGrant.access(at: network.moment.wall)
        }
        #expect(!network.run(atMost: returns ? 6_000 : 9_900) { access() == .open })
        #expect(access() == .copiesMissing && network[0].replica.structureGrant.certainty == .unsure(hasBase: false))
        if returns { network.start(2, from: kept[2]) }
        #expect(network.run(atMost: 3_000) { access() == .open })
    }

    @Test(arguments: [3, 5]) func underTermsAProvenMajorityWaitsForNobody(nodes: Int) throws {
        let network = try ReplicaNetwork.settled(nodes: nodes)
        _ = try network.write(.increment)
        let kept = (0..<nodes).map { network.kept($0) }
        for index in 0..<nodes { network.kill(index) }
        network.settings.isAfterCleanStop = true
        for index in 0...nodes / 2 { network.start(index, from: kept[index]) }
        let isOpen = network.run(atMost: 10_000) {
            network[0].replica.wantStructures(at: network.moment)
            return network[0].replica.structureGrant.access(at: network.moment.wall) == .open
                && network[0].replica.cacheGrant.access == .open
        }
        #expect(isOpen && network[0].replica.structureGrant.certainty == .sure)
    }

    @Test func aMajorityThatHasLostBothCopiesGoesOn() throws {
        let network = try ReplicaNetwork.settled(nodes: 5)
        for index in [0, 1] { network.kill(index) }
        try #require(network.run(atMost: 10_000) { network[2].replica.isServing })
        #expect(network[2].replica.record?.isPartial == true && network[2].replica.structureGrant.certainty == .sure)
    }
}
