import CacheEngine
package import Cluster
package import Host
package import Reactor
import Web

/// One event loop's part of the cache: its shard, its replicas and the routing of single-key HTTP requests. Use it only
/// on that loop.
package final class LoopCache: LoopPart {
    let api: APIService
    let node: NodeContext
    let loop: EventLoop
    let cache: CacheDirectory
    let shard: CacheShard
    let keyspace: ShardKeyspace
    let replicas: ReplicaHost
    /// This is a `var` only so that tests can replace the coordinator before the first request.
    package var coordinator: Coordinator

    init(_ parts: LoopParts, replication: NodeReplication) {
        api = parts.api
        node = parts.node
        loop = parts.loop
        cache = node.cache
        shard = cache.shards[loop.index]
        keyspace = shard.lendKeyspace()
        (replicas, coordinator) = replication.connect(loop)
    }

    static func of(_ loop: EventLoop) -> LoopCache { LoopParts.of(loop)[LoopCache.self] }

    /// Runs `effect` once a read at any node would see the partition's changes so far. See `ReplicaHost.whenStored`.
    package static func whenStored(
        in partition: PartitionID, on loop: EventLoop, bytes: Int, _ effect: @escaping () -> Void
    ) {
        of(loop).replicas.whenStored(in: partition, bytes: bytes, effect)
    }

    package func add(to reading: inout LoopReading) {
        reading.keys += shard.assumeIsolated { $0.statistics.entries }
        guard loop.index == 0 else { return }
        reading.memoryUsed += cache.account.used
        reading.memoryBudget += cache.account.budget
    }
}
