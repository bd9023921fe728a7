import TestSupport
import Testing

@testable import MetricsEngine

struct DurationHistogramTests {
    /// The naive twin keeps every duration.
    private struct Durations {
        var all: [UInt64] = []

        func percentile(_ share: Double) -> Double {
            Double(all.sorted()[max(0, Int((share * Double(all.count)).rounded(.up)) - 1)])
        }
    }

    private static let shares = [0.01, 0.25, 0.5, 0.9, 0.95, 0.99, 0.999, 1]

    @Test(arguments: [UInt64](1...20)) func percentilesAreWithinTwoPercentOfTheTrueOnes(_ seed: UInt64) {
        var random = SeededRandom(seed: seed)
        var (histogram, twin) = (DurationHistogram(), Durations())
        for _ in 0..<Int.random(in: 1...3_000, using: &random) {
            // Evenly over the orders of magnitude.
            let duration = UInt64.random(in: 100...(100 << UInt64.random(in: 0...19, using: &random)), using: &random)
            histogram.record(microseconds: duration)
            twin.all.append(duration)
        }
        for share in Self.shares {
            let (found, expected) = (histogram.percentile(share), twin.percentile(share))
            #expect(abs(found - expected) <= 0.016 * expected, "seed \(seed), share \(share)")
        }
    }

    @Test func mergedHistogramsHaveThePercentilesOfAllDurations() {
        var random = SeededRandom(seed: 7)
        var nodes = [DurationHistogram](repeating: DurationHistogram(), count: 3)
        var whole = DurationHistogram()
        for _ in 0..<10_000 {
            let node = Int.random(in: 0..<3, using: &random)
            let duration = UInt64.random(in: 100...(10_000 << UInt64(node * 4)), using: &random)
            nodes[node].record(microseconds: duration)
            whole.record(microseconds: duration)
        }
        let merged = nodes.reduce(into: DurationHistogram()) { $0 += $1 }
        #expect(merged == whole)
    }

    @Test func durationsBeyondTheBucketsCountInTheOutermost() {
        var histogram = DurationHistogram()
        for duration in [0, 1, 99, .max] as [UInt64] { histogram.record(microseconds: duration) }
        #expect(histogram.buckets[0] == 3 && histogram.buckets[DurationHistogram.bucketCount - 1] == 1)
        #expect(DurationHistogram().percentile(0.95) == 0)
    }

    @Test func bucketsNeverGoBackAsDurationsGrow() {
        let buckets = stride(from: UInt64(0), to: 110_000_000, by: 997).map { DurationHistogram.bucket(of: $0) }
        #expect(zip(buckets, buckets.dropFirst()).allSatisfy { $0 <= $1 })
        #expect(buckets.last == DurationHistogram.bucketCount - 1)
    }
}
