import Cluster
import Reactor

/// How much the counters that one rule watches have risen lately. A pure core.
///
/// The cluster's counters are sums over the nodes that have answered. A sum that falls, as at a restart, adds nothing.
/// Neither does a reading from other nodes than the one before: a node that returns brings all of its past with it.
struct CounterIncreases {
    private struct Counter {
        var value: Double
        var seenAt: MonotonicTime
        var rises: [(time: MonotonicTime, amount: Double)] = []
    }

    let series: String
    let labels: [AlertLabel]
    private let watchedSince: MonotonicTime
    private var counters: [[AlertLabel]: Counter] = [:]
    /// The nodes that answered at the last reading. Nil before the first.
    private var sources: Set<NodeID>?

    /// The longest time that a rule can look back.
    static let timeMax = Interval.hours(1)

    /// - Parameter known: counters that another evaluator has seen, and that may be absent now.
    init(for rule: AlertRule, known: [[AlertLabel]] = [], now: MonotonicTime) {
        series = rule.series
        labels = rule.labels
        watchedSince = now
        for labels in known { counters[labels] = Counter(value: 0, seenAt: now) }
    }

    /// Returns the labels of the counters that can be judged.
    mutating func recordFigures(_ figures: [AlertFigure], for rule: AlertRule, _ input: AlertBook.Input)
        -> [[AlertLabel]]
    {
        let now = input.now.monotonic
        let isComparable = input.sources == sources
        sources = input.sources
        for figure in figures {
            let start = rule.takesAbsenceAsZero ? 0 : figure.value
            var counter = counters[figure.labels] ?? Counter(value: start, seenAt: now)
            if isComparable, figure.value > counter.value { counter.rises.append((now, figure.value - counter.value)) }
            counter.rises.removeAll { $0.time + Self.timeMax <= now }
            counter.value = figure.value
            counter.seenAt = now
            counters[figure.labels] = counter
        }

        if !rule.watchesStandstill || counters.count > figures.count + AlertBook.alertsMax {
            counters = counters.filter { $0.value.seenAt + Self.timeMax > now }
        }
        let present = figures.map(\.labels)
        guard input.isComplete, rule.takesAbsenceAsZero else { return present }
        for absent in Set(counters.keys).subtracting(present) { counters[absent]?.value = 0 }
        return counters.isEmpty && rule.watchesStandstill ? [labels] : Array(counters.keys)
    }

    func increase(of labels: [AlertLabel], over time: Interval, now: MonotonicTime) -> Double {
        counters[labels]?.rises.reduce(0) { $0 + ($1.time + time > now ? $1.amount : 0) } ?? 0
    }

    /// False while the increase is only a lower bound, because the rule is new or another node has evaluated it.
    func covers(_ time: Interval, now: MonotonicTime) -> Bool { now >= watchedSince + time }
}
