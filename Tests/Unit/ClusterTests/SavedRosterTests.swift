import Cluster
import Testing

struct SavedRosterTests {
    private static let change = AddressChange(from: "10.0.0.1:11", to: "10.0.0.1:21")

    private static func roster(_ generation: Int, _ ports: [Int?]) -> Roster {
        let nodes = ports.enumerated().compactMap { index, port in
            port.map { RosterNode(id: NodeID("n\(index + 1)")!, host: "10.0.0.1", peer: $0, http: 1, resp: 2) }
        }
        return Roster(cluster: "shop", generation: generation, nodes: nodes, replicas: 2)
    }

    @Test(
        arguments: [
            (1, [11, 12], SavedRoster.valid), (2, [11, 22], .valid), (1, [21, 22], .copied(change)),
            (2, [21, 22], .copied(change)), (3, [21, 22], .void),
            (3, [21, 12], .void),
            (2, [21, 12], .ambiguous(formerAddress: "10.0.0.1:11")),
        ] as [(Int, [Int?], SavedRoster)])
    func aNodeAtAnotherAddressNeverDialsByItsSavedRoster(generation: Int, ports: [Int?], verdict: SavedRoster) {
        #expect(
            SavedRoster(Self.roster(2, [11, 12]), file: Self.roster(generation, ports), own: NodeID("n1")!) == verdict)
    }

    @Test func aRemovedNodeKeepsTheRosterThatRemovedItUnlessItIsACopy() {
        let (kept, own) = (Self.roster(2, [nil, 12]), NodeID("n1")!)
        #expect(SavedRoster(kept, file: Self.roster(1, [11, 12]), own: own) == .valid)
        #expect(SavedRoster(kept, file: Self.roster(1, [21, 22]), own: own) == .void)
    }

    @Test(arguments: [[11], [0], [0, 12]]) func aNodeThatHadNoPeersIsNeverACopy(ports: [Int]) {
        #expect(SavedRoster(Self.roster(1, ports), file: Self.roster(1, [21, 22]), own: NodeID("n1")!) == .void)
    }

    /// Otherwise a node that was inspected by itself would pause its whole cluster when it returns.
    @Test func aNodeThatStartsAloneIsNeverACopy() {
        #expect(SavedRoster(Self.roster(1, [11, 12]), file: Self.roster(1, [21]), own: NodeID("n1")!) == .void)
    }

    @Test(arguments: [([11, 12], true), ([21, 22], false), ([31, 32], false), ([21, 11], false)])
    func onlyTheFormerAddressRefutesACopy(ports: [Int], isUndone: Bool) {
        #expect(AddressChange(Self.change.text)?.isUndone(in: Self.roster(3, ports)) == isUndone)
    }

    @Test func aMarkOfTheLastReleaseHasNoAddresses() {
        #expect(AddressChange("") == nil)
    }
}
