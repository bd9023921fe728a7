import CacheEngine
import Cluster
import Host
import Logging
import Settings
import Web

// Reports the durable databases in the node's status and metrics.
extension CacheService {
    var durableDiagnostics: [Diagnostic] {
        var diagnostics = logDiagnostics(areDown: true) + logDiagnostics(areDown: false)
        let cold = served.filter { durableReports[$0].isCold }.map(\.shown.value)
        if !cold.isEmpty { diagnostics.append(Diagnostic(.standbyLoading, Self.list(cold))) }
        if let large = nearlyFullDatabase {
            diagnostics.append(
                Diagnostic(
                    .databaseFull, "\(MemoryLimits.neverEvictedWarningPercent)", "\(large.shown)", large.crowdingAdvice)
            )
        }
        return diagnostics + keepers.flatMap(\.diagnostics)
    }

    /// Until a new node knows its stage, no log answers it, and `databaseZeroWaits` says why.
    private var served: [DatabaseID] {
        let started = keepers.filter { $0.record.stage != .waiting }.flatMap(\.served)
        return DatabaseID.allDurable.filter { keepers.isEmpty || started.contains($0) }
    }

    private var nearlyFullDatabase: DatabaseID? {
        let account = directory.account
        guard account.neverEvicted > account.limits.neverEvictedWarningOfLarge else { return nil }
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
    nonisolated func log(_ trouble: DurableReport.DiagnosticKind, of database: DatabaseID) {
        guard trouble.isUnloadable else { return }
        begin.logger.error("this node \(Self.diagnostic(of: trouble, in: [database.shown.value]).text)")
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
    private func logDiagnostics(areDown: Bool) -> [Diagnostic] {
        let troubled = troubled.filter { $0.report.isDown == areDown }
        return DurableReport.DiagnosticKind.allCases.compactMap { trouble in
            let numbers = troubled.filter { $0.report.trouble == trouble }.map(\.number)
            guard !numbers.isEmpty else { return nil }
            var diagnostic = Self.diagnostic(of: trouble, in: numbers, awaitsRestore: awaitsRestore)
            if areDown { diagnostic.effect = .degradesNode }
            return diagnostic
        }
    }

    private static func diagnostic(
        of trouble: DurableReport.DiagnosticKind, in numbers: [UInt8], awaitsRestore: Bool = false
    )
        -> Diagnostic
    {
        let databases = list(numbers)
        return switch trouble {
        case .noLog:
            Diagnostic(.databaseLogless, databases, awaitsRestore ? ", or waits for a restore (jobs.awaitRestore)" : "")
        case .loading: Diagnostic(.databaseLoading, databases)
        case .cannotMoveIn: Diagnostic(.databaseCannotMoveIn, databases)
        case .tooLarge: Diagnostic(.databaseTooLarge, databases)
        case .memoryShort: Diagnostic(.databaseMemoryShort, databases)
        case .unreadable: Diagnostic(.databaseUnreadable, databases)
        case .diskShort: Diagnostic(.databaseDiskShort, databases)
        }
    }

    private static func list(_ numbers: [UInt8]) -> String { numbers.map(String.init).joined(separator: ", ") }
}
