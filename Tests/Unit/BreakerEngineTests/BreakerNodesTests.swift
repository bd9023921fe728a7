import BreakerEngine
import Reactor
import TestSupport
import Testing

/// Breakers over several nodes.
struct BreakerNodesTests {
    private let name = "stripe"

    /// Fails enough calls at one node, and waits until all nodes refuse callers.
    private func openBreaker(_ nodes: inout BreakerNodes) {
        nodes.report(name, at: nodes.ids[0], calls: 20, failures: 20)
        nodes.run(300)
    }

    /// The same, and until it is half open.
    private func openHalf(_ nodes: inout BreakerNodes) {
        openBreaker(&nodes)
        nodes.run(6_500)
    }

    @Test func callsLeaveTheWindowOfABreakerThatHearsNothingMore() {
        var nodes = BreakerNodes(3)
        nodes.report(name, at: nodes.ids[0], calls: 5, failures: 1)
        nodes.run(3_000)
        #expect(nodes.ids.map { nodes.verdict(name, at: $0).counts.calls } == [5, 5, 5])
        nodes.run(BreakerSettings().window.milliseconds + 1_000)
        #expect(nodes.ids.map { nodes.verdict(name, at: $0).counts.calls } == [0, 0, 0])
    }

    @Test func failuresSpreadThinlyOpenTheBreakerEverywhereWithin500Milliseconds() {
        var nodes = BreakerNodes(3)
        for (caller, id) in nodes.ids.enumerated() {
            nodes.report(name, at: id, calls: 7, failures: 7, caller: UInt64(caller + 1))
        }
        nodes.run(500)
        #expect(nodes.states(name) == [.open, .open, .open])
    }

    @Test func fewerCallsThanTheMinimumOpenNothing() {
        var nodes = BreakerNodes(3)
        nodes.report(name, at: nodes.ids[0], calls: 19, failures: 19)
        nodes.run(1_000)
        #expect(nodes.states(name) == [.closed, .closed, .closed])
    }

    @Test(arguments: [BreakerNodes.Fate.isLost, .losesAnswer, .comesTwice])
    func reportsThatAreLostOrComeTwiceCountOnce(_ fate: BreakerNodes.Fate) {
        var nodes = BreakerNodes(3)
        let reporter = nodes.others(than: nodes.owner(of: name))[0]
        nodes.fates = [fate, fate]
        nodes.report(name, at: reporter, calls: 10, failures: 10)
        nodes.run(1_500)
        #expect(nodes.ids.map { nodes.verdict(name, at: $0).counts.calls } == [10, 10, 10])
        nodes.report(name, at: reporter, calls: 10, failures: 10)
        nodes.run(500)
        #expect(nodes.states(name) == [.open, .open, .open])
    }

    @Test func oneBadCallerDoesNotOpenTheBreakerForAll() {
        var nodes = BreakerNodes(3)
        nodes.report(name, at: nodes.ids[1], calls: 10, failures: 0, caller: 2)
        nodes.run(200)
        nodes.report(name, at: nodes.ids[0], calls: 100, failures: 100, caller: 1)
        nodes.run(500)
        #expect(nodes.states(name) == [.closed, .closed, .closed])
        nodes.report(name, at: nodes.ids[2], calls: 20, failures: 20, caller: 3)
        nodes.run(500)
        #expect(nodes.states(name) == [.open, .open, .open])
    }

    @Test func fiftyCallersOnThreeNodesGetExactlyAsManyProbesAsThereAre() {
        var nodes = BreakerNodes(3)
        openHalf(&nodes)
        #expect(nodes.states(name) == [.halfOpen, .halfOpen, .halfOpen])
        var taken = 0
        for _ in 0..<50 {
            for id in nodes.ids where nodes.takeProbe(name, at: id) != nil { taken += 1 }
            nodes.run(100)
        }
        #expect(taken == BreakerSettings().probes)
    }

    @Test func theBreakerClosesOnceItsProbesHaveSucceeded() {
        var nodes = BreakerNodes(3)
        openHalf(&nodes)
        for _ in 0..<3 {
            let probe = nodes.takeProbe(name, at: nodes.ids[0])
            #expect(probe != nil)
            // A balancer may send the report to any node.
            nodes.settle(probe, .success, of: name, at: nodes.ids[2])
        }
        nodes.run(300)
        #expect(nodes.states(name) == [.closed, .closed, .closed])
        #expect(nodes.verdict(name, at: nodes.ids[1]).counts == CallCounts())
    }

    @Test func aFailedProbeOpensTheBreakerForTwiceAsLong() {
        var nodes = BreakerNodes(1)
        openHalf(&nodes)
        let probe = nodes.takeProbe(name, at: nodes.ids[0])
        nodes.settle(probe, .failure, of: name, at: nodes.ids[0])
        nodes.run(100)
        let verdict = nodes.verdict(name, at: nodes.ids[0])
        #expect(verdict.state == .open)
        #expect((8_000...12_000).contains(verdict.until.since(nodes.now)))
    }

    @Test func aProbeThatIsNeverReportedHasFailedAfter30Seconds() {
        var nodes = BreakerNodes(3)
        openHalf(&nodes)
        #expect(nodes.takeProbe(name, at: nodes.ids[0]) != nil)
        nodes.run(29_000)
        #expect(nodes.states(name)[0] == .halfOpen)
        nodes.run(2_000)
        #expect(nodes.states(name) == [.open, .open, .open])
    }

    @Test func probesThatNobodyTakesGoToTheNodeWhoseCallersWait() {
        var nodes = BreakerNodes(3)
        openHalf(&nodes)
        // The first node had callers, so it has the probes.
        #expect(nodes.takeProbe(name, at: nodes.ids[1]) == nil)
        nodes.run(400)
        #expect(nodes.takeProbe(name, at: nodes.ids[1]) != nil)
    }

    @Test func anIgnoredProbeIsGivenAgain() {
        var nodes = BreakerNodes(1)
        openHalf(&nodes)
        for _ in 0..<10 {
            let probe = nodes.takeProbe(name, at: nodes.ids[0])
            #expect(probe != nil)
            nodes.settle(probe, .ignored, of: name, at: nodes.ids[0])
            nodes.run(200)
            if nodes.takeProbe(name, at: nodes.ids[0]) != nil { break }
            nodes.run(200)
        }
        #expect(nodes.states(name) == [.halfOpen])
    }

    @Test func aLostOwnerLeavesTheBreakerOpenAndAnotherOneRecovers() {
        var nodes = BreakerNodes(3)
        openBreaker(&nodes)
        let owner = nodes.owner(of: name)
        nodes.see(nodes.others(than: owner))
        #expect(nodes.owner(of: name) != owner)
        nodes.run(500)
        #expect(nodes.states(name) == [.open, .open])
        nodes.run(6_500)
        #expect(nodes.states(name) == [.halfOpen, .halfOpen])
    }

    @Test func aNewOwnerTurnsHalfOpenIntoOpen() {
        var nodes = BreakerNodes(3)
        openHalf(&nodes)
        nodes.see(nodes.others(than: nodes.owner(of: name)))
        nodes.run(300)
        #expect(nodes.states(name) == [.open, .open])
    }

    @Test func aNewOwnerKnowsTheWindowAfterOneRound() {
        var nodes = BreakerNodes(3)
        let owner = nodes.owner(of: name)
        let others = nodes.others(than: owner)
        nodes.report(name, at: others[0], calls: 10, failures: 10)
        nodes.run(1_000)
        nodes.see(others)
        nodes.run(100)
        nodes.report(name, at: others[1], calls: 10, failures: 10)
        nodes.run(200)
        #expect(nodes.states(name) == [.open, .open])
    }

    @Test func anOwnerThatStartsAnewLearnsTheVerdictOfTheOthers() {
        var nodes = BreakerNodes(3)
        openBreaker(&nodes)
        nodes.start(nodes.owner(of: name))
        nodes.see(nodes.ids)
        nodes.run(300)
        #expect(nodes.states(name) == [.open, .open, .open])
    }

    @Test func theLatestVerdictWinsWhenASplitHeals() {
        var nodes = BreakerNodes(3)
        nodes.report(name, at: nodes.ids[0], calls: 1, failures: 0)
        nodes.run(1_000)
        let owner = nodes.owner(of: name)
        let others = nodes.others(than: owner)
        nodes.split([owner], others)
        nodes.report(name, at: others[0], calls: 30, failures: 30)
        nodes.run(300)
        #expect(nodes.status(name, at: owner).state == .closed)
        #expect(nodes.status(name, at: others[1]).state == .open)
        nodes.heal()
        nodes.run(300)
        #expect(nodes.states(name) == [.open, .open, .open])
    }

    @Test func aNewEpochForgetsWhatWasCountedBefore() {
        var nodes = BreakerNodes(3)
        nodes.report(name, at: nodes.ids[0], calls: 19, failures: 19)
        nodes.run(500)
        nodes.set(BreakerRules(resetAt: (nodes.now + 1_700_000_000_000).milliseconds << 16))
        nodes.run(200)
        nodes.report(name, at: nodes.ids[1], calls: 19, failures: 19)
        nodes.run(500)
        #expect(nodes.states(name) == [.closed, .closed, .closed])
    }
}
