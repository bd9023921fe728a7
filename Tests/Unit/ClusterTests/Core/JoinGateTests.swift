import Cluster
import Reactor
import TestSupport
import Testing

@Suite struct JoinGateTests {
    private func members(heard: [Bool]) -> [Member] {
        heard.enumerated().map { index, isHeard in
            let id = NodeID("n\(index)")!
            let identity = PeerIdentity(id: id, uid: NodeUID(high: 1, low: 1), boot: BootID(rawValue: 1))
            return Member(
                id: id, identity: isHeard ? identity : nil, incarnation: .none, state: isHeard ? .alive : .unreachable,
                lag: 0, heardAgo: nil)
        }
    }

    /// The gate's answer at each time, given the members heard from.
    private func answers(_ looks: [(heard: [Bool], now: MonotonicTime)]) -> [Bool] {
        var gate = JoinGate(startingAt: 100, patience: 1_000)
        return looks.map { look in gate.openIfDue(members(heard: look.heard), now: look.now) }
    }

    @Test func itOpensOnceAllAreHeardOfAndOnlyOnce() {
        let looks: [(heard: [Bool], now: MonotonicTime)] = [
            ([true, false], 200), ([true, true], 300), ([true, true], 400), ([true, true, false], 1_500),
        ]
        #expect(answers(looks) == [false, true, false, false])
    }

    @Test func somebodyNewDoesNotCloseIt() {
        var gate = JoinGate(startingAt: 100, patience: 1_000)
        let wasOpened = gate.openIfDue(members(heard: [true]), now: 200)
        _ = gate.openIfDue(members(heard: [true, false]), now: 300)
        #expect(wasOpened && gate.isOpen)
    }

    @Test func itOpensWhenTheTimeIsOverWhoeverIsThere() {
        #expect(answers([([true, false], 1_099), ([true, false], 1_100)]) == [false, true])
    }

    @Test func aloneThereIsNobodyToWaitFor() {
        #expect(answers([([true], 100)]) == [true])
    }
}
