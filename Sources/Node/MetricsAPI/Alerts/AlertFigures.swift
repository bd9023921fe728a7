import Cluster
import Web

/// A value that a rule can be about.
struct AlertFigure: Equatable, Sendable {
    let series: String
    let labels: [AlertLabel]
    let value: Double

    init(_ series: String, _ labels: [AlertLabel] = [], _ value: Double) {
        (self.series, self.labels, self.value) = (series, labels.sorted(), value)
    }
}

/// Makes figures for alerts of the cluster's metrics: each metric under its name, and some that combine several.
enum AlertFigures {
    /// By queue: ready jobs while nobody works on any or waits for some, else 0.
    static let jobsWithoutWorkers = "tribe_alerts_jobs_without_workers"
    /// By member: 1 if it is unreachable, else 0.
    static let memberUnreachable = "tribe_alerts_member_unreachable"

    static func read(_ families: [MetricFamily], _ members: [Member]) -> [AlertFigure] {
        let metrics = families.flatMap { family in
            family.samples.map { sample in
                let labels = sample.labels.map { AlertLabel(name: $0.0, value: $0.1) }
                return AlertFigure(family.name, labels, sample.value.number)
            }
        }
        let unreachable = members.map { member in
            AlertFigure(
                memberUnreachable, [AlertLabel(name: "member", value: member.id.text)],
                member.state == .unreachable ? 1 : 0)
        }
        return metrics + jobs(metrics) + unreachable
    }

    private static func jobs(_ metrics: [AlertFigure]) -> [AlertFigure] {
        var queues: [String: [String: Double]] = [:]
        for figure in metrics where figure.series == "tribe_jobs" || figure.series == "tribe_jobs_waiting_workers" {
            guard let queue = figure["queue"] else { continue }
            queues[queue, default: [:]][figure["state"] ?? "workers"] = figure.value
        }
        return queues.sorted { $0.key < $1.key }.map { queue, counts in
            let isAttended = counts["leased"] ?? 0 > 0 || counts["workers"] ?? 0 > 0
            let label = [AlertLabel(name: "queue", value: queue)]
            return AlertFigure(jobsWithoutWorkers, label, isAttended ? 0 : counts["ready"] ?? 0)
        }
    }
}

extension AlertFigure {
    fileprivate subscript(label: String) -> String? { labels.first { $0.name == label }?.value }
}
