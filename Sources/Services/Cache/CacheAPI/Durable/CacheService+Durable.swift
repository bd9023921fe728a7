import CacheEngine
import Cluster
import Host
import Logging
import Settings
import Web

// Reports the durable databases in the node's status and metrics.
extension CacheService {
    var durableFindings: [Finding] {
        var findings = troubleFindings(areDown: true) + troubleFindings(areDown: false)
        let cold = served.filter { durableReports[$0].isCold }.map(\.shown.value)
        if !cold.isEmpty { findings.append(Finding(.standbyLoading, Self.list(cold))) }
        if let large = nearlyFullDatabase {
            findings.append(
                Finding(.databaseFull, "\(MemoryLimits.keptWarningPercent)", "\(large.shown)", large.crowdingAdvice))
        }
        if !filledCaches.isEmpty, keepers.last?.record.stage == .cache {
            findings.append(Finding(.databasesInMemory, Self.list(filledCaches.map(\.oldNumber.value))))
        }
        return findings + keepers.flatMap(\.findings)
    }

    /// Until a new node knows its stage, no log answers it, and `databaseZeroWaits` says why.
    private var served: [DatabaseID] {
        let started = keepers.filter { $0.record.stage != .waiting }.flatMap(\.served)
        return DatabaseID.allDurable.filter { keepers.isEmpty || started.contains($0) }
    }

    private var nearlyFullDatabase: DatabaseID? {
        let account = directory.account
        guard account.kept > account.limits.keptWarningOfLarge else { return nil }
        return account.hasMoved || durableReports[.durableZero].size.keys > 0
            ? account.largeDatabase(for: .durableZero) : nil
    }

    /// The metrics of the durable databases. Only the node that serves a database counts its keys, so that the sum over
    /// the cluster is right.
    var durableFigures: [MetricFamily] {
        guard !served.isEmpty else { return [] }
        var keys = MetricFamily(MetricName.durableKeys, .gauge, "Keys of a durable database that this node serves.")
        var bytes = MetricFamily(MetricName.durableBytes, .gauge, "Memory of a durable database that this node serves.")
        var loads = MetricFamily("tribe_group_loads_total", .counter, "Loads of a durable database from its log.")
        var appends = MetricFamily("tribe_group_appends_total", .counter, "Synced batches of a durable database.")
        var down = MetricFamily(MetricName.durableDown, .gauge, "1 while this node fails to serve a durable database.")
        var standbys = MetricFamily("tribe_group_standbys", .gauge, "Standbys of a durable database that keep up.")
        for database in served {
            let report = durableReports[database]
            let number = "\(database.shown)"
            let size = report.isServedHere ? report.size : DurableSize()
            keys.add(size.keys, ("database", number))
            bytes.add(size.bytes, ("database", number))
            loads.add(report.loads, ("database", number))
            appends.add(report.appends, ("database", number))
            down.add(report.isDown ? 1 : 0, ("database", number))
            standbys.add(report.isStandby ? 1 : 0, ("database", number))
        }
        return [keys, bytes, loads, appends, down, standbys, primaries]
    }

    /// A gauge that says whether this node is the primary of each durable database. Every node reports every database
    /// that it knows to have keys, so the metric exists even while a database has no primary.
    private var primaries: MetricFamily {
        var family = MetricFamily(
            MetricName.durablePrimary, .gauge, "1 if this node serves a durable database that has keys, else 0.",
            merging: .highest)
        for database in served where durableReports[database].size.keys > 0 {
            family.add(
                durableReports[database].isServedHere ? 1 : 0, ("database", "\(database.shown)"),
                ("member", begin.identity.peer.id.text))
        }
        return family
    }

    /// Logs a database's problem only if it won't clear up by itself. Safe to call on any loop.
    nonisolated func log(_ trouble: DurableReport.Trouble, of database: DatabaseID) {
        guard trouble.isUnloadable else { return }
        begin.logger.error("this node \(Self.finding(of: trouble, in: [database.shown.value]).text)")
    }

    private typealias Troubled = [(number: UInt8, report: DurableReport)]

    private var troubled: Troubled {
        // Durable databases keep their logs in the job store, so no database can take over its log while that store
        // waits for a restore. The job store warns about that itself, so only databases that are down are listed then.
        served.map { (number: $0.shown.value, report: durableReports[$0]) }.filter {
            $0.report.trouble != nil && ($0.report.isDown || !awaitsRestore)
        }
    }

    private var awaitsRestore: Bool { settings.jobs.awaitsRestore && lastRestore == nil }

    /// A database that is down makes the cluster degraded, whatever the cause.
    private func troubleFindings(areDown: Bool) -> [Finding] {
        let troubled = troubled.filter { $0.report.isDown == areDown }
        return DurableReport.Trouble.allCases.compactMap { trouble in
            let numbers = troubled.filter { $0.report.trouble == trouble }.map(\.number)
            guard !numbers.isEmpty else { return nil }
            var finding = Self.finding(of: trouble, in: numbers, awaitsRestore: awaitsRestore)
            if areDown { finding.effect = .degradesNode }
            return finding
        }
    }

    private static func finding(of trouble: DurableReport.Trouble, in numbers: [UInt8], awaitsRestore: Bool = false)
        -> Finding
    {
        let databases = list(numbers)
        return switch trouble {
        case .noLog:
            Finding(.databaseLogless, databases, awaitsRestore ? ", or waits for a restore (jobs.awaitRestore)" : "")
        case .loading: Finding(.databaseLoading, databases)
        case .cannotMoveIn: Finding(.databaseCannotMoveIn, databases)
        case .tooLarge: Finding(.databaseTooLarge, databases)
        case .memoryShort: Finding(.databaseMemoryShort, databases)
        case .unreadable: Finding(.databaseUnreadable, databases)
        case .diskShort: Finding(.databaseDiskShort, databases)
        }
    }

    private static func list(_ numbers: [UInt8]) -> String { numbers.map(String.init).joined(separator: ", ") }
}
