import Cluster
import Reactor
import Web

/// Decides which alerts begin and end, and what has to be told of them. A core: its shell gathers the figures, writes
/// what comes out to the registry, and only then sends it.
///
/// A message is owed from the moment it is in the registry until its target has taken it. Whichever node evaluates next
/// finds there what is owed: a message may go out twice under one id, but none is forgotten. The shell waits
/// only briefly for its disk, so after a crash an alert may also be announced again under a new id.
struct AlertBook {
    /// The inputs of an evaluation.
    struct Input {
        var rules: [AlertRule]
        var figures: [AlertFigure]
        /// The members that have answered.
        var sources: Set<NodeID> = []
        var details: [AlertDetail] = []
        /// Every member has answered: what the figures lack does not exist.
        var isComplete = true
        /// A member that has not left has not answered.
        var lacksMember = false
        /// How long the same members have been running and answering.
        var steadyTime = Interval.max
        var silences: [AlertSilence] = []
        /// The names of those that are told.
        var targets: [String] = []
        /// Their `AlertTarget.urlHash`, by name.
        var urlHashes: [String: String] = [:]
        /// The time until an alert that still fires is told again.
        var repeatInterval: Interval
        /// The id of the message that this evaluation makes.
        var message: String
        var own: NodeID
        var now: Moment
    }

    enum Directive: Equatable {
        case store(Alert)
        /// It has ended and nobody is to be told any more.
        case remove(Alert)
    }

    private struct Instance: Hashable, Comparable {
        let rule: String
        let labels: [AlertLabel]

        static func < (left: Instance, right: Instance) -> Bool {
            guard left.rule == right.rule else { return left.rule < right.rule }
            return left.labels.lexicographicallyPrecedes(right.labels)
        }
    }

    private enum Reading {
        case value(Double)
        /// An increase, of which only the latest part was seen.
        case atLeast(Double)
        /// There is no value at all, which is what the rule is about.
        case absent
        /// The rule is about an absence, and has values again. They have more labels than the rule names.
        case present
    }

    private enum Verdict {
        case wrong(AlertRule, Double)
        case fine
        /// Nothing changes.
        case unknown
    }

    /// Since when (monotonic) values have been beyond their thresholds.
    private var held: [Instance: MonotonicTime] = [:]
    /// By rule, for those with `over`.
    private var increases: [String: CounterIncreases] = [:]
    private var hasEvaluated = false

    /// While so many alerts fire, a rule begins only its first `alertsPerRuleMin`.
    static let alertsMax = 500
    private static let alertsPerRuleMin = 5
    private static let alertsPerRuleMax = 100

    /// The time until applications' figures of the last minute are whole again, after a member has lost its part.
    private static let refillTime = Interval.seconds(70)

    /// `alerts`: those in the registry.
    mutating func evaluate(_ input: Input, _ alerts: [Alert]) -> [Directive] {
        if !hasEvaluated { adoptExistingAlerts(alerts, input) }
        var directives: [Directive] = []
        var known: [Instance: Alert] = [:]
        // The oldest first: after a split, the one that began first speaks for both sides.
        for alert in alerts.sorted(by: { ($0.since, $0.key) < ($1.since, $1.key) }) {
            let instance = Instance(rule: alert.key.rule, labels: alert.key.labels)
            if known[instance] == nil { known[instance] = alert } else { directives.append(.remove(alert)) }
        }
        let rules = Dictionary(uniqueKeysWithValues: input.rules.filter(\.isEnabled).map { ($0.id, $0) })
        increases = increases.filter { id, seen in
            rules[id].map { $0.over != nil && $0.series == seen.series && $0.labels == seen.labels } ?? false
        }
        let values = values(of: rules.values.sorted { $0.id < $1.id }, input)
        held = held.filter { values[$0.key] != nil }

        var counts = Dictionary(known.keys.map { ($0.rule, 1) }, uniquingKeysWith: +)
        for instance in Set(known.keys).union(values.keys).sorted() {
            let alert = known[instance]
            let verdict = decideVerdict(instance, rules[instance.rule], values[instance], alert, input)
            let next = Self.successor(of: alert, instance, verdict, input)
            guard next != alert else { continue }
            if alert == nil {
                let countMax = known.count < Self.alertsMax ? Self.alertsPerRuleMax : Self.alertsPerRuleMin
                guard counts[instance.rule, default: 0] < countMax else { continue }
                counts[instance.rule, default: 0] += 1
            }
            if let next {
                directives.append(.store(next))
                known[instance] = next
            } else if let alert {
                directives.append(.remove(alert))
            }
        }
        return directives
    }

    private mutating func values(of rules: [AlertRule], _ input: Input) -> [Instance: Reading] {
        var values: [Instance: Reading] = [:]
        for rule in rules {
            let matching = input.figures.filter(rule.watches)
            let whole = Instance(rule: rule.id, labels: rule.labels)
            if !matching.isEmpty, rule.missing == .fires || rule.watchesStandstill { values[whole] = .present }
            for (labels, reading) in readings(of: matching, for: rule, input) {
                values[Instance(rule: rule.id, labels: labels)] = reading
            }
            if matching.isEmpty, rule.missing == .fires, input.isComplete { values[whole] = .absent }
        }
        return values
    }

    private mutating func readings(
        of figures: [AlertFigure], for rule: AlertRule, _ input: Input
    ) -> [([AlertLabel], Reading)] {
        guard let over = rule.over else { return figures.map { ($0.labels, .value($0.value)) } }
        let now = input.now.monotonic
        var seen = increases.removeValue(forKey: rule.id) ?? CounterIncreases(for: rule, now: now)
        let judged = seen.recordFigures(figures, for: rule, input)
        increases[rule.id] = seen
        return judged.map { labels in
            let increase = seen.increase(of: labels, over: over, now: now)
            return (labels, seen.covers(over, now: now) ? .value(increase) : .atLeast(increase))
        }
    }

    /// A counter may have vanished with the node that evaluated before. Its alert must not end for that.
    private mutating func adoptExistingAlerts(_ alerts: [Alert], _ input: Input) {
        hasEvaluated = true
        for rule in input.rules where rule.takesAbsenceAsZero {
            var known = alerts.filter { $0.key.rule == rule.id && $0.endedAt == nil }.map(\.key.labels)
            if rule.watchesStandstill { known.removeAll { $0 == rule.labels } }
            increases[rule.id] = CounterIncreases(for: rule, known: known, now: input.now.monotonic)
        }
    }

    private mutating func decideVerdict(
        _ instance: Instance, _ rule: AlertRule?, _ reading: Reading?, _ alert: Alert?, _ input: Input
    ) -> Verdict {
        guard let rule else { return .fine }
        let isFiring = alert.map { $0.endedAt == nil } ?? false
        let isRefilling =
            rule.series.hasPrefix("tribe_app_") && input.steadyTime < Self.refillTime
            && (alert?.since ?? .zero) + input.steadyTime <= input.now.wall
        let mayLackFigures = isFiring && (isRefilling || (rule.watchesWorstNode && input.lacksMember))
        let (isWrong, value): (Bool, Double)
        switch reading {
        case .value(let number):
            isWrong = isFiring ? !rule.ends(at: number) : rule.begins(at: number)
            value = number
        case .atLeast(let number):
            isWrong = isFiring ? !rule.ends(at: number) : rule.begins(at: number)
            value = number
            // The true increase may be higher.
            guard isWrong == (rule.comparison == .above) else { return .unknown }
        case .absent:
            isWrong = true
            value = 0
        case .present:
            held[instance] = nil
            return .fine
        case nil: return input.isComplete && rule.missing == .ends && !mayLackFigures ? .fine : .unknown
        }
        guard isWrong else {
            held[instance] = nil
            return mayLackFigures ? .unknown : .fine
        }
        let since = held[instance] ?? input.now.monotonic
        held[instance] = since
        return isFiring || input.now.monotonic.since(since) >= rule.hold ? .wrong(rule, value) : .unknown
    }

    /// Computes an alert's next state. For both `former` and the result, nil means that there is no alert.
    private static func successor(
        of former: Alert?, _ instance: Instance, _ verdict: Verdict, _ input: Input
    ) -> Alert? {
        let now = input.now.wall
        var alert = former
        alert?.clearOwedNotices { !input.targets.contains($0) }
        switch verdict {
        case .wrong(let rule, let value):
            var firing = alert ?? Alert(instance.labels, rule, input)
            if alert == nil || firing.endedAt != nil { firing.begin(rule, value, at: now) }
            firing.value = value
            let details = input.details.filter { $0.labels == instance.labels }
            firing.detail = details.first { $0.series == rule.series }?.text
            firing.brief = details.first { $0.series == MetricFamily.briefSeries(of: rule.series) }?.text
            firing.announceIfDue(input)
            alert = firing
        case .fine:
            guard alert?.endedAt == nil else { break }
            alert?.endedAt = now
            if alert?.announcedAt != nil { alert?.announce(.resolved, input.message, at: now, to: input.targets) }
        case .unknown: break
        }
        guard let alert, alert.endedAt == nil || !alert.notices.isEmpty else { return nil }
        return alert
    }

    // MARK: Messages

    /// The messages still owed to this target, oldest first.
    static func messages(for target: String, in alerts: [Alert], quotesErrors: Bool = false) -> [AlertMessage] {
        var messages: [String: AlertMessage] = [:]
        for alert in alerts.sorted(by: { $0.key < $1.key }) {
            for notice in alert.notices where notice.owed.contains(target) {
                messages[notice.message, default: AlertMessage(id: notice.message, at: notice.at)].items.append(
                    AlertMessage.Item(alert, notice, quotesErrors: quotesErrors))
            }
        }
        return messages.values.sorted { ($0.at, $0.id) < ($1.at, $1.id) }
    }

    /// `target` has taken the message, or never will.
    static func markDelivered(_ message: AlertMessage, to target: String, _ alerts: [Alert]) -> [Directive] {
        alerts.sorted { $0.key < $1.key }.compactMap { alert in
            guard let item = message.items.first(where: { $0.key == alert.key }) else { return nil }
            var next = alert
            next.clearOwedNotices(item.notice.message) { $0 == target }
            guard next != alert else { return nil }
            return next.endedAt != nil && next.notices.isEmpty ? .remove(alert) : .store(next)
        }
    }
}

extension Alert {
    fileprivate init(_ labels: [AlertLabel], _ rule: AlertRule, _ input: AlertBook.Input) {
        key = Key(rule: rule.id, labels: labels, node: input.own)
        summary = rule.summary
        severity = rule.severity
        since = input.now.wall
        value = 0
    }

    /// It may have ended before, and that may still be owed.
    fileprivate mutating func begin(_ rule: AlertRule, _ value: Double, at now: WallTime) {
        summary = rule.summary
        severity = rule.severity
        since = now
        endedAt = nil
        announcedAt = nil
        self.value = value
    }

    /// Tells of an alert that fires, if that is due.
    fileprivate mutating func announceIfDue(_ input: AlertBook.Input) {
        guard !input.silences.contains(where: { $0.covers(key) }) else { return }
        let now = input.now.wall
        defer { told = input.urlHashes.values.sorted() }
        guard let last = announcedAt else { return announce(.firing, input.message, at: now, to: input.targets) }
        if last <= now, now.since(last) >= input.repeatInterval, notices.isEmpty {
            return announce(.reminder, input.message, at: now, to: input.targets)
        }

        // A notice that is still owed goes to its target's new URL anyway.
        let untold = input.targets.filter { name in
            guard let told, let hash = input.urlHashes[name] else { return false }
            return !told.contains(hash) && !notices.contains { $0.owed.contains(name) }
        }
        announce(.firing, input.message, at: now, to: untold)
        // The other targets keep their interval. It begins anew if the clock has gone back.
        announcedAt = min(last, now)
    }

    /// Owes nothing more to the targets that `isDone` names, of one message or of all.
    fileprivate mutating func clearOwedNotices(_ message: String? = nil, _ isDone: (String) -> Bool) {
        for index in notices.indices where message == nil || notices[index].message == message {
            notices[index].owed.removeAll(where: isDone)
        }
        notices.removeAll { $0.owed.isEmpty }
    }
}
