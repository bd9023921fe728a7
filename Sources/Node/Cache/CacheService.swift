import Cluster
import Reactor
import Services

/// The cache as a service of its node: what it holds on every loop, and its copy on disk.
final class CacheService: NodeService, @unchecked Sendable {
    // What changes is used on the first loop only.

    let directory: CacheDirectory
    /// How far the partitions were that the cache on disk had.
    let standings: [PartitionID: ReplicaStanding]
    let begin: ServiceStart
    private let isDamaged: Bool
    /// Nil: the node has no data directory.
    private var snapshots: SnapshotKeeper?

    static let questions: [PeerQuestion] = [.hotKeys]

    init(_ start: ServiceStart) throws {
        let settings = start.settings
        directory = try CacheDirectory(
            group: start.group, memory: settings.memory, seed: settings.placementSeed, node: settings.clockNode,
            policy: settings.eviction, valueMax: settings.valueMax, isReplicated: settings.ownNode != nil)
        let kept = SnapshotKeeper.load(settings, start.dataDirectory, into: directory, start.logger)
        (standings, isDamaged) = (kept.standings, kept.isDamaged)
        begin = start
    }

    func start(_ node: NodeContext, _ cluster: NodeCluster) {
        snapshots = begin.dataDirectory.map {
            SnapshotKeeper(node, $0, isDue: isDamaged, logger: begin.logger)
        }
    }

    func adopt(_ settings: NodeSettings) { snapshots?.adopt(settings.snapshotInterval) }

    func answer(
        _ question: PeerQuestion, _ payload: [UInt8], from peer: PeerIdentity, completion: @escaping ([UInt8]) -> Void
    ) {
        HotKeyReport.answerPeer(directory, prefix: payload, completion: completion)
    }

    func stop(completion: @escaping () -> Void) {
        guard let snapshots else { return completion() }
        snapshots.finish(completion: completion)
    }

    /// On the first loop. Nil: nothing is kept on disk.
    var snapshotStatistics: SnapshotStatistics? { snapshots?.statistics }
}

extension NodeSettings {
    /// What the stamps of this node's clock carry, to tell them from those of others: made from its id. Two nodes that
    /// have the same are told apart by the values (Cache rule 13).
    fileprivate var clockNode: UInt16 {
        guard let own = ownNode else { return 0 }
        return UInt16(truncatingIfNeeded: XXH3.hash(own.id.text.utf8.span, seed: 0))
    }
}
