import Testing
import Web

@testable import MetricsAPI

struct CacheReadsTests {
    @Test func theMinuteStaysWholeWhenLooksBecomeFrequent() {
        var reads = CacheReads()
        for second in Array(stride(from: 5, through: 100, by: 5)) + Array(101...170) {
            let families = [
                MetricFamily(MetricName.cacheHits, .counter, "", 100 * second),
                MetricFamily(MetricName.cacheMisses, .counter, "", 10 * second),
            ]
            reads.note(families, at: UInt64(second))
            if second >= 65 { #expect(reads.lastMinute == CacheReads.Counts(hits: 6_000, misses: 600), "\(second)") }
        }
    }
}
