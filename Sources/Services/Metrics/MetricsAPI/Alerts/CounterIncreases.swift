import Cluster

/// How much the counters that one rule watches have risen lately. A pure core; times are monotonic milliseconds.
///
/// The cluster's counters are sums over the nodes that have answered. A sum that falls, as at a restart, adds nothing.
/// Neither does a reading from other nodes than the one before: a node that returns brings all of its past with it.
struct CounterIncreases {
    private struct Counter {
        var value: Double
        var seenAt: UInt64
        var rises: [(time: UInt64, amount: Double)] = []
    }

    let series: String
    let labels: [AlertLabel]
    private let watchedSince: UInt64
    private var counters: [[AlertLabel]: Counter] = [:]
    /// The nodes that answered at the last reading. Nil before the first.
    private var sources: Set<NodeID>?

    /// The longest time that a rule can look back.
    static let timeMax: UInt64 = 3_600_000

    init(for rule: AlertRule, now: UInt64) { (series, labels, watchedSince) = (rule.series, rule.labels, now) }

    mutating func note(_ figures: [AlertFigure], from nodes: Set<NodeID>, now: UInt64) {
        let isComparable = nodes == sources
        sources = nodes
        // Most counters appear with their first event. A queue's can appear with its whole past, when it gets a leader.
        let startsAtZero = !series.hasPrefix("tribe_jobs_")
        for figure in figures {
            var counter = counters[figure.labels] ?? Counter(value: startsAtZero ? 0 : figure.value, seenAt: now)
            if isComparable, figure.value > counter.value { counter.rises.append((now, figure.value - counter.value)) }
            counter.rises.removeAll { $0.time + Self.timeMax <= now }
            (counter.value, counter.seenAt) = (figure.value, now)
            counters[figure.labels] = counter
        }
        counters = counters.filter { $0.value.seenAt + Self.timeMax > now }
    }

    func increase(of labels: [AlertLabel], over time: UInt64, now: UInt64) -> Double {
        counters[labels]?.rises.reduce(0) { $0 + ($1.time + time > now ? $1.amount : 0) } ?? 0
    }

    /// False while the increase is only a lower bound, because the rule is new or another node has evaluated it.
    func covers(_ time: UInt64, now: UInt64) -> Bool { now >= watchedSince + time }
}
