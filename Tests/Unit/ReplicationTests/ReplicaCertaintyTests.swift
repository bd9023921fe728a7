import Cluster
import Replication
import Simulator
import TestSupport
import Testing

/// Primaries that may lack contents. n0 and n1 are the roster owners, n0 the first.
struct ReplicaCertaintyTests {
    @Test(arguments: [1, 2]) func withoutTermsANodeThatIsCutOffRefusesWorkOnOldContents(index: Int) throws {
        let network = try ReplicaNetwork.settled(termRules: .off)
        for other in 0..<3 where other != index { network.cut(index, other) }
        try #require(network.run(atMost: 10_000) { network[index].replica.isServing })
        #expect(network[index].replica.mayLackEntries && !network[index].replica.hasWholeContents)
        network.heal()
        #expect(network.run(atMost: 15_000) { network.isSettled && network[0].replica.hasWholeContents })
        #expect(!network.nodes.contains { $0.replica.mayLackEntries })
    }

    /// Cache rule: old data. The copy cannot know whether the primary had gone on without it.
    @Test func withoutTermsAMoveWaitsForAPrimaryThatHasCrashed() throws {
        let network = try ReplicaNetwork.settled(termRules: .off)
        _ = try network.write(.put(1))
        network.kill(0)
        #expect(!network.run(atMost: 10_000) { network[1].replica.hasWholeContents } && network[1].replica.isServing)
        network.start(0)
        #expect(network.run(atMost: 5_000) { network.nodes.contains { $0.replica.hasWholeContents } })
        #expect(network.nodes.first { $0.replica.hasWholeContents }?.store.value(1) == 1)
    }

    /// Cache rule: old data. n2 is no roster owner, but was the last to stop.
    @Test func withoutTermsAMoveWaitsForTheNodeThatComesLastWithTheNewestKeys() throws {
        let network = try ReplicaNetwork.settled(termRules: .off)
        _ = try network.write(.put(1))
        var kept = (0..<2).map { network.kept($0) }
        for index in 0..<2 { network.kill(index) }
        try #require(network.run(atMost: 10_000) { network[2].replica.isServing })
        _ = try network.write(.put(2), at: 2)
        kept.append(network.kept(2))
        network.kill(2)

        for index in 0..<2 { network.start(index, from: kept[index]) }
        #expect(!network.run(atMost: 10_000) { network[0].replica.hasWholeContents } && network[0].replica.isServing)
        network.start(2, from: kept[2])
        #expect(network.run(atMost: 5_000) { network[0].replica.hasWholeContents })
        #expect(network[0].store.value(1) == 2)
    }

    @Test(arguments: [3, 5]) func underTermsAProvenMajorityWaitsForNobody(nodes: Int) throws {
        let network = try ReplicaNetwork.settled(nodes: nodes)
        _ = try network.write(.increment)
        let kept = (0..<nodes).map { network.kept($0) }
        for index in 0..<nodes { network.kill(index) }
        network.settings.isAfterCleanStop = true
        for index in 0...nodes / 2 { network.start(index, from: kept[index]) }
        #expect(
            network.run(atMost: 10_000) {
                network[0].replica.cacheGrant.access == .open && network[0].replica.hasWholeContents
            })
    }

    @Test func aMajorityThatHasLostBothCopiesGoesOn() throws {
        let network = try ReplicaNetwork.settled(nodes: 5)
        for index in [0, 1] { network.kill(index) }
        try #require(network.run(atMost: 10_000) { network[2].replica.isServing })
        #expect(network[2].replica.record?.isPartial == true && !network[2].replica.mayLackEntries)
    }
}
