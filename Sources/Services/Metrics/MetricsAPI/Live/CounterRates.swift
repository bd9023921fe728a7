import Reactor

/// Turns the counters of several sources, such as members or queues, into rates per minute. A pure core.
///
/// Rates cover equal steps however often the node polls, so that their averages add up to the counts. Each source is
/// compared with itself. One that misses a poll keeps its last counts, and what it counted meanwhile comes a step late.
struct CounterRates {
    /// What it means that a source's counter has fallen.
    enum Drop {
        /// The source has counted from zero since.
        case restart
        /// Nothing is known of this step.
        case unknown
    }

    /// How long a silent source's counts are kept.
    static let memory = Interval.minutes(1)

    private let width: Int
    private let drop: Drop
    private var sources: [String: (counts: [Double], seenAt: WallTime)] = [:]
    /// The wall clock at the last poll, in steps of `MetricsPollSchedule.idleInterval`.
    private var step: UInt64?

    /// `width`: the number of counters that each source has.
    init(width: Int, drop: Drop) {
        self.width = width
        self.drop = drop
    }

    /// Only the first poll of each step counts.
    func beginsStep(at wall: WallTime) -> Bool { wall.milliseconds / MetricsPollSchedule.idleInterval != step }

    /// Returns one rate for each counter, or nil if no step has ended.
    ///
    /// - Parameter newSourcesAreNew: a source that is not remembered has counted all that it has in this step.
    mutating func advance(to counts: [String: [Double]], newSourcesAreNew: Bool = false, at wall: WallTime) -> [Double]?
    {
        guard beginsStep(at: wall) else { return nil }
        let now = wall.milliseconds / MetricsPollSchedule.idleInterval
        let before = sources.filter { wall <= $0.value.seenAt + Self.memory }
        sources = before.merging(counts.mapValues { ($0, wall) }) { $1 }
        guard let since = exchange(&step, with: now), now > since else { return nil }

        let zeros = [Double](repeating: 0, count: width)
        var added = zeros
        for (source, new) in counts {
            guard var old = before[source]?.counts ?? (newSourcesAreNew ? zeros : nil) else { continue }
            if zip(new, old).contains(where: <) { old = drop == .restart ? zeros : new }
            for index in added.indices { added[index] += new[index] - old[index] }
        }
        let minutes = Double((now - since) * MetricsPollSchedule.idleInterval) / 60_000
        return added.map { $0 / minutes }
    }
}
