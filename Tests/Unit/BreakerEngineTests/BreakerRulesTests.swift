import BreakerEngine
import Reactor
import TestSupport
import Testing

struct BreakerRulesTests {
    private func settings(minimumCalls: Int) -> BreakerSettings {
        var settings = BreakerSettings()
        settings.minimumCalls = minimumCalls
        return settings
    }

    @Test func itsOwnSettingsCountThenThoseOfTheLongestPrefixThenTheDefaults() {
        let rules = BreakerRules(settings: [
            "pay.*": settings(minimumCalls: 1), "pay.card.*": settings(minimumCalls: 2),
            "pay.card.visa": settings(minimumCalls: 3),
        ])
        let names = ["pay.card.visa", "pay.card.other", "pay.bank", "mail"]
        #expect(names.map { rules.settings(of: $0).minimumCalls } == [3, 2, 1, 20])
    }

    @Test func statusesOfTheCallersOwnErrorsAreIgnoredButForExceptions() {
        let settings = BreakerSettings()
        #expect([400, 404, 499].allSatisfy(settings.ignores))
        #expect(![200, 408, 425, 429, 500, 503].contains(where: settings.ignores))
        #expect(StatusPattern("6xx") == nil && StatusPattern("4x") == nil && StatusPattern("!404")?.text == "!404")
    }

    @Test func slowCallsOpenTheBreaker() {
        var nodes = BreakerNodes(1)
        nodes.report("slow", at: nodes.ids[0], calls: 20, failures: 0, slow: 20)
        nodes.run(200)
        #expect(nodes.states("slow") == [.open])
        #expect(nodes.verdict("slow", at: nodes.ids[0]).reason == "20 of 20 calls were slow")
    }

    @Test func anOpenBreakerLeavesTheServiceAloneForAsLongAsItAsked() {
        var nodes = BreakerNodes(3)
        nodes.report("busy", at: nodes.ids[0], calls: 20, failures: 20, retryAfter: 60_000)
        nodes.run(500)
        for id in nodes.ids {
            #expect((59_000...60_000).contains(nodes.verdict("busy", at: id).until.since(nodes.now)))
        }
    }

    @Test func anOverrideCountsAboveTheVerdictAndEndsAnOutage() {
        var nodes = BreakerNodes(3)
        nodes.report("ruled", at: nodes.ids[0], calls: 20, failures: 20)
        nodes.run(300)
        nodes.set(BreakerRules(overrides: ["ruled": BreakerOverride(state: .observe, version: 1)]))
        nodes.run(300)
        nodes.report("ruled", at: nodes.ids[1], calls: 50, failures: 50)
        nodes.run(300)
        #expect(nodes.states("ruled") == [.observe, .observe, .observe])
        nodes.set(BreakerRules())
        #expect(nodes.states("ruled") == [.closed, .closed, .closed])
    }

    @Test func theLeastUsedClosedBreakerMakesRoomAndNeverOneThatIsOpen() {
        var nodes = BreakerNodes(1, countMax: 3)
        let node = nodes.ids[0]
        nodes.report("open", at: node, calls: 20, failures: 20)
        nodes.run(200)
        for name in ["old", "new", "latest"] {
            nodes.report(name, at: node, calls: 1, failures: 0)
            nodes.run(200)
        }
        #expect(nodes.names(at: node) == ["latest", "new", "open"])
    }
}
