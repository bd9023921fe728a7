import CacheEngine
import Cluster
import Host
import Logging
import Settings
import Web

// Reports the durable databases in the node's status and metrics.
extension CacheService {
    package var issues: [String] { isSwitching ? ["databases 8 to 15 are not served yet"] : [] }

    package var nodeIssues: [String] {
        let cold = DatabaseID.allDurable.filter { durableReports[$0].isCold }.map { "\($0.shown.number)" }
        return texts(about: troubled.filter(\.report.isDown))
            + (cold.isEmpty ? [] : ["is still loading its standby of database \(cold.joined(separator: ", "))"])
    }

    var hasDurableTrouble: Bool { isSwitching || troubled.contains { $0.report.trouble != .loading } }

    var durableWarnings: [String] {
        var warnings = texts(about: troubled.filter { !$0.report.isDown })
        if let warning = durableSwitch?.warning { warnings.append(warning) }
        if settings.wantsDurableDatabases, begin.dataDirectory == nil, !settings.isDevelopment {
            warnings.append("cannot make databases 8 to 15 durable: set dataDir")
        }
        if !volatileDatabases.isEmpty, !settings.wantsDurableDatabases, !settings.isDevelopment {
            let numbers = volatileDatabases.map(String.init).joined(separator: ", ")
            warnings.append("keeps database \(numbers) in memory only, so a crash can lose keys: set groups.durable")
        }
        return warnings
    }

    /// The metrics of the durable databases. Only the node that serves a database counts its keys, so that the sum over
    /// the cluster is right.
    var durableFigures: [MetricFamily] {
        guard durableSwitch?.isComplete == true else { return [] }
        var keys = MetricFamily(MetricName.durableKeys, .gauge, "Keys of a durable database that this node serves.")
        var bytes = MetricFamily(MetricName.durableBytes, .gauge, "Memory of a durable database that this node serves.")
        var loads = MetricFamily("tribe_group_loads_total", .counter, "Loads of a durable database from its log.")
        var appends = MetricFamily("tribe_group_appends_total", .counter, "Synced batches of a durable database.")
        var down = MetricFamily(MetricName.durableDown, .gauge, "1 while this node fails to serve a durable database.")
        var standbys = MetricFamily("tribe_group_standbys", .gauge, "Standbys of a durable database that keep up.")
        for database in DatabaseID.allDurable {
            let report = durableReports[database]
            let number = "\(database.shown.number)"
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
        for database in DatabaseID.allDurable where durableReports[database].size.keys > 0 {
            family.add(
                durableReports[database].isServedHere ? 1 : 0, ("database", "\(database.shown.number)"),
                ("member", begin.identity.peer.id.text))
        }
        return family
    }

    /// Logs a database's problem only if it won't clear up by itself. Safe to call on any loop.
    nonisolated func log(_ trouble: DurableReport.Trouble, of database: DatabaseID) {
        guard trouble.isUnloadable else { return }
        begin.logger.error("this node \(Self.text(of: trouble, "database \(database.shown.number)"))")
    }

    private typealias Troubled = [(number: UInt8, report: DurableReport)]

    private var troubled: Troubled {
        guard durableSwitch?.isComplete == true else { return [] }
        // Durable databases keep their logs in the job store, so no database can take over its log while that store
        // waits for a restore. The job store warns about that itself, so only databases that are down are listed then.
        return DatabaseID.allDurable.map { (number: $0.shown.number, report: durableReports[$0]) }.filter {
            $0.report.trouble != nil && ($0.report.isDown || !awaitsRestore)
        }
    }

    private var awaitsRestore: Bool { settings.jobs.awaitsRestore && lastRestore == nil }

    private var isSwitching: Bool {
        durableSwitch?.isComplete == false && LoopParts.of(loop).node.live.hasDurableDatabases
    }

    private func texts(about troubled: Troubled) -> [String] {
        DurableReport.Trouble.allCases.compactMap { trouble in
            let numbers = troubled.filter { $0.report.trouble == trouble }.map { "\($0.number)" }
            guard !numbers.isEmpty else { return nil }
            let text = Self.text(of: trouble, "database \(numbers.joined(separator: ", "))")
            return trouble == .noLog && awaitsRestore ? text + ", or waits for a restore (jobs.awaitRestore)" : text
        }
    }

    private static func text(of trouble: DurableReport.Trouble, _ databases: String) -> String {
        switch trouble {
        case .noLog: "cannot serve \(databases): the job partition with its log does not answer"
        case .loading: "is still loading \(databases)"
        case .cannotMoveIn: "cannot serve \(databases) until the nodes that may have its newest keys are back"
        case .tooLarge: "cannot load \(databases), which does not fit: raise cache.memory and restart the node"
        case .memoryShort: "has too little memory to take over \(databases): raise cache.memory"
        case .unreadable:
            "cannot load \(databases), whose log has a record that this release cannot read: run the release that "
                + "wrote it, or restore a backup into empty data directories"
        case .diskShort:
            "refuses additions to \(databases): the disks of its log have less free space than jobs.diskReserve plus "
                + "twice the size of all durable databases"
        }
    }
}
