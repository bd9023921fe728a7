import TestSupport
import Testing

@testable import Cluster

private let a = NodeID("a")!
private let b = NodeID("b")!

/// A control link is up only once a long frame has passed each way.
struct LinkProofTests {
    @Test(arguments: [a, b], 0..<10 as Range<UInt64>)
    func aPathThatLosesLongFramesGivesNoLinkUntilItIsMended(deaf: NodeID, seed: UInt64) throws {
        var settings = LinkSettings()
        // Without the delay, dials cross.
        if seed.isMultiple(of: 2) { settings.yieldTime = 0 }
        var network = LinkNetwork(["a", "b"], seed: seed, delays: 1...30, settings: settings)
        network.deaf = deaf
        network.start()
        network.run(12_000)
        for (id, other) in [(a, b), (b, a)] {
            let node = try #require(network.nodes[id])
            #expect(node.ups().isEmpty && node.downs().isEmpty && !node.dials.contains { $0.kind == .bulk })
            #expect(node.rejections.contains { $0.detail.contains("MTU") })
            let isSent = network.send("early", from: id, to: other)
            #expect(!isSent)
        }
        network.deaf = nil
        network.run(10_000)
        #expect(network.isAgreed(a, b) && network.connectionCount(a, b) == 2)
    }

    /// The peer sends no PING here, and its first frame may be anything.
    @Test(arguments: [FrameType.pong, .membership, .replication])
    func anOlderPeersFirstFrameProvesTheLinkBeforeItIsDelivered(type: FrameType) {
        var random = SeededRandom(seed: 1)
        let (roster, moment) = (LinkNetwork.roster(["a", "b"]), Moment(monotonic: 1_000, wall: 1_000))
        var core = ClusterCore(
            own: LinkNetwork.identity(a), file: roster, saved: roster, settings: MembershipSettings(), at: moment,
            using: &random)
        let (id, peer) = (ConnectionID(rawValue: 2), LinkNetwork.identity(b))
        let hello = Hello(
            versions: 4...15, cluster: "test", identity: peer, kind: .control, round: 9, roster: roster.version)
        for input in [.start, .link(.accepted(id, claimed: nil)), .link(.received(id, hello.frame))] as [ClusterInput] {
            _ = core.step(input, at: moment, using: &random)
        }
        #expect(core.links.connectionNumber(of: peer) == nil && !core.membership.isLinked(to: peer))

        let directives = core.step(.link(.received(id, Frame(type: type))), at: moment, using: &random)
        #expect(core.links.connectionNumber(of: peer) == 2 && core.membership.isLinked(to: peer))
        guard type == .replication else { return }
        let told = directives.firstIndex { if case .links = $0 { true } else { false } }
        let delivered = directives.firstIndex { if case .message = $0 { true } else { false } }
        #expect(told != nil && delivered != nil && told! < delivered!)
    }
}
