import Cluster
import Replication
import Testing

/// Primaries that may lack contents. n0 and n1 are the home owners, n0 the first.
struct ReplicaCertaintyTests {
    /// Cache rule 37.
    @Test(arguments: [1, 2]) func aNodeThatIsCutOffIsUnsureUnlessItHasACopy(place: Int) throws {
        let network = try ReplicaNetwork.settled()
        for other in 0..<3 where other != place { network.cut(place, other) }
        try #require(network.run(atMost: 10_000) { network[place].replica.isServing })
        #expect(network[place].replica.structureGrant.certainty == (place == 1 ? .sure : .unsure(hasBase: true)))
        network.heal()
        #expect(network.run(atMost: 15_000) { network.isSettled })
        #expect(network.nodes.allSatisfy { $0.replica.structureGrant.certainty == .sure })
    }

    @Test func aMajorityThatHasLostBothCopiesGoesOn() throws {
        let network = try ReplicaNetwork.settled(nodes: 5)
        for place in [0, 1] { network.kill(place) }
        try #require(network.run(atMost: 10_000) { network[2].replica.isServing })
        #expect(network[2].replica.record?.isPartial == true && network[2].replica.structureGrant.certainty == .sure)
    }
}
