import Cluster
import Host
import JobEngine
import Raft
import Reactor
import Settings

// Follows the upgrade gates, and enforces `UpgradeGate.finish`. Runs on the first loop.
extension JobService.Parts {
    /// Nil unless this node's manifest is that of the cluster.
    var manifestID: UInt64? {
        guard !keeper.isUnconfirmed, keeper.outrankedBy.isEmpty, let id = keeper.manifest?.id,
            id == partitions.manifest?.id
        else { return nil }
        return id
    }

    /// A node that has only run alone refuses no peer: it may be about to join a cluster of the previous release.
    private var hasSharedJobs: Bool {
        let own = partitions.own.id
        return keeper.manifest?.partitions.contains { $0.founder.id != own } == true
            || partitions.views.contains { view in
                view.members.voters.contains { $0.id != own }
                    || view.copies.contains { $0.key.id != own && $0.value.state == .open }
            }
    }

    /// Call it when the registry, the links, the manifest or the partitions have changed.
    func reconcileUpgrade() {
        let registry = cluster.registry.view
        partitions.allowsTables12 = manifestID.map { registry.hasKey(of: .durableSeven, manifestID: $0) }
        partitions.isUpgradeFinished = manifestID.map(registry.isUpgradeFinished)
        cluster.node.live.isUpgradeFinished = partitions.isUpgradeFinished == true
        if let manifestID { cluster.finishKeeper?.reconcile(manifestID: manifestID) }
        for move in DatabaseMove.allCases { cluster.moves[move]?.reconcile(manifestID: manifestID) }
        partitions.zeroStage = cluster.node.live.zeroStage
        partitions.guardsOldKeys = !keeper.isRenamed && DatabaseMove.allCases.contains(where: mustGuard)
        if partitions.isUpgradeFinished == true, hasSharedJobs { cluster.enforceUpgrade() }
    }

    /// A server that has run alone brings a manifest whose databases have moved already. A node that adopted it would
    /// never move its own keys. One that was renamed has set its snapshot aside, and has none.
    private func mustGuard(_ move: DatabaseMove) -> Bool {
        guard let mover = cluster.moves[move], mover.record.stage == .cache, cluster.registry.view.hasEverEnded(move)
        else { return false }
        // An empty server that joins several others must not take their finish back.
        return mover.mayHaveKeys || hasSharedJobs || cluster.view.snapshot.roster.nodes.count <= 2
    }

    func openGates(ofNewManifest id: UInt64, completion: @escaping () -> Void) {
        partitions.loop.run { [cluster, completion = LoopBound(completion, on: partitions.loop)] in
            await cluster.openGates(ofNewManifest: id)
            completion.value()
        }
    }
}
