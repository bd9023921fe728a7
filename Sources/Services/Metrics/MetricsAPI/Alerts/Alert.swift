import Cluster
import Reactor
import Web

/// An alert that fires, or whose end somebody has still to be told. It is kept in the registry, so that whichever node
/// evaluates next goes on where the last one was.
struct Alert: Equatable, Sendable {
    /// Which alert it is. `node` began it: two sides of a split have one each.
    struct Key: Hashable, Comparable, Sendable {
        let rule: String
        let labels: [AlertLabel]
        let node: NodeID

        static func < (left: Key, right: Key) -> Bool {
            guard left.rule == right.rule else { return left.rule < right.rule }
            guard left.labels == right.labels else { return left.labels.lexicographicallyPrecedes(right.labels) }
            return left.node < right.node
        }
    }

    let key: Key
    var summary: String
    var severity: AlertRule.Severity
    var since: WallTime
    /// The value with which it began, or that was told last.
    var value: Double
    /// Nil: it fires.
    var endedAt: WallTime?
    /// When a message of it was made last; nil: never, as it is silenced.
    var announcedAt: WallTime?
    /// `AlertTarget.urlHash` of those that it was announced to. Nil, in a record without it, stands for everyone.
    var told: [String]?
    /// The notices to send, in order.
    var notices: [Notice] = []
    /// Such as a job's error. It may hold users' data, so only admins see it, unless `alerts.errorText` is set.
    var detail: String?
    /// The detail without the message of any error. Nil if no node has sent one.
    var brief: String?

    var detailedSummary: String { summary(with: detail) }

    func summary(with words: String?) -> String { words.map { "\(summary) (\($0))" } ?? summary }

    /// A piece of news of an alert, and who has not got it yet.
    struct Notice: Equatable, Sendable {
        enum Kind: String, CaseIterable, Sendable {
            case firing, reminder, resolved
        }

        /// News of one evaluation have the same, and go together. A message that is sent twice has the same too.
        let message: String
        let kind: Kind
        let at: WallTime
        let since: WallTime
        let value: Double
        /// Names of `AlertTarget`s.
        var owed: [String]
    }

    /// Limits the notices of an alert that flaps while its targets are down. The oldest is dropped.
    static let noticesMax = 6
    fileprivate static let targetsMax = 64

    mutating func announce(_ kind: Notice.Kind, _ message: String, at time: WallTime, to targets: [String]) {
        announcedAt = time
        guard !targets.isEmpty else { return }
        notices.append(Notice(message: message, kind: kind, at: time, since: since, value: value, owed: targets))
        if notices.count > Self.noticesMax { notices.removeFirst() }
    }
}

// MARK: - In the registry

extension Alert {
    static let prefix = "state/alerts/"

    /// Labels are as long as users make them, so the key has their hash.
    var registryKey: String {
        let text = key.labels.map { "\($0.name)=\($0.value)" }.joined(separator: "\n")
        return "\(Self.prefix)\(key.rule)/\(String(XXH3.hash(text.utf8.span, seed: 0), radix: 16))@\(key.node)"
    }

    var json: [UInt8] {
        var json = JSONWriter()
        json.object { json in
            json.member("rule", key.rule)
            json.object("labels") { AlertLabel.write(key.labels, to: &$0) }
            json.member("node", key.node.text)
            json.member("summary", summary)
            if let detail { json.member("detail", detail) }
            if let brief { json.member("brief", brief) }
            json.member("severity", severity.rawValue)
            json.member("since", Int(since.milliseconds))
            json.member("value", value)
            if let endedAt { json.member("endedAt", Int(endedAt.milliseconds)) }
            if let announcedAt { json.member("announcedAt", Int(announcedAt.milliseconds)) }
            if let told { json.member("told", texts: told) }
            json.array("notices") { json in
                for notice in notices { notice.write(to: &json) }
            }
        }
        return json.bytes
    }

    /// Nil: a later version wrote it in another way.
    init?(json: [UInt8]) {
        guard let document = try? JSONDocument(json) else { return nil }
        let errors = JSONErrors()
        var fields = JSONFields(of: document.root, errors)
        let rule = fields.required("rule", .string)
        let labels = fields.required("labels", .alertLabels)
        let node = fields.required("node", .string).flatMap(NodeID.init)
        let summary = fields.required("summary", .string)
        let severity = fields.required("severity", JSONShape<AlertRule.Severity>.word)
        let since = fields.required("since", .wallTime).map(WallTime.init(milliseconds:))
        let value = fields.optional("value", .number(in: -.greatestFiniteMagnitude ... .greatestFiniteMagnitude)) ?? 0
        detail = fields.optional("detail", .string)
        brief = fields.optional("brief", .string)
        endedAt = fields.optional("endedAt", .wallTime).map(WallTime.init(milliseconds:))
        announcedAt = fields.optional("announcedAt", .wallTime).map(WallTime.init(milliseconds:))
        told = fields.optional("told", .array(of: .string, countMax: Self.targetsMax))
        let notices = fields.required("notices", .array(of: Notice.shape, countMax: Self.noticesMax))
        guard errors.isEmpty, let rule, let labels, let node, let summary, let severity, let since, let notices else {
            return nil
        }
        key = Key(rule: rule, labels: labels, node: node)
        self.summary = summary
        self.severity = severity
        self.since = since
        self.value = value
        self.notices = notices
    }
}

extension Alert.Notice {
    fileprivate func write(to json: inout JSONWriter) {
        json.object { json in
            json.member("message", message)
            json.member("kind", kind.rawValue)
            json.member("at", Int(at.milliseconds))
            json.member("since", Int(since.milliseconds))
            json.member("value", value)
            json.array("owed") { json in for target in owed { json.string(target) } }
        }
    }

    fileprivate static let shape = JSONShape<Alert.Notice>.object { fields in
        let message = fields.required("message", .string)
        let kind = fields.required("kind", JSONShape<Kind>.word)
        let at = fields.required("at", .wallTime).map(WallTime.init(milliseconds:))
        let since = fields.required("since", .wallTime).map(WallTime.init(milliseconds:))
        let value = fields.optional("value", .number(in: -.greatestFiniteMagnitude ... .greatestFiniteMagnitude)) ?? 0
        let owed = fields.required("owed", .array(of: .string, countMax: Alert.targetsMax))
        guard let message, let kind, let at, let since, let owed else { return nil }
        return Alert.Notice(message: message, kind: kind, at: at, since: since, value: value, owed: owed)
    }
}

extension JSONShape where Output == UInt64 {
    /// Milliseconds since 1970.
    fileprivate static var wallTime: JSONShape { .integer(in: 0...1 << 48) }
}
