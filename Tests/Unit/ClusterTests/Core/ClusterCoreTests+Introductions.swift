import Cluster
import Reactor
import TestSupport
import Testing

// A node whose roster is too old to list its peers.
extension ClusterCoreTests {
    @Test func nodeWithAnOldFileFetchesTheRosterFromPeersThatItDoesNotList() {
        let network = CoreNetwork()
        for name in ["n2", "n3"] { network.start(name, Self.roster(3)) }
        network.start("n1", Self.roster(2, 1))
        #expect(network.run(atMost: 2_000) { network.isWhole })
        network.run(for: 10_000)
        #expect(network.isWhole && network.saved[CoreNetwork.id("n1")] == Self.roster(3))
        #expect(network.nodes.values.allSatisfy { $0.core.departing.isEmpty && $0.core.conditions.isEmpty })
    }

    @Test func aRosterIsNotFetchedFromACopyAnotherClusterOrFarAhead() {
        let moved = [RosterTests.node("n1", peer: 9_401), RosterTests.node("n2", peer: 9_402)]
        let rosters = [
            Roster(cluster: "test", generation: 5, nodes: moved, replicas: 2),
            Roster(cluster: "other", generation: 5, nodes: Self.roster(5, 2).nodes, replicas: 2),
            Self.roster(2 + RosterKeeper.generationLeap, 2), Self.roster(1, 2),
        ]
        for roster in rosters {
            let network = CoreNetwork()
            network.start("n1", Self.roster(1, 1))
            network.start("n2", roster)
            #expect(!network.run(atMost: 6_000) { network.core("n1").links.roster != Self.roster(1, 1) })
        }
    }

    @Test func theLongestIntroductionFitsIntoAHello() throws {
        let id = CoreNetwork.id(String(repeating: "n", count: NodeID.lengthMax))
        let host = String(repeating: "h", count: RosterNode.hostLengthMax)
        let node = RosterNode(id: id, host: host, peer: 65_535, http: 1, resp: 2, zone: "a")
        let hello = Hello(
            versions: Hello.versionsSpoken, cluster: String(repeating: "c", count: Roster.clusterLengthMax),
            identity: LinkNetwork.identity(id), kind: .control, round: 1, roster: Self.roster(1).version,
            introduction: Introduction(of: node, to: node))
        #expect(hello.frame.payload.count <= FrameDecoder.helloMax)
        #expect(try Hello(hello.frame) == hello)
    }

    @Test func aNewNodeWithAWrongFileRemovesNoSoundNode() {
        let network = Self.started()
        let nodes = Self.roster(2, 4).nodes
        network.start("n4", Roster(cluster: "test", generation: 2, nodes: [nodes[0], nodes[3]], replicas: 2))
        #expect(!network.run(atMost: 10_000) { network.core("n1").links.roster != Self.roster(1) })
    }
}
