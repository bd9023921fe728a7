import Cluster
import MetricsEngine
import Reactor
import TestSupport
import Testing

struct MetricHistoryTests {
    private static let wall: WallTime = 1_700_000_000_000

    @Test func pointsOfNodesWhoseClocksStartedApartLieUponEachOther() {
        let points = [MonotonicTime(milliseconds: 40_000), 7_654_321, 99_999_999].flatMap { start in
            var metrics = ApplicationMetrics(seriesMax: 1)
            for second in 0..<60 as Range<UInt64> {
                let now = Moment(monotonic: start + .seconds(second), wall: Self.wall + .seconds(second))
                metrics.record(.query(duration: 1), at: now)
            }
            return metrics.history(
                of: .queries, at: Moment(monotonic: start + 60_000, wall: Self.wall + 60_000))
        }
        let merged = HistoryPoint.merged(points, step: 10_000)
        #expect(merged.reduce(0) { $0 + $1.tally.count } == 180)
        #expect((6...8).contains(merged.count))
        #expect(merged.allSatisfy { $0.time.milliseconds.isMultiple(of: 10_000) })
    }

    @Test func historyIsDroppedAfterAnHour() {
        var metrics = ApplicationMetrics(seriesMax: 1)
        metrics.record(.query(duration: 1), at: Moment(monotonic: 10_000, wall: Self.wall))
        func count(after time: Interval) -> Int {
            metrics.history(of: .queries, at: Moment(monotonic: 10_000 + time, wall: Self.wall + time)).count
        }
        #expect(count(after: 3_590_000) == 1)
        #expect(count(after: 3_600_000) == 0)
    }

    @Test func aNameStandsForAllOfItsLabels() {
        var metrics = ApplicationMetrics(seriesMax: 9)
        let now = Moment(monotonic: 10_000, wall: Self.wall)
        for plan in ["a", "b"] {
            let labels = [SeriesKey.Label(name: "plan", value: plan)]
            metrics.record(.counter(SeriesKey(.counter, "orders", labels: labels), by: 2), at: now)
        }
        metrics.record(.counter(SeriesKey(.counter, "others"), by: 9), at: now)
        #expect(metrics.history(of: .series(.counter, name: "orders"), at: now).map(\.tally.sum) == [4])
    }
}
