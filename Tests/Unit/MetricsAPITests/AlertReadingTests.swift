import Cluster
import Reactor
import TestSupport
import Testing

@testable import MetricsAPI

/// Rules that are about an increase, or about the absence of a value.
struct AlertReadingTests {
    private struct World {
        let rule: AlertRule
        var book = AlertBook()
        var alerts: [Alert] = []
        var sources = ["n1", "n2"]
        var now: MonotonicTime = 0
        var isComplete = true

        /// Evaluates once a minute, and returns whether an alert fires after each value.
        mutating func see(_ values: Double?...) -> [Bool] {
            values.map { value in
                now += 60_000
                let labels = [AlertLabel(name: "operation", value: "stripe")]
                let input = AlertBook.Input(
                    rules: [rule], figures: value.map { [AlertFigure(rule.series, labels, $0)] } ?? [],
                    sources: Set(sources.compactMap(NodeID.init)), isComplete: isComplete, repeatInterval: .max,
                    message: "m",
                    own: NodeID("n1")!, now: Moment(monotonic: now, wall: WallTime(milliseconds: now.milliseconds)))
                for directive in book.evaluate(input, alerts) {
                    switch directive {
                    case .store(let alert): alerts = alerts.filter { $0.key != alert.key } + [alert]
                    case .remove(let alert): alerts.removeAll { $0.key == alert.key }
                    }
                }
                return !alerts.isEmpty
            }
        }
    }

    private static let fiveInThreeMinutes = AlertRule("rate", "Fails", series: "calls", over: 180_000, threshold: 4)

    @Test func anAbsenceEndsWithAnyValueThatTheRuleWatches() {
        var world = World(rule: AlertRule("gone", "Gone", series: "calls", threshold: 9, missing: .fires))
        #expect(world.see(nil, 1, nil) == [true, false, true])
    }

    @Test func anIncreaseFiresUntilItHasLeftTheWindow() {
        var world = World(rule: Self.fiveInThreeMinutes)
        #expect(world.see(100, 102, 105, 105, 105) == [false, false, true, true, false])
    }

    @Test func aCounterThatFallsAddsNothingAndOneThatAppearsStartsAtZero() {
        var world = World(rule: Self.fiveInThreeMinutes)
        #expect(world.see(100, 103, 1, 3) == [false, false, false, true])
        world = World(rule: Self.fiveInThreeMinutes)
        #expect(world.see(nil, 5) == [false, true])
    }

    @Test(arguments: [("calls", true, true), ("calls", false, false), ("tribe_jobs_failed_total", true, false)])
    func aCounterThatVanishesBeginsAgainAtZero(series: String, isComplete: Bool, fires: Bool) {
        var world = World(rule: AlertRule("rate", "Fails", series: series, over: 180_000, threshold: 4))
        world.isComplete = isComplete
        #expect(world.see(20, nil, 8) == [false, false, fires])
    }

    @Test(arguments: [nil, 7.0], [AlertRule.Missing.ends, .keeps])
    func anAbsentCounterStandsStillUntilItRises(first: Double?, missing: AlertRule.Missing) {
        let rule = AlertRule(
            "quiet", "Quiet", series: "calls", over: 180_000, comparison: .below, threshold: 1, missing: missing)
        var world = World(rule: rule)
        #expect(world.see(first, nil, nil, nil) == [false, false, false, true])
        let alert = world.alerts.map(\.key)
        for _ in 0..<70 { _ = world.see(nil) }
        world.book = AlertBook()
        #expect(world.see(nil) == [true] && world.alerts.map(\.key) == alert)
        #expect(world.see(1) == [false])
    }

    @Test func aNodeThatReturnsWithItsCountsAddsNothing() {
        var world = World(rule: Self.fiveInThreeMinutes, sources: ["n1"])
        _ = world.see(50)
        world.sources = ["n1", "n2"]
        #expect(world.see(100, 101) == [false, false])
    }

    @Test func aNewEvaluatorEndsNothingBeforeItHasSeenAWholeWindow() {
        var world = World(rule: Self.fiveInThreeMinutes)
        _ = world.see(0, 9)
        world.book = AlertBook()
        #expect(world.see(9, 9, 9, 9) == [true, true, true, false])
    }

    @Test func tooSmallAnIncreaseFiresOnlyAfterAWholeWindow() {
        let rule = AlertRule("quiet", "Quiet", series: "calls", over: 180_000, comparison: .below, threshold: 1)
        var world = World(rule: rule)
        #expect(world.see(7, 7, 7, 7, 8) == [false, false, false, true, false])
    }
}
