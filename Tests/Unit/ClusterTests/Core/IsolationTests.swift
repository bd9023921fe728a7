import Cluster
import Reactor
import TestSupport
import Testing

/// A node that has reached none of the others says so, and why.
struct IsolationTests {
    private static func roster(of cluster: String = "test", hosts: [String] = ["10.0.0.1", "10.0.0.2"]) -> Roster {
        let nodes = hosts.enumerated().map { index, host in
            RosterNode(id: CoreNetwork.id("n\(index + 1)"), host: host, peer: 7_400, http: 8_080, resp: 6_380)
        }
        return Roster(cluster: cluster, generation: 1, nodes: nodes, replicas: 2)
    }

    private func text(_ network: CoreNetwork, _ name: String) -> String? {
        network.core(name).conditions.first { $0.condition == .isolated }?.text
    }

    @Test func aNodeThatReachesNobodySaysSoWithinTenSeconds() throws {
        let network = CoreNetwork()
        network.start("n1", Self.roster())
        network.run(for: .zero + ClusterCore.isolationWarningDelay - 100)
        #expect(text(network, "n1") == nil)
        #expect(network.run(atMost: 5_000) { text(network, "n1") != nil })
        #expect(try #require(text(network, "n1")).contains("n2: nothing listens at 10.0.0.2:7400"))
    }

    @Test func itIsOverWhenAnotherNodeIsReached() {
        let network = CoreNetwork()
        network.start("n1", Self.roster())
        #expect(network.run(atMost: 10_000) { text(network, "n1") != nil })
        network.start("n2", Self.roster())
        #expect(network.run(atMost: 10_000) { text(network, "n1") == nil })
        #expect(text(network, "n2") == nil)
    }

    @Test func aNodeThatOnceReachedAnotherIsNotIsolated() {
        let network = CoreNetwork()
        for name in ["n1", "n2"] { network.start(name, Self.roster()) }
        #expect(network.run(atMost: 2_000) { network.isWhole })
        network.kill("n2")
        network.run(for: 20_000)
        #expect(text(network, "n1") == nil)
    }

    @Test func aNodeWithoutOthersIsNotIsolated() {
        let network = CoreNetwork()
        network.start("n1", Self.roster(hosts: ["10.0.0.1"]))
        network.run(for: 20_000)
        #expect(text(network, "n1") == nil)
    }

    @Test func bothNodesNameTheOtherCluster() throws {
        let network = CoreNetwork()
        network.start("n1", Self.roster(of: "shop"))
        network.start("n2", Self.roster(of: "shop2"))
        network.run(for: 10_000)
        for name in ["n1", "n2"] {
            #expect(try #require(text(network, name)).contains("it belongs to another cluster"))
        }
    }

    @Test func aLoopbackHostAmongOthersIsNamedFirst() throws {
        let network = CoreNetwork()
        network.start("n1", Self.roster(hosts: ["127.0.0.1", "10.0.0.2"]))
        network.run(for: 10_000)
        #expect(try #require(text(network, "n1")).contains("other machines cannot reach this node at 127.0.0.1"))
    }
}
