import Cluster
import Reactor
import Replication
import TestSupport
import Testing

@testable import CacheEngine

/// Cache rule: takeovers first.
struct LateViewTests {
    @Test func lateReplicasAreDueTogetherAndInOrder() {
        var late = LateViews(replicas: 4)
        late.insert(3, now: 1_000)
        late.insert(1, now: 1_050)
        #expect(late.first(dueBy: 1_099) == nil && late.first(dueBy: 1_100) == 1)
        #expect(late.remove(1) && !late.remove(1) && late.first(dueBy: 1_100) == 3)
        late.insert(0, now: 1_100)
        #expect(late.first(dueBy: 1_100) == 0)
        #expect(late.remove(0) && late.remove(3))
        #expect(late.dueAt == .never && late.first(dueBy: .never) == nil)
    }

    private func settled() throws -> (ReplicaCluster, PartitionID, owners: [NodeID]) {
        let cluster = try ReplicaCluster(nodes: 3, copies: 3)
        #expect(cluster.waitUntilSettled())
        let partition = try #require(PartitionID.all.first { $0.database == nil && $0.rawValue % 2 == 0 })
        #expect(cluster.put(1, [1], partition) == .held(copies: 3))
        return (cluster, partition, cluster.owners(of: partition))
    }

    /// The copies would have a minute to answer.
    @Test(.optimisedOnly) func aWriteDoesNotWaitForALostCopy() throws {
        let (cluster, partition, owners) = try settled()
        defer { cluster.stop() }
        cluster.kill(owners[2])
        #expect(cluster.put(2, [2], partition) == .held(copies: 2))
        #expect(cluster.value(2, partition, at: owners[1]) == [2])
    }

    @Test(.optimisedOnly) func idlePartitionsRemoveALostCopyAllTheSame() throws {
        let (cluster, _, owners) = try settled()
        defer { cluster.stop() }
        cluster.kill(owners[2])
        #expect(cluster.waitUntilSettled())
    }

    @Test(.optimisedOnly) func aFollowerThatIsLateTakesOverWhenItsPrimaryIsLostToo() throws {
        let (cluster, partition, owners) = try settled()
        defer { cluster.stop() }
        cluster.kill(owners[2])
        cluster.kill(owners[0])
        #expect(
            Deadline.waitUntil {
                cluster.ask(owners[1], partition) {
                    $0.record(of: partition)?.primary == $0.own && $1.value(1, partition) == [1]
                }
            })
    }

    @Test(.optimisedOnly) func aCopyThatReturnsAtOnceGetsItsEntriesAgain() throws {
        let (cluster, partition, owners) = try settled()
        defer { cluster.stop() }
        cluster.kill(owners[2])
        cluster.start(owners[2])
        #expect(cluster.waitUntilSettled())
        #expect(Deadline.waitUntil { cluster.value(1, partition, at: owners[2]) == [1] })
    }

    @Test func onlyLostLinksCountAsALoss() throws {
        let (n1, n2) = (ReplicaCluster.id("n1"), ReplicaCluster.id("n2"))
        let nodes = [n1, n2].map { RosterNode(id: $0, host: "127.0.0.1", peer: 7_000, http: 0, resp: 0) }
        let order = PlacementOrder(of: Roster(cluster: "test", generation: 1, nodes: nodes, replicas: 2))
        func view(isLeaving: Bool = false, _ change: (inout ReplicaView.Peer) -> Void = { _ in }) -> ReplicationView {
            var peer = ReplicaView.Peer(id: n2, boot: BootID(rawValue: 2), isPresent: true, link: 1)
            change(&peer)
            let own = CopyID(node: n1, boot: BootID(rawValue: 1))
            return ReplicationView(own: own, order: order, copies: 2, peers: [peer], isLeaving: isLeaving)
        }
        let unlinked = view { $0.link = nil }
        let dead = view { ($0.link, $0.isPresent, $0.end) = (nil, false, .crash) }
        #expect(unlinked.peersLost(since: view()) == [n2] && dead.peersLost(since: unlinked) == [n2])
        #expect(view().peersLost(since: unlinked) == nil && unlinked.peersLost(since: dead) == nil)
        #expect(view { $0.link = 2 }.peersLost(since: view()) == nil)
        #expect(view { $0.suspectSince = 5 }.peersLost(since: view()) == nil)
        #expect(view { ($0.link, $0.boot) = (nil, BootID(rawValue: 3)) }.peersLost(since: view()) == nil)
        #expect(view(isLeaving: true) { $0.link = nil }.peersLost(since: view()) == nil)
    }
}
