import Cluster
import Reactor

/// Keeps alerts from being told for a while. They are still listed. It ends by itself: the registry drops it.
struct AlertSilence: Equatable, Sendable {
    let id: String
    /// Nil: all rules.
    let rule: String?
    /// Only alerts that have all of them.
    let labels: [AlertLabel]

    static let prefix = "alerts/silences/"

    func covers(_ alert: Alert.Key) -> Bool {
        (rule == nil || rule == alert.rule) && labels.allSatisfy(alert.labels.contains)
    }

    var json: [UInt8] {
        var json = JSONWriter()
        json.object { json in
            if let rule { json.member("rule", rule) }
            json.object("labels") { AlertLabel.write(labels, to: &$0) }
        }
        return json.bytes
    }

    init(id: String, rule: String?, labels: [AlertLabel]) {
        self.id = id
        self.rule = rule
        self.labels = labels
    }

    /// Nil: a later version wrote it in another way.
    init?(_ record: RegistryRecord) {
        guard let value = record.value, let document = try? JSONDocument(value) else { return nil }
        let errors = JSONErrors()
        var fields = JSONFields(of: document.root, errors)
        rule = fields.optional("rule", .string)
        labels = fields.optional("labels", .alertLabels) ?? []
        guard errors.isEmpty else { return nil }
        id = String(record.key.dropFirst(Self.prefix.count))
    }
}
