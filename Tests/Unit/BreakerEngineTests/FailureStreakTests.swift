import BreakerEngine
import Testing

/// Breakers of services that get a call every few minutes.
struct FailureStreakTests {
    private var nodes = BreakerNodes(3)
    private var state: BreakerState { nodes.verdict("pay", at: nodes.ids[0]).state }

    /// One letter for each call, at one node after the other: failed, succeeded, hangs, and the good end of a slow one.
    private mutating func play(_ calls: String, every pause: UInt64 = 120_000) {
        for (number, call) in calls.enumerated() {
            nodes.run(pause - 300)
            nodes.report(
                "pay", at: nodes.ids[number % 3], calls: call == "e" ? 0 : 1, failures: call == "f" ? 1 : 0,
                slow: call == "h" ? 1 : 0, successes: "se".contains(call) ? 1 : 0)
            nodes.run(300)
        }
    }

    @Test(arguments: ["fffff", "hhhhh", "sfhfhf", "ffffsfffff"])
    mutating func fiveFailuresInARowOpenIt(calls: String) {
        play(String(calls.dropLast()))
        #expect(state == .closed)
        play(String(calls.suffix(1)))
        #expect(nodes.states("pay") == [.open, .open, .open])
        #expect(nodes.verdict("pay", at: nodes.ids[0]).reason == "5 calls in a row failed or hung, over 8m")
    }

    @Test(arguments: ["ffffsffff", "hehehehehehe"])
    mutating func aSuccessEndsTheStreakHoweverSlowItWas(calls: String) {
        play(calls)
        #expect(state == .closed)
    }

    @Test mutating func aBurstWithinTheWindowOpensNothing() {
        play("ffffffff", every: 2_000)
        nodes.run(60_000)
        #expect(state == .closed)
    }

    @Test mutating func repeatedReportsCountOnce() {
        nodes.fates = Array(repeating: [.comesTwice, .losesAnswer], count: 20).flatMap(\.self)
        play("ffff")
        #expect(state == .closed)
    }

    @Test mutating func theSettingZeroSwitchesItOff() {
        var settings = BreakerSettings()
        settings.failuresInARow = 0
        nodes.set(BreakerRules(settings: ["pay": settings]))
        play("ffffffff")
        #expect(state == .closed)
    }
}
