import Reactor
import Web

/// News of one or more alerts that go out together.
struct AlertMessage: Equatable, Sendable {
    /// The same when it has to be sent again.
    let id: String
    let at: WallTime
    var items: [Item] = []

    struct Item: Equatable, Sendable {
        let key: Alert.Key
        let summary: String
        let severity: AlertRule.Severity
        let notice: Alert.Notice

        init(_ alert: Alert, _ notice: Alert.Notice, quotesErrors: Bool) {
            key = alert.key
            summary = alert.summary(with: quotesErrors ? alert.detail : alert.brief)
            severity = alert.severity
            self.notice = notice
        }

        init(_ key: Alert.Key, _ rule: AlertRule, _ notice: Alert.Notice) {
            self.key = key
            summary = rule.summary
            severity = rule.severity
            self.notice = notice
        }
    }

    /// One message for each alert, for targets that open an incident for each group.
    var singles: [AlertMessage] {
        items.map { AlertMessage(id: "\(id)-\($0.fingerprint)", at: at, items: [$0]) }
    }

    /// The same for all messages of a node.
    struct Sender: Sendable {
        let cluster: String
        /// The URL of the node's dashboard.
        let url: String
        /// The metric of each rule, by its id: the name tells the unit.
        var series: [String: String] = [:]
    }

    fileprivate static func shortText(_ value: Double) -> String {
        let rounded = (value * 1_000).rounded() / 1_000
        return rounded == rounded.rounded() && abs(rounded) < 1e15 ? "\(Int(rounded))" : "\(rounded)"
    }

    /// Metrics that are 0 or 1.
    private static let flags: Set = [
        AlertFigures.memberUnreachable, MetricName.alertTargetFailing, MetricName.backupOverdue, MetricName.breakerOpen,
        MetricName.breakerState, MetricName.clusterMemberState, MetricName.condition, MetricName.diskFull,
        MetricName.durableDown,
        MetricName.jobsAutomationStalled, MetricName.jobsFailing, MetricName.jobsPaused, MetricName.pushFailing,
        MetricName.jobsExpiring, MetricName.jobsSequenceStuck, MetricName.appOutboxLate, ApplicationFailures.flagName,
    ]

    /// With the unit that the name of its metric gives it. Nil: the metric only says yes or no.
    static func textWithUnit(_ value: Double, of series: String) -> String? {
        let number = shortText(value)
        let isOrdinary = (0..<1e12).contains(value)
        func counted(_ noun: String) -> String { "\(number) \(noun)\(value == 1 ? "" : "s")" }
        switch series {
        case _ where series.isEmpty || flags.contains(series): return nil
        case MetricName.jobs, MetricName.jobsDeadRecently, AlertFigures.jobsWithoutWorkers: return counted("job")
        case _ where series.hasPrefix("tribe_jobs_partitions_"): return counted("partition")
        case _ where series.hasSuffix("_seconds") && isOrdinary:
            return value < 60 ? "\(number) s" : DurationText.approximate(milliseconds: UInt64(value * 1_000))
        case _ where series.hasSuffix("_bytes"): return "\(shortText((value / 104_857.6).rounded() / 10)) MiB"
        case _ where series.hasSuffix("_ratio"): return "\(shortText((value * 100).rounded()))%"
        case _ where series.hasSuffix("_per_minute"): return "\(number) a minute"
        default: return number
        }
    }
}

extension AlertMessage.Item {
    /// The same for the start and the end of an alert, whichever node sends them.
    fileprivate var fingerprint: String {
        let text = key.labels.reduce(key.rule) { "\($0)\n\($1.name)=\($1.value)" }
        return String(XXH3.hash(text.utf8.span, seed: 0), radix: 16)
    }

    /// As a line for people: `Jobs are waiting and no worker takes them (queue: mail), now 12 jobs`.
    fileprivate func text(_ sender: AlertMessage.Sender) -> String {
        let labels = key.labels.map { "\($0.name): \($0.value)" }.joined(separator: ", ")
        let subject = ForeignText.line(labels.isEmpty ? summary : "\(summary) (\(labels))")
        let lasted = DurationText.approximate(milliseconds: notice.at.since(notice.since).milliseconds)
        let now = AlertMessage.textWithUnit(notice.value, of: sender.series[key.rule] ?? "").map { ", now \($0)" } ?? ""
        switch notice.kind {
        case .firing: return "\(severity == .critical ? "🔴" : "🟠") \(subject)\(now)"
        case .reminder: return "🔁 Still, after \(lasted): \(subject)\(now)"
        case .resolved: return "✅ Over, after \(lasted): \(subject)"
        }
    }
}

// MARK: - Slack

extension AlertMessage {
    /// Longer messages end with how many lines they lack.
    private static let linesMax = 20

    /// For an incoming webhook. What users named stays text: nothing in it becomes a link, a mention or markup.
    func slackPayload(from sender: Sender) -> [UInt8] {
        var lines = items.prefix(Self.linesMax).map { $0.text(sender) }
        if items.count > lines.count { lines.append("… and \(items.count - lines.count) more") }
        lines.append(sender.url + "#/alerts")
        var json = JSONWriter()
        json.object { json in
            json.member("text", Self.escaped("[\(sender.cluster)] " + lines.joined(separator: "\n")))
            json.member("mrkdwn", false)
            json.member("link_names", false)
            json.member("unfurl_links", false)
        }
        return json.bytes
    }

    /// The three characters that Slack gives a meaning of their own, whatever the message says of markup.
    private static func escaped(_ text: String) -> String {
        // By scalars: a `<` beside a combining mark is part of another `Character`, but still a `<` to Slack.
        let entities: [Unicode.Scalar: String] = ["&": "&amp;", "<": "&lt;", ">": "&gt;"]
        return text.unicodeScalars.map { entities[$0] ?? String($0) }.joined()
    }
}

// MARK: - Alertmanager

extension AlertMessage.Item {
    /// The webhook payload of Prometheus Alertmanager (version 4), as sent when it groups by all labels.
    func alertmanagerPayload(from sender: AlertMessage.Sender) -> [UInt8] {
        let status = notice.kind == .resolved ? "resolved" : "firing"
        let own = [AlertLabel(name: "alertname", value: key.rule), AlertLabel(name: "cluster", value: sender.cluster)]
        let others = key.labels.filter { !["alertname", "cluster", "severity"].contains($0.name) }
            .map { AlertLabel(name: $0.name, value: ForeignText.withoutSecrets($0.value)) }
        let group = (own + others).sorted()
        let labels = group + [AlertLabel(name: "severity", value: severity.rawValue)]
        let pairs = group.map { "\($0.name)=\($0.value.debugDescription)" }
        var json = JSONWriter()
        json.object { json in
            json.member("version", "4")
            json.member("groupKey", "{}:{\(pairs.joined(separator: ", "))}")
            json.member("truncatedAlerts", 0)
            json.member("status", status)
            json.member("receiver", "tribe")
            json.object("groupLabels") { AlertLabel.write(group, to: &$0) }
            json.object("commonLabels") { AlertLabel.write(labels, to: &$0) }
            json.object("commonAnnotations", writeAnnotations)
            json.member("externalURL", sender.url)
            json.array("alerts") { json in
                json.object { json in
                    json.member("status", status)
                    json.object("labels") { AlertLabel.write(labels, to: &$0) }
                    json.object("annotations", writeAnnotations)
                    writeTimes(to: &json)
                    json.member("generatorURL", sender.url + "#/alerts")
                    json.member("fingerprint", fingerprint)
                }
            }
        }
        return json.bytes
    }

    private func writeAnnotations(to json: inout JSONWriter) {
        json.member("summary", ForeignText.withoutSecrets(summary))
        json.member("value", AlertMessage.shortText(notice.value))
    }

    private func writeTimes(to json: inout JSONWriter) {
        json.member("startsAt", time: notice.since)
        // An alert that goes on has the zero time of Go.
        guard notice.kind == .resolved else { return json.member("endsAt", "0001-01-01T00:00:00Z") }
        json.member("endsAt", time: notice.at)
    }
}
