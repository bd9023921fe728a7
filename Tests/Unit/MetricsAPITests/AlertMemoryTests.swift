import Cluster
import Reactor
import TestSupport
import Testing

@testable import MetricsAPI

/// Alerts while members restart.
struct AlertMemoryTests {
    private let n1 = NodeID("n1")!
    private let n2 = NodeID("n2")!

    private func input(_ series: String, _ value: Double, at second: UInt64) -> AlertBook.Input {
        AlertBook.Input(
            rules: AlertRule.defaults, figures: [AlertFigure(series, [], value)], repeatInterval: 3_600_000,
            message: "m", own: n2,
            now: Moment(
                monotonic: MonotonicTime(milliseconds: second * 1_000), wall: WallTime(milliseconds: second * 1_000)))
    }

    /// The alert begins at second 100, and its figure is 0 from then on.
    @Test(arguments: [
        ("tribe_app_errors_per_minute", 110, 180), ("tribe_app_errors_per_minute", 90, 120),
        ("tribe_memory_usage_ratio", 110, 120),
    ])
    func anAlertOutlastsTheLossOfItsFigures(series: String, restartAt: UInt64, endsAt: UInt64) {
        var (book, alerts) = (AlertBook(), [Alert]())
        _ = book.evaluate(input(series, 20, at: 10), [])
        for case .store(let alert) in book.evaluate(input(series, 20, at: 100), []) { alerts.append(alert) }
        let end = stride(from: 120, to: 300 as UInt64, by: 10).first { second in
            var calm = input(series, 0, at: second)
            calm.steadyTime = .milliseconds((second - restartAt) * 1_000)
            return !book.evaluate(calm, alerts).isEmpty
        }
        #expect(end == endsAt)
    }

    @Test func restartsCountForAQuarterOfAnHourAndAbsencesDoNot() {
        var memory = AlertMemory()
        for minute in 0...4 as ClosedRange<UInt64> {
            let now = MonotonicTime(milliseconds: minute * 60_000)
            memory.adopt([:], isEvaluator: true, at: now)
            memory.adopt([n1: BootID(rawValue: minute + 1), n2: BootID(rawValue: 1)], isEvaluator: false, at: now)
        }
        #expect(
            [5, 16, 19].map { memory.restartCount(of: n1, at: MonotonicTime(milliseconds: $0 * 60_000)) } == [4, 3, 0])
        #expect(memory.restartCount(of: n2, at: 300_000) == 0)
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
