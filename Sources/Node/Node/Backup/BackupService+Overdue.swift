import Cluster
import Host
import Reactor
import Settings
import Web

// When the last backup finished, for the alert `backup-overdue`. The time is that of the key's version.
extension BackupService {
    static let settings: [Setting] = [
        Setting(
            "alerts.backupEvery", \.alerts.backupInterval, .optionalTime(.seconds(1) ... .days(366)), .live,
            "How often you make backups. The alert `backup-overdue` fires after one and a half times this without one.")
    ]

    static let noteFinish: APIRoute.Handler = { service, exchange, _ in
        guard exchange.admitsToWholeCluster() else { return }
        service.changeRegistry(RegistryView.backupKey, to: mark, for: exchange) { _ in
            exchange.respond(.noContent).finish()
        }
    }

    private static let mark = Array("true".utf8)

    private var registry: NodeRegistry { LoopParts.of(loop).nodeCluster.registry }

    func adopt(_ settings: NodeSettings) {
        if interval != nil, settings.alerts.backupInterval == nil {
            setRegistryValue(RegistryView.backupsExpectedKey, nil)
        }
        interval = settings.alerts.backupInterval
    }

    func noteBackup() { setRegistryValue(RegistryView.backupKey, Self.mark) }

    private func setRegistryValue(_ key: String, _ value: [UInt8]?) {
        registry.change(key, to: value, by: "backup") { _ in }
    }

    func gatherMetrics() -> [MetricFamily] {
        var time = MetricFamily(
            "tribe_backup_time_seconds", .gauge, "When the last backup finished, since 1970.", merging: .highest)
        var overdue = MetricFamily(
            MetricName.backupOverdue, .gauge, "1 while the last backup is older than 1.5 times alerts.backupEvery.",
            merging: .highest)
        if let last = registry.view.lastBackup { time.add(last.wholeSeconds) }
        // A node that was away would miss the latest backup, or restart the count.
        if let interval, registry.peers?.isCaughtUp == true {
            let expected = registry.view[RegistryView.backupsExpectedKey]?.version.wall
            if expected == nil { setRegistryValue(RegistryView.backupsExpectedKey, Self.mark) }
            let since = max(expected ?? loop.now, registry.view.lastBackup ?? .zero)
            overdue.add(loop.now > since + interval * 3 / 2 ? 1 : 0)
        }
        return [time, overdue]
    }
}
