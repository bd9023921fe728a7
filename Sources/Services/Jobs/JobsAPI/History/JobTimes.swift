import JobEngine
import Reactor
import Web

/// The waits and runs that this node has seen as a leader (job rule: times). A pure core.
struct JobTimes {
    private struct Name: Hashable {
        let queue: String
        let type: String
    }

    private struct Pair {
        let name: Name
        /// By `TimeSample.Kind`.
        var totals = TimeSample.Kind.allCases.map { _ in Totals() }
        var recent = TimeSample.Kind.allCases.map { _ in RecentTimes() }
        /// A ring of the latest runs.
        var runs: [Interval] = []
        var runCount = 0
        var seenAt = MonotonicTime.zero
    }

    /// A histogram for Prometheus.
    private struct Totals {
        /// For each bound, and then for longer times.
        var counts = [Int](repeating: 0, count: JobTimes.bounds.count + 1)
        var milliseconds: UInt64 = 0
    }

    private var pairs: [Pair] = []
    private var indexes: [Name: Int] = [:]
    /// Most samples in a row are of one pair.
    private var latestIndex = 0

    static let pairsMax = 200
    static let runsKeptMax = 1_000
    /// Milliseconds, up to a day.
    private static let bounds: [UInt64] = [
        5, 10, 25, 50, 100, 250, 500, 1_000, 2_500, 5_000, 10_000, 30_000, 60_000, 300_000, 900_000, 3_600_000,
        14_400_000, 86_400_000,
    ]
    private static let other = Name(queue: "other", type: "other")
    /// After this time without a job, a pair may have to make room for new ones.
    private static let idleTime = Interval.days(1)

    mutating func add(_ sample: TimeSample, at now: MonotonicTime) {
        let index = index(of: Name(queue: sample.queue, type: sample.type))
        let kind = sample.kind.rawValue
        let milliseconds = min(sample.time, JobLimits.waitMax).milliseconds
        pairs[index].totals[kind].counts[Self.bounds.firstIndex { milliseconds <= $0 } ?? Self.bounds.count] += 1
        pairs[index].totals[kind].milliseconds &+= milliseconds
        pairs[index].recent[kind].add(milliseconds, at: now)
        pairs[index].seenAt = now
        guard sample.kind == .run else { return }

        let count = pairs[index].runCount
        if count < Self.runsKeptMax {
            pairs[index].runs.append(sample.time)
        } else {
            pairs[index].runs[count % Self.runsKeptMax] = sample.time
        }
        pairs[index].runCount += 1
    }

    private mutating func index(of name: Name) -> Int {
        if latestIndex < pairs.count, pairs[latestIndex].name == name { return latestIndex }
        let name = indexes[name] == nil && pairs.count >= Self.pairsMax ? Self.other : name
        if indexes[name] == nil {
            indexes[name] = pairs.count
            pairs.append(Pair(name: name))
        }
        latestIndex = indexes[name] ?? 0
        return latestIndex
    }

    /// Otherwise the names of deleted queues and old types would keep later ones in `other` until a restart.
    mutating func makeRoom(at now: MonotonicTime) {
        guard pairs.count >= Self.pairsMax, pairs.contains(where: { now.since($0.seenAt) > Self.idleTime }) else {
            return
        }
        pairs.removeAll { now.since($0.seenAt) > Self.idleTime }
        indexes = Dictionary(uniqueKeysWithValues: pairs.enumerated().map { ($1.name, $0) })
    }

    func runTimes(in queue: String) -> [RunTimes] {
        pairs.filter { $0.name.queue == queue && $0.name != Self.other && !$0.runs.isEmpty }
            .map { RunTimes(type: $0.name.type, times: $0.runs) }.sorted { $0.type < $1.type }
    }
}

// MARK: - Metrics

extension JobTimes {
    func families(at now: MonotonicTime) -> [MetricFamily] {
        [
            histogram(.wait, "tribe_job_wait_seconds", "Time from when a job was due until it started."),
            histogram(.run, "tribe_job_run_seconds", "Time of each run, also of one that failed or ended in a wait."),
            quantiles(.wait, MetricName.jobRecentWaitSeconds, "Median and p95 of the last minutes' waits.", at: now),
            quantiles(.run, MetricName.jobRecentRunSeconds, "Median and p95 of the last minutes' runs.", at: now),
        ]
    }

    private func histogram(_ kind: TimeSample.Kind, _ name: String, _ help: String) -> MetricFamily {
        var family = MetricFamily(name, .histogram, help)
        let bounds = Self.bounds.map { Double($0) / 1e3 }
        for pair in pairs {
            let totals = pair.totals[kind.rawValue]
            family.add(
                counts: totals.counts, upTo: bounds, sum: Double(totals.milliseconds) / 1e3,
                labels: [("queue", pair.name.queue), ("type", pair.name.type)])
        }
        return family
    }

    /// By queue. A queue without recent jobs has no value. Prometheus keeps the label `quantile` for summaries.
    private func quantiles(_ kind: TimeSample.Kind, _ name: String, _ help: String, at now: MonotonicTime)
        -> MetricFamily
    {
        var family = MetricFamily(name, .gauge, help, merging: .highest)
        for (queue, pairs) in Dictionary(grouping: pairs, by: \.name.queue).sorted(by: { $0.key < $1.key }) {
            let times = pairs.map { $0.recent[kind.rawValue] }
            for (share, milliseconds) in RecentTimes.quantiles([0.5, 0.95], of: times, at: now) {
                family.add(Double(milliseconds) / 1e3, ("queue", queue), ("percentile", "\(Int(share * 100))"))
            }
        }
        return family
    }
}
