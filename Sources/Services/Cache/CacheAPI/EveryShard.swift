package import CacheEngine
package import Host
package import Reactor

extension NodeContext {
    /// Does `work` on every loop, which calls `done` there once, and calls `completion` on `home` when all have.
    package func onEveryShard(
        from home: EventLoop,
        _ work: @escaping @Sendable (isolated CacheShard, _ done: @escaping @Sendable () -> Void) -> Void,
        completion: @escaping () -> Void
    ) {
        let countdown = Countdown(from: cache.shards.count, action: completion)
        for shard in cache.shards {
            shard.tell { shard in
                work(shard) { home.executeHereOrThere { countdown.arrive() } }
            }
        }
    }
}
