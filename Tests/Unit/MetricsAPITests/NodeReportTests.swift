import Cluster
import TestSupport
import Testing
import Web

@testable import MetricsAPI
@testable import MetricsEngine

struct MetricFamilyMergingTests {
    @Test func reportedCountersCannotOverflowWhenSummed() throws {
        var report = NodeReport()
        (report.vitals.cacheHits, report.vitals.cacheMisses) = (.max, .max)
        let read = try NodeReport(reading: report.bytes(.everything)).vitals
        #expect(!read.cacheHits.multipliedReportingOverflow(by: 2 * Roster.nodesMax).overflow)
        #expect(!read.cacheMisses.multipliedReportingOverflow(by: 2 * Roster.nodesMax).overflow)
    }

    @Test func valuesWithTheSameLabelsAreMergedAsTheirFamilySays() {
        func family(_ merging: MetricFamily.Merging, _ samples: (Int, String)...) -> MetricFamily {
            var family = MetricFamily("\(merging)", .gauge, "", merging: merging)
            for (value, label) in samples { family.add(value, ("queue", label)) }
            return family
        }
        let merged = MetricFamily.merged([
            [family(.sum, (1, "a"), (2, "b")), family(.highest, (7, "a"))],
            [family(.highest, (5, "a")), family(.sum, (10, "b"), (20, "c"))],
        ])
        let values = merged.map { family in family.samples.map { "\($0.labels[0].1) \(Int($0.value.number))" } }
        #expect(merged.map(\.name) == ["sum", "highest"])
        #expect(values == [["a 1", "b 12", "c 20"], ["a 7"]])
    }

    @Test func aReportIsReadAsItWasWritten() throws {
        var report = NodeReport()
        report.vitals = NodeVitals(residentBytes: 1, memoryLimit: 2, cacheHits: 3, cacheMisses: 4)
        report.series = [SeriesFigures(key: SeriesKey(.gauge, "x"), total: Tally(count: 1), value: -1.5, time: 9)]
        var family = MetricFamily("f", .counter, "help", merging: .highest)
        family.add(-5, ("a", "é\n"))
        family.add(0.25)
        report.families = [family, MetricFamily("g", .gauge, "")]
        let read = try NodeReport(reading: report.bytes(.everything))
        #expect(read.vitals == report.vitals && read.series == report.series)
        #expect(read.families.map(\.name) == ["f", "g"] && read.families[0].merging == .highest)
        #expect(read.families[0].samples.map(\.value.number) == [-5, 0.25])
        #expect(read.families[0].samples[0].labels.map(\.1) == ["é\n"])
        #expect(report.bytes([]).count < report.bytes(.everything).count)
    }
}
