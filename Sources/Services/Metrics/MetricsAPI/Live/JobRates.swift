import MetricsEngine
import Reactor
import Web

/// Turns the queues' totals into the timeline's rates per minute. A pure core.
///
/// Totals are replicated, so they outlast a change of leader. They fall only when a queue is deleted.
struct JobRates {
    private static let lines = ["jobsEnqueued", "jobsCompleted", "jobsFailed"]
    private static let metrics = [MetricName.jobsEnqueued, MetricName.jobsCompleted, MetricName.jobsFailed]
    private static let others = "(others)"

    private var rates = CounterRates(width: lines.count, drop: .unknown)
    /// The last poll that had every queue, and whether it had them summed.
    private var complete: (at: WallTime, isSummed: Bool)?

    /// `hasAllQueues`: each partition has reported. Without that for a minute, the plots get a gap.
    mutating func readings(of families: [MetricFamily], hasAllQueues: Bool, at wall: WallTime) -> [Timeline.Reading] {
        var counts: [String: [Double]] = [:]
        for (index, name) in Self.metrics.enumerated() {
            for sample in families.samples(of: name) {
                counts[sample.firstLabel, default: [0, 0, 0]][index] += sample.value.number
            }
        }
        let recent = complete.flatMap { wall <= $0.at + CounterRates.memory ? $0 : nil }
        // Queues move in and out of `(others)` with all their past, so only the sum of all can be compared.
        let isSummed = counts[Self.others] != nil || (!hasAllQueues && recent?.isSummed == true)
        if isSummed {
            counts = hasAllQueues ? ["": counts.values.reduce([0, 0, 0]) { zip($0, $1).map(+) }] : [:]
        }

        let knewAllQueues = recent?.isSummed == false && !isSummed
        guard rates.beginsStep(at: wall) else { return [] }
        let found = rates.advance(to: counts, newSourcesAreNew: knewAllQueues, at: wall) ?? []
        if hasAllQueues { complete = (wall, isSummed) }
        return recent == nil ? [] : zip(Self.lines, found).map { Timeline.Reading($0, $1) }
    }
}
