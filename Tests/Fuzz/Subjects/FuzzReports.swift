import Reactor
import Web

@testable import MetricsAPI
@testable import MetricsEngine

/// The figures that a node sends to its peers, which then add them up.
struct FuzzReports: FuzzSubject {
    static let name = "reports"

    var seeds: [[UInt8]] {
        var series = SeriesFigures(
            key: SeriesKey(.gauge, "x"), total: Tally(count: 1), value: -1.5, time: WallTime(milliseconds: 9))
        for time: UInt64 in [1, 20_000, 40_000] {
            series.runs.fail(nil, at: WallTime(milliseconds: time))
            series.runs.fail(.post, at: WallTime(milliseconds: time))
        }
        var family = MetricFamily("f", .counter, "help")
        family.add(5, ("a", "b"))
        family.add(0.25)

        var report = NodeReport()
        report.series = [series]
        report.hasRuns = true
        report.families = [family]
        return [report.bytes(.everything)]
    }

    func run(_ input: [UInt8]) -> Bool {
        guard let report = try? NodeReport(reading: input) else { return false }
        let series = SeriesFigures.merged([report.series, report.series])
        check(series.count == Set(report.series.map(\.key)).count)
        for run in series.map(\.runs.latest.run) {
            check(
                !run.isFailing(at: WallTime(milliseconds: 50_000)) || run.canCount(at: WallTime(milliseconds: 50_000)))
        }

        let families = MetricFamily.merged([report.families, report.families])
        check(families.count == Set(report.families.map(\.name)).count)
        return true
    }
}
