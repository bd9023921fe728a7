import Cluster
import Host
import MetricsEngine
import Reactor
import Web

/// How well the cluster and its applications are: 100 less a penalty for each thing that is wrong. All nodes have the
/// same figures, so all come to the same result. docs/metrics.md has the penalties.
struct Health: Equatable, Sendable {
    enum Status: String, CaseIterable, Sendable {
        case healthy, degraded, unhealthy
    }

    /// One thing that is wrong.
    struct Issue: Equatable, Sendable {
        /// In plain words, for people.
        let symptom: String
        /// Whether `tribe status` has the cause, to which `/api/health` then points.
        var pointsToStatus = false
        var remedy: String?
        /// Set if the status may report the same thing.
        var topic: Concern.Topic?
        var severity = AlertRule.Severity.warning
        /// The alert rule that reports the same trouble, so that it is listed once and has one severity.
        var rule: String?
        /// The node, queue or breaker that it is about.
        var subject: String?

        init(
            _ symptom: String, rule: String? = nil, subject: String? = nil, topic: Concern.Topic? = nil,
            pointsToStatus: Bool = false, remedy: String? = nil
        ) {
            self.symptom = symptom
            self.rule = rule
            self.subject = subject
            self.topic = topic
            self.pointsToStatus = pointsToStatus
            self.remedy = remedy
        }

        var text: String { pointsToStatus ? symptom + ": see tribe status" : symptom }

        func isReported(by alert: Alert) -> Bool {
            let labels = alert.key.labels
            return rule == alert.key.rule && (subject == nil || labels.contains { $0.value == subject })
        }
    }

    struct Check: Equatable, Sendable {
        enum State: String, CaseIterable, Sendable {
            case ok, warning, failing
        }

        let name: String
        var state = State.ok
        var penalty = 0
        var issues: [Issue] = []

        /// Something is not as it should be. `max`: of all warnings of this check.
        mutating func warn(_ penalty: Int, max limit: Int = 100, _ issue: Issue) {
            if state == .ok { state = .warning }
            self.penalty = max(self.penalty, min(self.penalty + penalty, limit))
            issues.append(issue)
        }

        mutating func fail(_ penalty: Int, _ issue: Issue) {
            var issue = issue
            issue.severity = .critical
            state = .failing
            self.penalty = max(self.penalty, penalty)
            issues.append(issue)
        }
    }

    private(set) var checks: [Check]

    /// The score while any check fails, at best.
    private static let failingMax = 60

    /// The score while an alert fires, at best. Alerts limit the score rather than deduct from it: most of them report
    /// what a check has counted already, and no rule of an operator should make `/api/health` answer 503.
    private static let warningAlertMax = 95
    private static let criticalAlertMax = 85

    /// A ready job is late after this long: a cron route that runs every five minutes has had three chances.
    static let lateSeconds = 900.0

    init(_ figures: ClusterFigures) {
        checks = [
            Self.nodes(figures), Self.memory(figures), Self.errors(figures), Self.responseTime(figures),
            Self.breakers(figures), Self.jobs(figures), Self.cluster(figures), Self.alerts(figures),
        ]
        var alerts = Check(name: "firing")
        for alert in figures.alerts { add(alert, to: &alerts) }
        checks.append(alerts)
    }

    private mutating func add(_ alert: Alert, to alerts: inout Check) {
        let limit = alert.severity == .critical ? Self.criticalAlertMax : Self.warningAlertMax
        alerts.state = .warning
        alerts.penalty = max(alerts.penalty, score - limit)
        var isListed = false
        for check in checks.indices {
            for index in checks[check].issues.indices where checks[check].issues[index].isReported(by: alert) {
                isListed = true
                if alert.severity == .critical { checks[check].issues[index].severity = .critical }
            }
        }
        let values = alert.key.labels.map(\.value)
        let text = values.isEmpty ? alert.summary : "\(alert.summary): \(values.joined(separator: ", "))"
        var issue = Issue(
            text, rule: alert.key.rule, subject: values.first, topic: Self.topic(of: alert),
            remedy: Self.remedy(for: alert))
        issue.severity = alert.severity
        // After a split, both sides have the same alert for a while.
        if !isListed, !alerts.issues.contains(issue) { alerts.issues.append(issue) }
    }

    /// The command that finds the cause. Of an operator's own rule, only the way to mute it is known.
    private static func remedy(for alert: Alert) -> String {
        let queue = alert.key.labels.first { $0.name == "queue" }.map { " " + shellWord($0.value) } ?? ""
        let list = "tribe jobs list" + (queue.isEmpty ? "" : " --queue" + queue)
        return switch alert.key.rule {
        case "backup-overdue": "on each server, `journalctl -u tribe-offsite -u tribe-backup` shows why backups fail"
        case "dead-jobs": "`\(list) --state dead` shows their errors"
        case "jobs-failing", "push-failing": "`\(list) --state retrying` shows their errors"
        case "jobs-late": "`tribe queues list` and `tribe queues keys\(queue)` say what the jobs wait for"
        case "sequence-stuck": "`tribe queues sequences\(queue)` shows the job that holds each sequence up"
        case "outbox-late":
            "in the application's database, `SELECT seq, created_at, error FROM tribe_outbox` shows the rows"
        default: "the alert ends with its cause. `tribe alerts silence \(alert.key.rule)` mutes it for an hour"
        }
    }

    /// Some of the default rules report what the status says in more detail.
    private static func topic(of alert: Alert) -> Concern.Topic? {
        let labels = alert.key.labels
        return switch alert.key.rule {
        case "member-unreachable": labels.first.map { .absence(node: $0.value) }
        case "needs-attention": labels.first { $0.name == "name" }.map { .condition($0.value) }
        case "jobs-no-quorum": .jobMajority
        case "jobs-quorum-at-risk": .jobCopies
        default: nil
        }
    }

    var score: Int {
        let score = max(0, 100 - checks.reduce(0) { $0 + $1.penalty })
        return checks.contains { $0.state == .failing } ? min(score, Self.failingMax) : score
    }

    var status: Status {
        switch score {
        case 90...: .healthy
        case 50..<90: .degraded
        default: .unhealthy
        }
    }

    var issues: [String] { checks.flatMap(\.issues).map(\.text) }
}

// MARK: - Checks

extension Health {
    private static func nodes(_ figures: ClusterFigures) -> Check {
        var check = Check(name: "nodes")
        for id in figures.missing {
            var issue = Issue(
                "\(id) does not answer", rule: "member-unreachable", subject: id.text, topic: .absence(node: id.text))
            if figures.unreachable.contains(id) { issue.severity = .critical }
            check.warn(15, max: 30, issue)
        }
        if figures.missing.count > figures.nodes.count {
            check.fail(
                60, Issue("more than half of the nodes do not answer", remedy: "start them, or mend the network"))
        }
        return check
    }

    private static func memory(_ figures: ClusterFigures) -> Check {
        var check = Check(name: "memory")
        for (id, vitals) in figures.nodes.sorted(by: { $0.key < $1.key }) where vitals.memoryUsage > 0.9 {
            let issue = Issue(
                "\(id) uses \(percent(vitals.memoryUsage)) of its memory", rule: "memory",
                remedy: "lower `cache.memory`, or give the server more (docs/memory.md#size-a-server)")
            if vitals.memoryUsage > 0.97 { check.fail(40, issue) } else { check.warn(15, max: 15, issue) }
        }
        return check
    }

    private static func errors(_ figures: ClusterFigures) -> Check {
        var check = Check(name: "errors")
        // One failure among a handful of requests means little.
        let requests = figures.application.requests
        let rate = figures.application.errorRate
        guard requests.count >= 20, rate > 0.05 else { return check }
        let issue = Issue(
            "\(percent(rate)) of all requests fail", rule: "errors",
            remedy: "the dashboard's Application view shows the routes and their errors")
        if rate > 0.5 { check.fail(60, issue) } else { check.warn(20, issue) }
        return check
    }

    private static func responseTime(_ figures: ClusterFigures) -> Check {
        var check = Check(name: "responseTime")
        let milliseconds = figures.application.requests.average / 1_000
        // At night a cron route that takes its time may be the only request, or outweigh the few others.
        let count = figures.application.requests.count
        let median = figures.application.durations.percentile(0.5)
        guard milliseconds > 1_000, count >= 100 || (count >= 3 && median > 1e6) else { return check }
        let seconds = (milliseconds / 100).rounded() / 10
        let issue = Issue(
            "requests take \(seconds) s on average", rule: "slow-responses",
            remedy: "the dashboard's Application view shows the slow routes")
        if milliseconds > 5_000 { check.fail(40, issue) } else { check.warn(15, issue) }
        return check
    }

    private static func breakers(_ figures: ClusterFigures) -> Check {
        var check = Check(name: "circuitBreakers")
        for sample in figures.families.samples(of: MetricName.breakerOpen) where sample.value.number > 0 {
            let name = sample.firstLabel
            func isIn(_ state: String) -> Bool {
                MetricFamily.value(MetricName.breakerState, ("name", name), ("state", state), in: figures.families)
                    != nil
            }
            let text = "the circuit breaker \(name) " + (isIn("half_open") ? "awaits a trial call" : "is open")
            let cause = isIn("forced_open") ? "an operator has forced it open" : "it closes when calls succeed again"
            let remedy = "\(cause). If you know that the service is back, run `tribe breakers reset \(shellWord(name))`"
            check.warn(10, max: 30, Issue(text, rule: "breaker-open", subject: name, remedy: remedy))
        }
        return check
    }

    private static func jobs(_ figures: ClusterFigures) -> Check {
        var check = Check(name: "jobs")
        for sample in figures.families.samples(of: MetricName.jobsPartitionsFailed) where sample.value.number > 0 {
            let issue = Issue(
                "a node has trouble with its job files or its disk", topic: .jobStore, pointsToStatus: true,
                remedy: "see docs/job-store.md#when-a-disk-is-in-trouble")
            check.warn(15, max: 15, issue)
        }
        let paused = MetricFamily.pausedQueues(in: figures.families)
        for sample in figures.families.samples(of: MetricName.jobsOldestReadySeconds)
        where sample.value.number > lateSeconds {
            guard !paused.contains(sample.firstLabel) else { continue }
            let minutes = Int(sample.value.number / 60)
            let text = "a job of the queue \(sample.firstLabel) has been waiting for \(minutes) minutes"
            let issue = Issue(
                text, rule: "jobs-late", subject: sample.firstLabel,
                remedy: "`tribe queues list` says why the queue stands still")
            if minutes >= 60 { check.fail(40, issue) } else { check.warn(15, max: 15, issue) }
        }
        // Never a failure: an import may well fill its key for an hour.
        for issue in stalledKeys(figures) { check.warn(15, max: 15, issue) }
        for sample in figures.families.samples(of: MetricName.jobsPartitionsWithoutQuorum) where sample.value.number > 0
        {
            let count = Int(sample.value.number)
            let subject = count == 1 ? "1 job partition has" : "\(count) job partitions have"
            let text = "\(subject) stopped: too few replicas are available"
            check.fail(40, Issue(text, rule: "jobs-no-quorum", topic: .jobMajority, remedy: "start the missing nodes"))
        }
        return check
    }

    private static func stalledKeys(_ figures: ClusterFigures) -> [Issue] {
        let stalled = StalledKeys(figures.families, figures.details)
        return stalled.seconds.filter { $0.value > lateSeconds }.sorted { $0.key < $1.key }.map { queue, seconds in
            let name = stalled.name(in: queue)
            let key = name.map { "the key \($0)" } ?? "a key"
            let command = ["tribe queues keys", shellWord(queue), name.map(shellWord)].compactMap(\.self)
            return Issue(
                "\(key) of the queue \(queue) has started no job for \(Int(seconds / 60)) minutes", rule: "jobs-late",
                subject: queue,
                remedy: "running jobs fill its concurrency. `\(command.joined(separator: " "))` shows its numbers")
        }
    }

    private static func cluster(_ figures: ClusterFigures) -> Check {
        var check = Check(name: "cluster")
        for (condition, text) in figures.conditions {
            check.warn(10, max: 20, Issue(text, topic: .condition(condition.rawValue)))
        }
        for sample in figures.families.samples(of: MetricName.durableDown) where sample.value.number > 0 {
            let issue = Issue(
                "database \(sample.firstLabel) is not served", pointsToStatus: true,
                remedy: "see docs/durable-databases.md#watching-it")
            check.fail(60, issue)
        }
        return check
    }

    private static func alerts(_ figures: ClusterFigures) -> Check {
        var check = Check(name: "alerts")
        for sample in figures.families.samples(of: MetricName.alertTargetFailing) where sample.value.number > 0 {
            let text = "alerts do not reach \(sample.firstLabel): `tribe alerts test` shows why"
            check.warn(15, max: 15, Issue(text, remedy: "correct that target in the settings"))
        }
        return check
    }

    /// Quotes a user's name, so that a command with it can be copied into a shell.
    private static func shellWord(_ name: String) -> String {
        let isPlain = name.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "._-:/".contains($0)) }
        return isPlain ? name : "'" + name.replacing("'", with: #"'\''"#) + "'"
    }

    private static func percent(_ rate: Double) -> String { "\(Int((rate * 100).rounded()))%" }
}

extension MetricFamily.Sample {
    var firstLabel: String { labels.first?.1 ?? "" }
}

extension MetricFamily {
    static func pausedQueues(in families: [MetricFamily]) -> Set<String> {
        let samples = families.samples(of: MetricName.jobsPaused)
        return Set(samples.filter { $0.value.number > 0 }.map(\.firstLabel))
    }
}

// MARK: - JSON

extension Health {
    /// Writes the part that any caller may see.
    func writeVerdict(to json: inout JSONWriter) {
        json.member("status", status.rawValue)
        json.member("score", score)
    }

    func writeIssues(to json: inout JSONWriter) {
        json.array("issues") { json in for issue in issues { json.string(issue) } }
    }

    func writeChecks(to json: inout JSONWriter) {
        json.object("checks") { json in
            for check in checks {
                json.object(check.name) { json in
                    json.member("status", check.state.rawValue)
                    json.member("penalty", check.penalty)
                }
            }
        }
    }
}
