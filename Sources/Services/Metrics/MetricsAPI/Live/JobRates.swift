import MetricsEngine
import Reactor
import Web

/// Turns the queues' totals into the timeline's rates per minute. A pure core.
///
/// Totals are replicated, so they outlast a change of leader. They fall only when a queue is deleted.
struct JobRates {
    /// Each line of the timeline, with its metric.
    private let lines: KeyValuePairs<String, String>
    private var rates: CounterRates
    /// The last poll that had every queue, and whether it had them summed.
    private var complete: (at: WallTime, isSummed: Bool)?

    private static let others = "(others)"

    static let totals = JobRates([
        "jobsEnqueued": MetricName.jobsEnqueued, "jobsCompleted": MetricName.jobsCompleted,
        "jobsFailed": MetricName.jobsFailed,
    ])
    /// Apart from the totals, because this counter falls whenever a queue gets a new leader.
    static let expiries = JobRates(["jobsExpired": MetricName.jobsExpired])

    private init(_ lines: KeyValuePairs<String, String>) {
        self.lines = lines
        rates = CounterRates(width: lines.count, drop: .unknown)
    }

    /// `hasAllQueues`: each partition has reported. Without that for a minute, the plots get a gap.
    mutating func readings(of families: [MetricFamily], hasAllQueues: Bool, at wall: WallTime) -> [Timeline.Reading] {
        var counts: [String: [Double]] = [:]
        let zeros = [Double](repeating: 0, count: lines.count)
        for (index, line) in lines.enumerated() {
            for sample in families.samples(of: line.value) {
                counts[sample.firstLabel, default: zeros][index] += sample.value.number
            }
        }
        let recent = complete.flatMap { wall <= $0.at + CounterRates.memory ? $0 : nil }
        // Queues move in and out of `(others)` with all their past, so only the sum of all can be compared.
        let isSummed = counts[Self.others] != nil || (!hasAllQueues && recent?.isSummed == true)
        if isSummed {
            counts = hasAllQueues ? ["": counts.values.reduce(zeros) { zip($0, $1).map(+) }] : [:]
        }

        let knewAllQueues = recent?.isSummed == false && !isSummed
        guard rates.beginsStep(at: wall) else { return [] }
        let found = rates.advance(to: counts, newSourcesAreNew: knewAllQueues, at: wall) ?? []
        if hasAllQueues { complete = (wall, isSummed) }
        return recent == nil ? [] : zip(lines, found).map { Timeline.Reading($0.key, $1) }
    }
}
