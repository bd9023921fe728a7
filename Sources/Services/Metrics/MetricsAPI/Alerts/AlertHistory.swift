import MetricsEngine
import Reactor

/// The alerts that this node has seen end. A pure core.
///
/// Every node watches the registry for itself, so the history survives the loss of any. A node that was away has
/// missed some alerts and sees others end late, which `merged` mends.
struct AlertHistory {
    /// One time for which an alert fired.
    private struct Episode: Hashable {
        let rule: String
        let labels: [AlertLabel]
        let since: WallTime

        init(_ alert: Alert) {
            rule = alert.key.rule
            labels = alert.key.labels
            since = alert.since
        }
    }

    /// As of the last look at the registry.
    private var firing: [Alert] = []
    /// The latest end first.
    private(set) var ended: [Alert] = []

    static let age = Interval.minutes(TimelineFile.minutesMax)

    /// Takes the alerts that are in the registry now, and returns those that have ended since the last call.
    mutating func update(_ alerts: [Alert], now: WallTime) -> [Alert] {
        let before = firing
        let known = Dictionary(alerts.map { (Episode($0), $0) }) { first, _ in first }
        firing = alerts.filter { $0.endedAt == nil }
        let over = before.compactMap { alert -> Alert? in
            let present = known[Episode(alert)]
            guard present == nil || present?.endedAt != nil, !isStillFiring(alert) else { return nil }
            var over = present ?? alert
            over.endedAt = over.endedAt ?? max(now, over.since)
            over.notices = []
            return over
        }
        if !over.isEmpty { add(over, now: now) }
        return over
    }

    /// After a split, the alert that began first goes on for both sides.
    private func isStillFiring(_ alert: Alert) -> Bool {
        firing.contains {
            $0.key.rule == alert.key.rule && $0.key.labels == alert.key.labels && $0.since <= alert.since
        }
    }

    mutating func add(_ alerts: [Alert], now: WallTime) {
        ended = Self.merged(ended + alerts, from: now - Self.age)
    }

    /// Each alert once, with the earliest end that any node saw. The latest end comes first.
    static func merged(_ alerts: [Alert], from time: WallTime) -> [Alert] {
        let episodes = Dictionary(alerts.map { (Episode($0), $0) }) {
            ($1.endedAt ?? .zero) < ($0.endedAt ?? .zero) ? $1 : $0
        }
        let recent = episodes.values.filter { ($0.endedAt ?? .zero) >= time }
        let ordered = recent.sorted {
            ($1.endedAt ?? .zero, $1.since, $0.key) < ($0.endedAt ?? .zero, $0.since, $1.key)
        }
        return Array(ordered.prefix(TimelineFile.alertsMax))
    }
}
