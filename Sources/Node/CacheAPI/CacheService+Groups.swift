import CacheEngine
import Cluster
import Host
import Settings
import Web

// Durable groups in status and metrics.
extension CacheService {
    package var issues: [String] { isSwitching ? ["databases 8 to 15 are not served yet"] : [] }

    var hasGroupTrouble: Bool { isSwitching || DatabaseID.allDurable.contains { groups[$0].trouble != nil } }

    var groupWarnings: [String] {
        var warnings = GroupReport.Trouble.allCases.compactMap { trouble in
            let numbers = DatabaseID.allDurable.filter { groups[$0].trouble == trouble }.map { "\($0.shown.number)" }
            return numbers.isEmpty ? nil : Self.text(of: trouble, "database \(numbers.joined(separator: ", "))")
        }
        if let warning = groupSwitch?.warning { warnings.append(warning) }
        if settings.wantsDurableGroups, begin.dataDirectory == nil, !settings.isDevelopment {
            warnings.append("cannot make databases 8 to 15 durable: set dataDir")
        }
        return warnings
    }

    /// Only the node that serves a group counts its keys, so that the cluster's sum is right.
    var groupFigures: [MetricFamily] {
        guard groupSwitch?.isComplete == true else { return [] }
        var keys = MetricFamily("tribe_group_keys", .gauge, "Keys of a durable database that this node serves.")
        var bytes = MetricFamily("tribe_group_bytes", .gauge, "Memory of a durable database that this node serves.")
        var loads = MetricFamily("tribe_group_loads_total", .counter, "Loads of a durable database from its log.")
        var appends = MetricFamily("tribe_group_appends_total", .counter, "Synced batches of a durable database.")
        for database in DatabaseID.allDurable {
            let (report, number) = (groups[database], "\(database.shown.number)")
            let size = report.isServedHere ? report.size : GroupSize()
            keys.add(size.keys, ("database", number))
            bytes.add(size.bytes, ("database", number))
            loads.add(report.loads, ("database", number))
            appends.add(report.appends, ("database", number))
        }
        return [keys, bytes, loads, appends]
    }

    private var isSwitching: Bool { groupSwitch?.isComplete == false && LoopParts.of(loop).node.live.hasDurableGroups }

    private static func text(of trouble: GroupReport.Trouble, _ databases: String) -> String {
        switch trouble {
        case .noLog: "cannot serve \(databases): the job partition with its log does not answer"
        case .cannotMoveIn: "cannot serve \(databases) until the nodes that may have its newest keys are back"
        case .unloadable: "cannot load \(databases): raise cache.memory and restart the node, or restore a backup"
        case .diskShort: "refuses additions to \(databases): the disk of its log is below jobs.diskReserve"
        }
    }
}
