import Reactor
import Web

/// News of one or more alerts that go out together.
struct AlertMessage: Equatable, Sendable {
    /// The same when it has to be sent again.
    let id: String
    /// Milliseconds since 1970.
    let at: UInt64
    var items: [Item] = []

    struct Item: Equatable, Sendable {
        let key: Alert.Key
        let summary: String
        let severity: AlertRule.Severity
        let notice: Alert.Notice

        init(_ alert: Alert, _ notice: Alert.Notice) {
            (key, summary, severity, self.notice) = (alert.key, alert.summary, alert.severity, notice)
        }

        init(_ key: Alert.Key, _ rule: AlertRule, _ notice: Alert.Notice) {
            (self.key, summary, severity, self.notice) = (key, rule.summary, rule.severity, notice)
        }

        /// As a line for people: `Jobs are waiting and no worker takes them (queue: mail), now 12`.
        fileprivate var text: String {
            let labels = key.labels.map { "\($0.name): \($0.value)" }.joined(separator: ", ")
            let subject = labels.isEmpty ? summary : "\(summary) (\(labels))"
            let lasted = DurationText.render(.milliseconds(Int64(clamping: notice.at &- min(notice.since, notice.at))))
            switch notice.kind {
            case .firing:
                return "\(severity == .critical ? "🔴" : "🟠") \(subject), now \(AlertMessage.short(notice.value))"
            case .reminder: return "🔁 Still, after \(lasted): \(subject), now \(AlertMessage.short(notice.value))"
            case .resolved: return "✅ Over, after \(lasted): \(subject)"
            }
        }
    }

    fileprivate static func short(_ value: Double) -> String {
        let rounded = (value * 1_000).rounded() / 1_000
        return rounded == rounded.rounded() && abs(rounded) < 1e15 ? "\(Int(rounded))" : "\(rounded)"
    }
}

// MARK: - Slack

extension AlertMessage {
    /// Longer messages end with how many lines they lack.
    private static let linesMax = 20

    /// For an incoming webhook. What users named stays text: nothing in it becomes a link, a mention or markup.
    func slack(cluster: String) -> [UInt8] {
        var lines = items.prefix(Self.linesMax).map(\.text)
        if items.count > lines.count { lines.append("… and \(items.count - lines.count) more") }
        var json = JSONWriter()
        json.object { json in
            json.member("text", Self.escaped("[\(cluster)] " + lines.joined(separator: "\n")))
            json.member("mrkdwn", false)
            json.member("link_names", false)
            json.member("unfurl_links", false)
        }
        return json.bytes
    }

    /// The three characters that Slack gives a meaning of their own, whatever the message says of markup.
    private static func escaped(_ text: String) -> String {
        text.replacing("&", with: "&amp;").replacing("<", with: "&lt;").replacing(">", with: "&gt;")
    }
}

// MARK: - Alertmanager

extension AlertMessage {
    /// What Prometheus' Alertmanager sends to webhooks, version 4.
    func alertmanager(cluster: String, node url: String) -> [UInt8] {
        var json = JSONWriter()
        json.object { json in
            json.member("version", "4")
            json.member("groupKey", id)
            json.member("truncatedAlerts", 0)
            json.member("status", items.allSatisfy { $0.notice.kind == .resolved } ? "resolved" : "firing")
            json.member("receiver", "tribe")
            json.object("groupLabels") { _ in }
            json.object("commonLabels") { $0.member("cluster", cluster) }
            json.object("commonAnnotations") { _ in }
            json.member("externalURL", url)
            json.array("alerts") { json in for item in items { item.write(to: &json, cluster: cluster, url) } }
        }
        return json.bytes
    }
}

extension AlertMessage.Item {
    fileprivate func write(to json: inout JSONWriter, cluster: String, _ url: String) {
        let isOver = notice.kind == .resolved
        json.object { json in
            json.member("status", isOver ? "resolved" : "firing")
            json.object("labels") { json in
                json.member("alertname", key.rule)
                json.member("cluster", cluster)
                json.member("severity", severity.rawValue)
                let own: Set = ["alertname", "cluster", "severity"]
                AlertLabel.write(key.labels.filter { !own.contains($0.name) }, to: &json)
            }
            json.object("annotations") { json in
                json.member("summary", summary)
                json.member("value", AlertMessage.short(notice.value))
            }
            json.member("startsAt", time: notice.since)
            // An alert that goes on has the zero time of Go.
            if isOver { json.member("endsAt", time: notice.at) } else { json.member("endsAt", "0001-01-01T00:00:00Z") }
            json.member("generatorURL", url)
            let text = key.labels.reduce(key.rule) { "\($0)\n\($1.name)=\($1.value)" }
            json.member("fingerprint", String(XXH3.hash(text.utf8.span, seed: 0), radix: 16))
        }
    }
}
