package import Reactor

/// How long jobs of one type ran, from the lease to the worker's report, in milliseconds.
package struct RunTimes: Hashable, Sendable {
    package var type: String
    package var count: Int
    package var median: Interval
    package var p95: Interval
    package var longest: Interval
}

extension RunTimes {
    /// Percentiles are by nearest rank, so each is the time of a real job.
    package init(type: String, times: [Interval]) {
        precondition(!times.isEmpty, "run times of no job")
        let sorted = times.sorted()
        func percentile(_ percent: Int) -> Interval { sorted[(sorted.count * percent + 99) / 100 - 1] }
        self.init(
            type: type, count: sorted.count, median: percentile(50), p95: percentile(95), longest: percentile(100))
    }
}
