import Reactor
import Web

/// When an alert begins and when it ends.
struct AlertRule: Equatable, Sendable {
    let id: String
    /// Describes the problem for a reader who has just been woken up.
    let summary: String
    let severity: Severity
    /// The metric that is watched, as `/metrics?scope=cluster` or `AlertFigures` names it.
    let series: String
    /// Only values that have all these labels. Each value is an alert of its own.
    let labels: [AlertLabel]
    /// The period over which the counter's increase is compared. Nil: its value is.
    let over: Interval?
    let comparison: Comparison
    let threshold: Double
    /// How long the value must be beyond the threshold.
    let hold: Interval
    /// The alert ends when the value is on the good side of this level. Apart from the threshold it keeps a value that
    /// goes up and down from telling of itself each time.
    let endLevel: Double
    let missing: Missing
    let isEnabled: Bool

    enum Severity: String, CaseIterable, Sendable {
        case warning, critical
    }

    enum Comparison: String, CaseIterable, Sendable {
        case above, below
    }

    /// How to interpret a missing value.
    enum Missing: String, CaseIterable, Sendable {
        /// That nothing is wrong any more: the queue or breaker is gone.
        case ends
        /// Nothing: alerts stay as they are.
        case keeps
        /// That something is wrong.
        case fires
    }

    init(
        _ id: String, _ summary: String, severity: Severity = .warning, series: String, labels: [AlertLabel] = [],
        over: Interval? = nil, comparison: Comparison = .above, threshold: Double, for hold: Interval = .zero,
        endLevel: Double? = nil, missing: Missing = .ends, isEnabled: Bool = true
    ) {
        self.id = id
        self.summary = summary
        self.severity = severity
        self.series = series
        self.labels = labels.sorted()
        self.over = over
        self.comparison = comparison
        self.threshold = threshold
        self.hold = hold
        self.endLevel = endLevel ?? threshold
        self.missing = missing
        self.isEnabled = isEnabled
    }

    func watches(_ figure: AlertFigure) -> Bool { figure.series == series && labels.allSatisfy(figure.labels.contains) }

    /// Most counters appear with their first event. A queue's can appear with its whole past, when it gets a leader.
    var takesAbsenceAsZero: Bool { over != nil && !series.hasPrefix("tribe_jobs_") }

    /// The rule fires if a counter stands still, which includes one that does not exist.
    var watchesStandstill: Bool { takesAbsenceAsZero && comparison == .below }

    /// Its metric is the worst value of any node, without a label for the node, and so falls when that node is silent.
    var watchesWorstNode: Bool {
        [MetricName.memoryUsageRatio, MetricName.condition, MetricName.jobsAutomationStalled].contains(series)
    }

    func begins(at value: Double) -> Bool {
        switch comparison {
        case .above: value > threshold
        case .below: value < threshold
        }
    }

    func ends(at value: Double) -> Bool {
        switch comparison {
        case .above: value <= endLevel
        case .below: value >= endLevel
        }
    }
}

/// A name and value that tell one series of a metric from the others, as `queue="mail"`.
struct AlertLabel: Hashable, Comparable, Sendable {
    let name: String
    let value: String

    static func < (left: AlertLabel, right: AlertLabel) -> Bool { (left.name, left.value) < (right.name, right.value) }
}

extension AlertRule {
    /// A cron route that runs every five minutes may miss one run.
    private static let cronPatience = Interval.minutes(11)

    /// The rules that every cluster has until an operator changes them.
    static let defaults = [
        AlertRule("backup-overdue", "No backup has finished in time", series: MetricName.backupOverdue, threshold: 0),
        AlertRule(
            "breaker-open", "A circuit breaker is open", series: MetricName.breakerOpen, threshold: 0),
        AlertRule(
            "dead-jobs", "There are new dead jobs", series: MetricName.jobsDeadRecently, threshold: 0),
        AlertRule(
            "disk", "The disk of a node is filling up", series: MetricName.diskUsageRatio, threshold: 0.85,
            for: .minutes(5), endLevel: 0.8),
        AlertRule(
            "disk-full", "A node has no disk space for new jobs or durable writes", severity: .critical,
            series: MetricName.diskFull, threshold: 0),
        AlertRule(
            "errors", "Applications report many errors", severity: .critical,
            series: MetricName.appErrorsPerMinute, threshold: 10, for: .seconds(30), endLevel: 5),
        AlertRule(
            "jobs-expired", "Jobs have expired before they could run", series: MetricName.jobsExpiring, threshold: 0),
        AlertRule(
            "jobs-failing", "The jobs of a queue keep failing", severity: .critical,
            series: MetricName.jobsFailing, threshold: 0, for: .seconds(30)),
        AlertRule(
            "jobs-late", "Jobs are waiting too long", series: MetricName.jobsOldestReadySeconds,
            threshold: Health.lateSeconds, endLevel: 60),
        AlertRule(
            "jobs-no-quorum", "Queues have stopped: most of their replicas are unavailable", severity: .critical,
            series: MetricName.jobsPartitionsWithoutQuorum, threshold: 0, for: .seconds(10)),
        AlertRule(
            "jobs-quorum-at-risk", "Jobs have too few replicas: another failure may stop their queues",
            series: MetricName.jobsPartitionsAtRisk, threshold: 0, for: .minutes(1)),
        AlertRule(
            "jobs-stalled", "Pushes or schedules stand still: tribe status says why", severity: .critical,
            series: MetricName.jobsAutomationStalled, threshold: 0, for: .minutes(1)),
        AlertRule(
            "jobs-without-workers", "Jobs are waiting and no worker takes them", severity: .critical,
            series: AlertFigures.jobsWithoutWorkers, threshold: 0, for: cronPatience),
        AlertRule(
            "member-restarting", "A node of the cluster keeps restarting", severity: .critical,
            series: MetricName.memberRecentRestarts, threshold: 3, endLevel: 1),
        AlertRule(
            "member-unreachable", "A node of the cluster is unreachable", severity: .critical,
            series: AlertFigures.memberUnreachable, threshold: 0, for: .seconds(10)),
        AlertRule(
            "memory", "A node is running out of memory", severity: .critical, series: MetricName.memoryUsageRatio,
            threshold: 0.9, for: .minutes(1), endLevel: 0.85),
        AlertRule(
            "needs-attention", "Data, settings or a certificate need attention: tribe status says why",
            severity: .critical,
            series: MetricName.condition, threshold: 0, for: .minutes(1)),
        AlertRule(
            ApplicationFailures.ruleName, "A route or an operation fails every time", severity: .critical,
            series: ApplicationFailures.flagName, threshold: 0),
        AlertRule(
            "outbox-late", "Jobs are stuck in an application's outbox: the worker's log says why", severity: .critical,
            series: MetricName.appOutboxLate, threshold: 0),
        AlertRule(
            "push-failing", "The pushes of a queue keep failing", severity: .critical,
            series: MetricName.pushFailing, threshold: 0, for: .seconds(30)),
        AlertRule(
            "sequence-stuck", "Jobs wait behind an earlier one of their sequence", severity: .critical,
            series: MetricName.jobsSequenceStuck, threshold: 0),
        AlertRule(
            "slow-responses", "Applications respond slowly",
            series: MetricName.appResponseAverageSeconds, threshold: 1, for: .minutes(1), endLevel: 0.8),
    ]
}
