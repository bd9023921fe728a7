import Cluster
import Web

/// A value that a rule can be about.
struct AlertFigure: Equatable, Sendable {
    let series: String
    let labels: [AlertLabel]
    let value: Double

    init(_ series: String, _ labels: [AlertLabel] = [], _ value: Double) {
        self.series = series
        self.labels = labels.sorted()
        self.value = value
    }
}

/// Words that an alert adds to its summary, such as the latest error of a queue. See `MetricFamily.alertDetails`.
struct AlertDetail: Equatable, Sendable {
    let series: String
    let labels: [AlertLabel]
    let text: String
}

extension AlertDetail {
    init?(_ sample: MetricFamily.Sample) {
        guard sample.labels.count >= 2 else { return nil }
        let labels = sample.labels.dropFirst(2).map { AlertLabel(name: $0.0, value: $0.1) }
        self.init(series: sample.labels[0].1, labels: labels.sorted(), text: sample.labels[1].1)
    }
}

/// Makes figures for alerts of the cluster's metrics: each metric under its name, and some that combine several.
struct AlertFigures {
    /// By queue: attempts that had ended at the last reading.
    private var attempts: [String: Double] = [:]

    /// By queue: ready jobs, if no worker runs one, waits for one or has ended one since the last reading; else 0.
    static let jobsWithoutWorkers = MetricName.alertsJobsWithoutWorkers
    /// By member: 1 if it is unreachable, else 0.
    static let memberUnreachable = MetricName.alertsMemberUnreachable

    private static let responseAverage = MetricName.appResponseAverageSeconds

    /// The average response time, unless few requests outweigh the rest: at night a cron route that takes its time may
    /// be nearly the only one.
    private static func responseSeconds(in families: [MetricFamily]) -> Double {
        let average = MetricFamily.value(responseAverage, in: families) ?? 0
        let count = MetricFamily.value(MetricName.appRequestsPerMinute, in: families) ?? 0
        let median = MetricFamily.value(MetricName.appResponseSeconds, ("quantile", "0.5"), in: families) ?? 0
        return count >= 100 ? average : count >= 3 ? min(average, median) : 0
    }

    /// Label sets that a warning lists.
    private static let examplesMax = 10

    /// Says why a rule has no value to judge. Nil if it has one, or only waits for the first queue or breaker.
    static func warning(about rule: AlertRule, _ families: [MetricFamily], _ members: [Member]) -> String? {
        let series = rule.series
        let effect = rule.watchesStandstill ? "counts an increase of 0" : "has no value to judge"
        guard
            [jobsWithoutWorkers, memberUnreachable].contains(series) || families.contains(where: { $0.name == series })
        else {
            return "No node has a metric \(series) at present, so the rule \(effect). "
                + "GET /metrics?scope=cluster lists the metrics."
        }
        var reader = AlertFigures()
        let figures = reader.read(families, members).filter { $0.series == series }
        guard !rule.labels.isEmpty, !figures.contains(where: rule.watches) else { return nil }
        let examples = figures.prefix(examplesMax).map { figure in
            "{" + figure.labels.map { "\($0.name)=\"\($0.value)\"" }.joined(separator: ", ") + "}"
        }
        let list = examples.joined(separator: ", ") + (figures.count > examples.count ? ", and others" : "")
        return "No value of \(series) has these labels at present, so the rule \(effect). "
            + (figures.isEmpty ? "The metric has no values." : "Its values have \(list).")
    }

    mutating func read(_ families: [MetricFamily], _ members: [Member]) -> [AlertFigure] {
        let paused = MetricFamily.pausedQueues(in: families)
        let stalled = StalledKeys(families).seconds
        let metrics = families.flatMap { family in
            family.samples.map { sample in
                let labels = sample.labels.map { AlertLabel(name: $0.0, value: $0.1) }
                guard family.name != Self.responseAverage else {
                    return AlertFigure(family.name, labels, Self.responseSeconds(in: families))
                }
                guard family.name == MetricName.jobsOldestReadySeconds else {
                    return AlertFigure(family.name, labels, sample.value.number)
                }
                let seconds = max(sample.value.number, stalled[sample.firstLabel] ?? 0)
                // The jobs of a paused queue are meant to wait.
                return AlertFigure(family.name, labels, paused.contains(sample.firstLabel) ? 0 : seconds)
            }
        }
        let unreachable = members.map { member in
            AlertFigure(
                Self.memberUnreachable, [AlertLabel(name: "member", value: member.id.text)],
                member.state == .unreachable ? 1 : 0)
        }
        return metrics + jobFigures(metrics, paused: paused) + unreachable
    }

    private mutating func jobFigures(_ metrics: [AlertFigure], paused: Set<String>) -> [AlertFigure] {
        var queues: [String: (ready: Double, workers: Double, attempts: Double)] = [:]
        for figure in metrics {
            guard let queue = figure["queue"] else { continue }
            switch (figure.series, figure["state"]) {
            case (MetricName.jobs, "ready"): queues[queue, default: (0, 0, 0)].ready = figure.value
            case (MetricName.jobs, "leased"), (MetricName.jobsWaitingWorkers, _):
                queues[queue, default: (0, 0, 0)].workers += figure.value
            case (MetricName.jobsCompleted, _), (MetricName.jobsFailed, _), (MetricName.jobsWaits, _):
                queues[queue, default: (0, 0, 0)].attempts += figure.value
            default: break
            }
        }
        defer { attempts = queues.mapValues(\.attempts) }
        return queues.sorted { $0.key < $1.key }.map { queue, now in
            // A cron route comes and goes between two readings.
            let isAttended = now.workers > 0 || now.attempts > (attempts[queue] ?? now.attempts)
            let label = [AlertLabel(name: "queue", value: queue)]
            return AlertFigure(Self.jobsWithoutWorkers, label, isAttended || paused.contains(queue) ? 0 : now.ready)
        }
    }
}

extension AlertFigure {
    fileprivate subscript(label: String) -> String? { labels.first { $0.name == label }?.value }
}
