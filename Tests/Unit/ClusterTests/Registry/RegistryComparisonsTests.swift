import Cluster
import Testing

struct RegistryComparisonsTests {
    private func compared(with peers: [RegistryHealth]) -> (RegistryComparisons, [NodeID: UInt64]) {
        var comparisons = RegistryComparisons()
        var links: [NodeID: UInt64] = [:]
        for (index, health) in peers.enumerated() {
            comparisons.finish(with: NodeID("n\(index)")!, health, over: 1)
            links[NodeID("n\(index)")!] = 1
        }
        return (comparisons, links)
    }

    @Test(
        arguments: [
            (1, [], false), (2, [.sound], true), (2, [.lost], false), (2, [.new], false), (3, [.sound], false),
            (3, [.sound, .lost], true), (3, [.new, .lost], false), (5, [.sound, .sound, .sound], true),
            (5, [.sound, .sound, .new], false),
        ] as [(Int, [RegistryHealth], Bool)])
    func onlySoundPeersReplaceALostRegistry(members: Int, peers: [RegistryHealth], replaces: Bool) {
        let (comparisons, links) = compared(with: peers)
        #expect(comparisons.replacesLostRegistry(members: members, links: links) == replaces)
        #expect(!comparisons.replacesLostRegistry(members: members, links: links.mapValues { $0 + 1 }))
    }

    @Test(arguments: [2, 3], [.sound, .new, .lost] as [RegistryHealth])
    func aNewNodeLearnsNothingFromALostOne(members: Int, peer: RegistryHealth) {
        let (comparisons, links) = compared(with: [peer])
        #expect(comparisons.informsNewNode(members: members, links: links) == (peer != .lost))
    }

    @Test func aDigestNeedsItsHealth() {
        let bytes = RegistryMessage.encode(digest: 7, .lost)
        #expect(RegistryMessage.decode(digest: bytes).map { $0 == (7, .lost) } == true)
        #expect(RegistryMessage.decode(digest: bytes.dropLast()) == nil)
    }
}
