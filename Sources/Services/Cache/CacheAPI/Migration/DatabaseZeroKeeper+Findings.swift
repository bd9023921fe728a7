import Cluster
import Host
import Settings

// The migration in `tribe status`.
extension DatabaseZeroKeeper {
    var findings: [Finding] {
        var findings: [Finding] = []
        switch record.stage {
        case .waiting: findings.append(Finding(.databaseZeroWaits))
        case .cache, .closed:
            let older = cluster.incompatiblePeers
            findings.append(
                older.isEmpty
                    ? Finding(.oldDataMigrating, obstacleText)
                    : Finding(.oldDataBesideOlderNodes, older.phrase, TribeVersion.previous))
        case .moved: break
        }
        if case .unsaved(let reason) = obstacle { findings.append(Finding(.databaseZeroUnsaved, reason)) }
        return findings
    }

    private var obstacleText: String {
        if snapshots.lacksOldKeys { return ": its snapshot does not fit, so raise cache.memory and restart it" }
        let absent = cluster.obstacles(to: .finish).absent
        guard absent.isEmpty else { return ": waiting for \(absent.phrase)" }
        return switch obstacle {
        case .nodes(let nodes): ": waiting for \(nodes.phrase)"
        case .objection(let text): ": \(text)"
        case .partitions: ": waiting for the nodes that may have its newest keys"
        case .databases: ": waiting for databases 8 to 15"
        case .log: ": job partition 0 does not take the log of database 0"
        case .unsaved, nil: ""
        }
    }
}
