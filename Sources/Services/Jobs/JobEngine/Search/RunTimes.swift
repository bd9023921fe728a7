/// How long jobs of one type ran, from the lease to the completion, in milliseconds.
package struct RunTimes: Hashable, Sendable {
    package var type: String
    package var count: Int
    package var median: UInt64
    package var p95: UInt64
    package var longest: UInt64
}

extension RunTimes {
    /// Percentiles are by nearest rank, so each is the time of a real job.
    package init(type: String, times: [UInt64]) {
        precondition(!times.isEmpty, "run times of no job")
        let sorted = times.sorted()
        func percentile(_ percent: Int) -> UInt64 { sorted[(sorted.count * percent + 99) / 100 - 1] }
        self.init(
            type: type, count: sorted.count, median: percentile(50), p95: percentile(95), longest: percentile(100))
    }
}
