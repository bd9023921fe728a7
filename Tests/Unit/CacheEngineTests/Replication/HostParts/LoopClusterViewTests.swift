import Cluster
import Replication
import TestSupport
import Testing

@testable import CacheEngine

struct LoopClusterViewTests {
    private static func view(nodes count: Int, isRefused: Bool = false) -> ReplicationView {
        let ids = (1...count).map { NodeID("n\($0)")! }
        let nodes = ids.map { RosterNode(id: $0, host: "127.0.0.1", peer: 7_000, http: 0, resp: 0) }
        let boot = BootID(rawValue: 1)
        return ReplicationView(
            own: CopyID(node: ids[0], boot: boot),
            order: PlacementOrder(of: Roster(cluster: "test", generation: 1, nodes: nodes, replicas: 2)), copies: 2,
            peers: ids.dropFirst().map { ReplicaView.Peer(id: $0, boot: boot, isPresent: true, link: 1) },
            isLeaving: false, isRefused: isRefused)
    }

    @Test func itsAnswersFollowEachNewView() {
        var clusterView = LoopClusterView()
        let areNew = (0..<2).map { _ in clusterView.adopt(Self.view(nodes: 1)) }
        #expect(
            areNew == [true, false] && clusterView.isAlone && clusterView.copiesWanted == 1 && !clusterView.isOutside)

        _ = clusterView.adopt(Self.view(nodes: 3, isRefused: true))
        #expect(!clusterView.isAlone && clusterView.copiesWanted == 2 && clusterView.isOutside)
    }
}
