import Reactor

/// Keeps the key of `UpgradeGate.finish` in the data directory too, and writes it to a registry that lacks it. A node
/// that had lost its registry would otherwise offer a way back that its files no longer allow.
package final class FinishKeeper: @unchecked Sendable {
    // Used on the first loop only. Other threads hold a reference only to schedule calls on that loop.

    private unowned let cluster: NodeCluster
    private let directory: DataDirectory?
    /// The manifest whose finish the data directory has.
    private var savedID: UInt64?
    private var isWorking = false

    /// The least time between two tries, for a disk that fails.
    private static let restTime = Interval.seconds(1)

    /// Blocks, so call it only at startup.
    init(_ cluster: NodeCluster, _ directory: DataDirectory?) {
        self.cluster = cluster
        self.directory = directory
        savedID = directory?.finishedManifestID
    }

    /// Call it whenever the registry or the cluster's manifest may have changed.
    package func reconcile(manifestID id: UInt64) {
        let hasKey = cluster.registry.view.hasKey(of: .finish, manifestID: id)
        guard let directory, hasKey != (savedID == id), !isWorking, !cluster.node.isDraining else { return }
        isWorking = true
        cluster.loop.run { [self, loop = cluster.loop] in
            if hasKey {
                let isSaved = await awaitCallback { done in
                    loop.offload({ (try? directory.noteFinish(ofManifest: id)) != nil }, completion: done)
                }
                if isSaved { savedID = id }
            } else {
                _ = await cluster.recordFinish(moving: nil, manifestID: id, by: "upgrade")
            }
            await loop.sleep(for: Self.restTime)
            isWorking = false
        }
    }
}
