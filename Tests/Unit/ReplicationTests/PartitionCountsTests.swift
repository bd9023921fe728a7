import Cluster
import Testing

@testable import Replication

@Suite struct PartitionCountsTests {
    private static let (one, two, three) = (NodeID("n1")!, NodeID("n2")!, NodeID("n3")!)

    private func state(primary: NodeID?, _ complete: [NodeID], owners: [NodeID]) -> PartitionState {
        PartitionState(primary: primary, primaryEpoch: PrimaryEpoch(rawValue: 1), complete: complete, owners: owners)
    }

    @Test func eachNodeIsCountedByWhatItHasAndLacks() {
        let (one, two, three) = (Self.one, Self.two, Self.three)
        var partitionCounts = PartitionCounts()
        partitionCounts.count(state(primary: one, [one, two], owners: [one, two]), 1)
        partitionCounts.count(state(primary: two, [two], owners: [two, three]), 1)
        partitionCounts.count(state(primary: nil, [], owners: [three, one]), 1)
        #expect(partitionCounts.moving == 2)
        #expect(partitionCounts.shares[one] == .init(primaries: 1, copies: 0, unfilled: 1))
        #expect(partitionCounts.shares[two] == .init(primaries: 1, copies: 1, unfilled: 0))
        #expect(partitionCounts.shares[three] == .init(primaries: 0, copies: 0, unfilled: 2))
    }
}
