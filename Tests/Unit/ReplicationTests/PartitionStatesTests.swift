import Cluster
import TestSupport
import Testing

@testable import Replication

private let ids = ["n1", "n2", "n3"].map { NodeID($0)! }
private let boot = BootID(rawValue: 7)

/// Seen by n1.
private func makeView(absent: Set<NodeID> = [], leaving: Set<NodeID> = []) -> ReplicationView {
    let nodes = ids.map { RosterNode(id: $0, host: "127.0.0.1", peer: 7_000, http: 0, resp: 0) }
    let roster = Roster(cluster: "test", generation: 1, nodes: nodes, replicas: 2)
    return ReplicationView(
        own: CopyID(node: ids[0], boot: boot), order: PlacementOrder(of: roster), copies: 2,
        peers: ids.dropFirst().map { id in
            ReplicaView.Peer(
                id: id, boot: boot, isPresent: !absent.contains(id), link: 1, isLeaving: leaving.contains(id))
        }, isLeaving: leaving.contains(ids[0]))
}

@Suite struct PartitionStatesTests {
    /// Its first owner is another node.
    private let partition = PartitionID.all.first { makeView().order.nodes(of: $0)[0] != ids[0] }!
    /// All nodes, as they follow each other for this partition.
    private var order: [NodeID] { makeView().order.nodes(of: partition) }

    private func state(_ view: ReplicationView, primary: Int = 0, complete: [Int]) -> PartitionState {
        var records = RecordTable()
        let copies = complete.map { CopyID(node: order[$0], boot: boot) }
        let primary = CopyID(node: order[primary], boot: boot)
        records.publish(
            PartitionRecord(primaryEpoch: PrimaryEpoch(rawValue: 4), primary: primary, complete: copies), of: partition)
        return PartitionStates(view, records)[partition]
    }

    @Test func aPartitionAtHomeDoesNotMove() {
        let state = state(makeView(), complete: [0, 1])
        #expect(!state.isMoving && state.primary == order[0] && state.primaryEpoch.rawValue == 4)
        #expect(state.copies == Array(order[...1]) && state.complete == state.copies)
    }

    @Test func anOwnerThatLacksSomethingIsACopyThatIsNotComplete() {
        let state = state(makeView(), complete: [0])
        #expect(state.isMoving && state.copies == Array(order[...1]) && state.complete == [order[0]])
    }

    @Test func itMovesUntilItsFirstOwnerIsPrimary() {
        #expect(state(makeView(), primary: 1, complete: [0, 1]).isMoving)
    }

    @Test func itMovesWhileSomebodyElseHasItToo() {
        let state = state(makeView(), complete: [0, 1, 2])
        #expect(state.isMoving && state.copies == order)
    }

    @Test func anAbsentNodeIsNeitherACopyNorAnOwner() {
        let state = state(makeView(absent: [order[0]]), complete: [0, 1])
        #expect(state.primary == nil && state.complete == [order[1]] && state.owners == Array(order[1...]))
    }

    /// It is linked until nobody needs it.
    @Test func aRemovedNodeKeepsItsPartitionUntilOthersHaveIt() {
        let removed = CopyID(node: NodeID("n0")!, boot: boot)
        let full = makeView()
        let peer = ReplicaView.Peer(id: removed.node, boot: boot, isPresent: true, link: 1, isLeaving: true)
        let view = ReplicationView(
            own: full.own, order: full.order, copies: 2, peers: full.peers + [peer], isLeaving: false)
        var records = RecordTable()
        let complete = [removed, CopyID(node: order[1], boot: boot)]
        records.publish(
            PartitionRecord(primaryEpoch: PrimaryEpoch(rawValue: 4), primary: removed, complete: complete.sorted()),
            of: partition)
        let state = PartitionStates(view, records)[partition]
        #expect(state.primary == removed.node && state.complete == [order[1], removed.node] && state.isMoving)
    }

    @Test func aLeavingNodeKeepsItsPartitionUntilOthersHaveIt() {
        let state = state(makeView(leaving: [order[1]]), complete: [0, 1])
        #expect(state.isMoving && state.owners == [order[0], order[2]])
        #expect(state.copies == [order[0], order[2], order[1]])
    }

    @Test func nothingMovesWhileAllLeave() {
        #expect(!state(makeView(leaving: Set(ids)), complete: [0, 1]).isMoving)
    }

    /// Records and views change at random, and what was counted before is used again.
    @Test(.optimisedOnly) func countsThatAreKeptUpAreThoseOfEachPartition() {
        var random = SeededRandom(seed: 3)
        var (view, records) = (makeView(), RecordTable())
        var seen: PartitionStates?
        var partitionCounts = PartitionCounts()
        for round in 1...200 {
            if round.isMultiple(of: 20) {
                view = makeView(absent: Set(ids.dropFirst().filter { _ in .random(using: &random) }))
            }
            for partition in PartitionID.all where Int.random(in: 0..<50, using: &random) == 0 {
                let copies = ids.shuffled(using: &random).prefix(.random(in: 1...3, using: &random)).map {
                    CopyID(node: $0, boot: boot)
                }
                let record = PartitionRecord(
                    primaryEpoch: PrimaryEpoch(rawValue: UInt64(round)), primary: copies[0], complete: copies.sorted())
                records.publish(record, of: partition)
            }
            let states = PartitionStates(view, records)
            partitionCounts.update(from: seen, to: states)
            seen = states
            var expected = PartitionCounts()
            for partition in PartitionID.all {
                expected.count(
                    states[partition], 1,
                    isDurableHome: DatabaseID.allDurable.contains { $0.partition?.home == partition })
            }
            #expect(partitionCounts == expected)
        }
    }

    @Test func withoutARecordNobodyIsPrimary() {
        let state = PartitionStates(makeView(), RecordTable())[partition]
        #expect(state.primary == nil && state.primaryEpoch == .none && state.complete.isEmpty && state.isMoving)
    }
}
