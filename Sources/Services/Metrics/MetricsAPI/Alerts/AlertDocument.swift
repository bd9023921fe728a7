import Cluster
import Reactor
import Web

/// The format of alert data in the registry and in responses to clients.
enum AlertDocument {
    static let rulePrefix = "alerts/rules/"

    /// A rule with who changed it; nil: it is as every cluster has it.
    typealias KeptRule = (rule: AlertRule, record: RegistryRecord?)

    /// The default rules and those of operators, sorted by id.
    static func rules(in view: RegistryView) -> [KeptRule] {
        var rules: [String: KeptRule] = [:]
        for rule in AlertRule.defaults { rules[rule.id] = (rule, nil) }
        for record in view.entries(prefix: rulePrefix) {
            let id = String(record.key.dropFirst(rulePrefix.count))
            if let rule = read(record, id: id) { rules[id] = (rule, record) }
        }
        return rules.sorted { $0.key < $1.key }.map(\.value)
    }

    /// Nil: a later version wrote it in another way.
    private static func read(_ record: RegistryRecord, id: String) -> AlertRule? {
        guard let value = record.value, let document = try? JSONDocument(value) else { return nil }
        let errors = JSONErrors()
        var fields = JSONFields(of: document.root, errors)
        let rule = AlertRule.read(&fields, id: id, changing: nil)
        return errors.isEmpty ? rule : nil
    }

    static func silences(in view: RegistryView) -> [AlertSilence] {
        view.entries(prefix: AlertSilence.prefix).compactMap { AlertSilence($0) }
    }

    static func alerts(in view: RegistryView?) -> [Alert] {
        view?.entries(prefix: Alert.prefix).compactMap { $0.value.flatMap { Alert(json: $0) } } ?? []
    }

    /// Those that fire and are not silenced, in the order of their keys.
    static func unsilenced(in view: RegistryView) -> [Alert] {
        let silences = silences(in: view)
        let firing = alerts(in: view).filter { $0.endedAt == nil }
        return firing.filter { alert in !silences.contains { $0.covers(alert.key) } }.sorted { $0.key < $1.key }
    }

    // MARK: For clients

    static func write(_ view: RegistryView, evaluator: String?, to json: inout JSONWriter) {
        json.object { json in
            json.array("alerts") { writeAlerts(view, forAdmin: true, to: &$0) }
            json.array("rules") { json in for kept in rules(in: view) { write(kept, to: &json) } }
            json.array("silences") { json in writeSilences(view, to: &json) }
            json.key("evaluator")
            if let evaluator { json.string(evaluator) } else { json.null() }
        }
    }

    /// Those that fire, and those whose end is not told yet.
    static func writeAlerts(_ view: RegistryView, forAdmin: Bool, to json: inout JSONWriter) {
        let silences = silences(in: view)
        for var alert in alerts(in: view).sorted(by: { ($0.since, $0.key) < ($1.since, $1.key) }) {
            if !forAdmin { alert.detail = nil }
            write(alert, isSilenced: silences.contains { $0.covers(alert.key) }, to: &json)
        }
    }

    /// The members that the history has too.
    static func writeEpisode(_ alert: Alert, to json: inout JSONWriter) {
        json.member("rule", alert.key.rule)
        json.object("labels") { AlertLabel.write(alert.key.labels, to: &$0) }
        json.member("summary", alert.detailedSummary)
        json.member("severity", alert.severity.rawValue)
        json.member("since", time: alert.since)
        if let endedAt = alert.endedAt { json.member("endedAt", time: endedAt) }
    }

    private static func write(_ alert: Alert, isSilenced: Bool, to json: inout JSONWriter) {
        json.object { json in
            writeEpisode(alert, to: &json)
            json.member("state", alert.endedAt == nil ? "firing" : "over")
            json.member("value", alert.value)
            json.member("silenced", isSilenced)
            // Not told yet, because a target does not answer.
            json.array("waitingFor") { json in
                for target in Set(alert.notices.flatMap(\.owed)).sorted() { json.string(target) }
            }
        }
    }

    static func write(_ kept: KeptRule, to json: inout JSONWriter) {
        json.object { json in
            json.member("id", kept.rule.id)
            kept.rule.writeMembers(to: &json)
            json.member("default", kept.record == nil)
            if let record = kept.record { write(change: record, to: &json) }
        }
    }

    static func writeSilences(_ view: RegistryView, to json: inout JSONWriter) {
        for record in view.entries(prefix: AlertSilence.prefix) {
            guard let silence = AlertSilence(record) else { continue }
            json.object { json in
                json.member("id", silence.id)
                if let rule = silence.rule { json.member("rule", rule) }
                json.object("labels") { AlertLabel.write(silence.labels, to: &$0) }
                write(change: record, to: &json)
                if let until = record.until { json.member("until", time: until) }
            }
        }
    }

    private static func write(change record: RegistryRecord, to json: inout JSONWriter) {
        json.member("by", record.author)
        json.member("at", time: record.version.wall)
        if !record.reason.isEmpty { json.member("reason", record.reason) }
    }
}

extension AlertMessage {
    /// To try the targets.
    init(test id: String, _ kind: Alert.Notice.Kind = .firing, by author: String, _ node: NodeID, _ now: WallTime) {
        self.init(id: id, at: now)
        let rule = AlertRule(
            "test", "Test message from \(author): alerts will arrive here", series: "test", threshold: 0)
        let notice = Alert.Notice(message: id, kind: kind, at: now, since: now, value: 1, owed: [])
        items = [Item(Alert.Key(rule: rule.id, labels: [], node: node), rule, notice)]
    }
}
