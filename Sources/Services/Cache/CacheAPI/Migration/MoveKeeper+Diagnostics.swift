import Cluster
import Host
import Settings

// A move in `tribe status`.
extension MoveKeeper {
    var diagnostics: [Diagnostic] {
        var diagnostics: [Diagnostic] = []
        switch (move, record.stage) {
        case (.zero, .waiting): diagnostics.append(Diagnostic(.databaseZeroWaits, "0 to 15"))
        case (.oneToSeven, .waiting):
            if node.live.zeroStage == .moved { diagnostics.append(Diagnostic(.databaseZeroWaits, "1 to 7")) }
        case (.oneToSeven, .cache):
            if node.live.zeroStage == .moved { diagnostics.append(Diagnostic(.databasesInMemory)) }
        case (.zero, .cache), (.zero, .closed):
            let older = cluster.incompatiblePeers
            diagnostics.append(
                older.isEmpty
                    ? Diagnostic(.oldDataMigrating, obstacleText)
                    : Diagnostic(.oldDataBesideOlderNodes, older.phrase))
        case (.oneToSeven, .closed): diagnostics.append(Diagnostic(.databasesMoving, obstacleText))
        case (_, .moved): break
        }
        if case .unsaved(let reason) = obstacle { diagnostics.append(Diagnostic(.moveUnsaved, move.phrase, reason)) }
        if !lost.isEmpty, Int(node.uptimeSeconds) < CacheService.lossNoticeTime {
            diagnostics.append(Diagnostic(.databasesLostInMove, lost.map { "\($0.oldNumber)" }.joined(separator: ", ")))
        }
        return diagnostics
    }

    private var obstacleText: String {
        if move == .zero, snapshots.lacksOldKeys {
            return ": its snapshot does not fit, so raise cache.memory and restart it"
        }
        let absent = cluster.obstacles(to: .durableSeven).absent
        guard absent.isEmpty || record.plan.isFixed else { return ": waiting for \(absent.phrase)" }
        return switch obstacle {
        case .nodes(let nodes): ": waiting for \(nodes.phrase)"
        case .objection(let text): ": \(text)"
        case .partitions: ": waiting for the nodes that may have its newest keys"
        case .databases: ": waiting for databases 8 to 15"
        case .log: ": the job store does not take the keys of \(move.phrase)"
        case .unsaved, nil: ""
        }
    }
}
