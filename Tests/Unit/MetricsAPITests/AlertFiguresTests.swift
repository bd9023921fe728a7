import Cluster
import Reactor
import TestSupport
import Testing
import Web

@testable import MetricsAPI

/// The default rules about queues and responses, evaluated every 10 s as a node does.
struct AlertFiguresTests {
    private func families(ready: Int, age: Int = 0, workers: Int = 0, done: Int = 0, isPaused: Bool = false)
        -> [MetricFamily]
    {
        var jobs = MetricFamily("tribe_jobs", .gauge, "")
        jobs.add(ready, ("queue", "mail"), ("state", "ready"))
        let others = [
            "waiting_workers": workers, "oldest_ready_seconds": age, "completed_total": done,
            "paused": isPaused ? 1 : 0,
        ]
        return [jobs]
            + others.map { name, value in
                var family = MetricFamily("tribe_jobs_" + name, .gauge, "")
                family.add(value, ("queue", "mail"))
                return family
            }
    }

    /// A job arrives each second, so no reading finds the queue empty. Returns when each rule first fired, in minutes.
    private func day(cronStopsAt stop: Int = .max, isPaused: Bool = false) -> [String: Int] {
        var (figures, book, fired) = (AlertFigures(), AlertBook(), [String: Int]())
        for second in stride(from: 5, to: 86_400, by: 10) {
            let drained = min(second, stop) / 300 * 300
            let read = families(ready: second - drained, age: second - drained, done: drained, isPaused: isPaused)
            let input = AlertBook.Input(
                rules: AlertRule.defaults, figures: figures.read(read, []), repeatInterval: .max, message: "m",
                own: NodeID("n1")!,
                now: Moment(
                    monotonic: MonotonicTime(milliseconds: UInt64(second) * 1_000),
                    wall: WallTime(milliseconds: UInt64(second) * 1_000)))
            for case .store(let alert) in book.evaluate(input, []) where fired[alert.key.rule] == nil {
                fired[alert.key.rule] = second / 60
            }
        }
        return fired
    }

    @Test(.optimisedOnly) func aQueueThatCronEmptiesEveryFiveMinutesRaisesNothing() { #expect(day() == [:]) }

    @Test(arguments: [(count: 1, median: 20.0, figure: 0.0), (12, 0.05, 0.05), (12, 3, 2), (100, 0.05, 2)])
    func aSlowAverageOfFewRequestsNeedsASlowMedian(count: Int, median: Double, figure: Double) {
        var (figures, percentiles) = (AlertFigures(), MetricFamily("tribe_app_response_seconds", .summary, ""))
        percentiles.add(median, ("quantile", "0.5"))
        let average = MetricFamily("tribe_app_response_average_seconds", .gauge, "", 2.0)
        let requests = MetricFamily("tribe_app_requests_per_minute", .gauge, "", count)
        #expect(figures.read([average, requests, percentiles], []).first?.value == figure)
    }

    @Test func aJobThatBeginsAWaitCountsAsWork() {
        var figures = AlertFigures()
        let unattended = [0, 1, 1].map { count in
            var waits = MetricFamily("tribe_jobs_waits_total", .counter, "")
            waits.add(count, ("queue", "mail"))
            return figures.read(families(ready: 3) + [waits], []).last?.value
        }
        #expect(unattended == [3, 0, 3])
    }

    @Test(.optimisedOnly) func aPausedQueueRaisesNothing() { #expect(day(cronStopsAt: 0, isPaused: true) == [:]) }

    @Test(.optimisedOnly) func aQueueWhoseCronHasStoppedDoes() {
        #expect(day(cronStopsAt: 3_600) == ["jobs-without-workers": 71, "jobs-late": 75])
    }

    @Test(arguments: [(ready: 3, workers: 0, figure: 3.0), (3, 1, 0), (0, 0, 0)])
    func aQueueIsWithoutWorkersWhileJobsAreReadyAndNobodyWaits(ready: Int, workers: Int, figure: Double) {
        var figures = AlertFigures()
        let read = figures.read(families(ready: ready, workers: workers), [])
        #expect(read.first { $0.series == AlertFigures.jobsWithoutWorkers }?.value == figure)
    }
}
