import Cluster
import Reactor
import Testing

@testable import MetricsAPI

/// Alerts while members restart.
struct AlertMemoryTests {
    private let n1 = NodeID("n1")!
    private let n2 = NodeID("n2")!

    private func input(_ series: String, _ value: Double, at second: UInt64) -> AlertBook.Input {
        AlertBook.Input(
            rules: AlertRule.defaults, figures: [AlertFigure(series, [], value)], repeatInterval: 3_600_000,
            message: "m", own: n2, now: Moment(monotonic: second * 1_000, wall: second * 1_000))
    }

    @Test func aRulesWaitStartsAgainWithEachTurnAsEvaluator() {
        var memory = AlertMemory()
        func fires(at second: UInt64) -> Bool {
            !memory.book.evaluate(input("tribe_jobs_partitions_at_risk", 1, at: second), []).isEmpty
        }
        memory.adopt([:], isEvaluator: true, at: 0)
        #expect(!fires(at: 10))
        memory.adopt([n1: BootID(rawValue: 2)], isEvaluator: false, at: 15_000)
        memory.adopt([:], isEvaluator: true, at: 100_000)
        #expect([100, 159, 160].map(fires) == [false, false, true])
    }
}
