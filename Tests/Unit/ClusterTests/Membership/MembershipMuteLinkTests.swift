import Reactor
import TestSupport
import Testing

/// A link that takes what is written and brings nothing, while its member lives: grafana/dskit #192 had a healthy
/// control path and a dead one for data.
struct MembershipMuteLinkTests {
    private static func started(_ count: Int) -> MembershipNetwork {
        let network = MembershipNetwork(nodes: count, seed: 3)
        #expect(network.run(atMost: 2_000) { network.isWhole })
        network.run(for: 2_000)
        return network
    }

    @Test(arguments: [3, 5]) func muteLinkIsClosedWhenItsMemberAnswersOverRelays(count: Int) {
        let network = Self.started(count)
        let (one, other) = (network.ids[0], network.ids[1])
        network.cut(one, other)
        #expect(network.run(atMost: 2_000) { !network.isLinked(one, other) })
        #expect(network.isWhole)
        network.heal()
        #expect(network.run(atMost: 1_000) { network.isLinked(one, other) })
    }

    /// It answers no relay either, and what it says when it goes on comes by its own link.
    @Test(arguments: [600, 900, 1_200, 1_300, 1_500, 1_800, 2_200] as [Interval])
    func pauseIsNoMuteLink(pause: Interval) {
        let network = Self.started(3)
        let (one, other) = (network.ids[0], network.ids[1])
        network.pause(other, for: pause)
        let wasCut = network.run(atMost: pause + 3_000) { !network.isLinked(one, other) }
        #expect(!wasCut)
    }
}
