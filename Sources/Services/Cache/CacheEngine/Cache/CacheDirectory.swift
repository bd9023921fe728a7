package import Cluster
package import Reactor

/// The cache shards of a node, and which of them a key belongs to.
package struct CacheDirectory: Sendable {
    package let shards: [CacheShard]
    package let account: MemoryAccount
    /// The seed of the hash that assigns keys to partitions. It is the same on every node of a cluster.
    package let seed: PlacementSeed
    /// The largest budget that the reserved address space can hold.
    package let memoryMax: Int

    /// Creates one shard per loop, all sharing a budget of `memory` bytes. Throws if address space cannot be reserved.
    package init(
        loopSet: LoopSet, memory: Int, seed: PlacementSeed, node: UInt16, policy: CacheTable.Policy = .evict,
        valueMax: Int = 64 << 20
    ) throws(CacheError) {
        var random = SystemRandom()
        let secret = HashSecret(using: &random)
        account = MemoryAccount(budget: memory, shards: loopSet.loops.count, valueMax: valueMax)
        self.seed = seed
        memoryMax = max(memory, MemoryLimits.budgetMax(within: Self.reservation(memory: memory)))
        var shards: [CacheShard] = []
        for loop in loopSet.loops {
            let settings = CacheTable.Settings(
                loop: loop.index, loopCount: loopSet.loops.count, seed: seed.rawValue, secret: secret,
                reservation: Self.reservation(memory: memory), policy: policy)
            let table = try CacheTable(settings, account: account)
            shards.append(
                CacheShard(
                    loop: loop, table: table, account: account, seed: seed, secret: secret, node: node))
        }
        self.shards = shards
        for shard in shards {
            shard.tellLater { $0.startMaintenance() }
        }
    }

    /// Changes the policy for a full cache. Each shard applies it asynchronously. Safe to call from any thread.
    package func adopt(_ policy: CacheTable.Policy) {
        for shard in shards {
            shard.tellLater { $0.adopt(policy) }
        }
    }

    /// See `Evictor.sparesOldKeys`. Each shard applies it asynchronously. Safe to call from any thread.
    package func spareOldKeys(_ isOn: Bool) {
        for shard in shards {
            shard.tellLater { $0.spareOldKeys(isOn) }
        }
    }

    /// The address space for each shard. It covers the whole budget and any brief excess over it, since all keys may
    /// land in one shard.
    private static func reservation(memory: Int) -> Int {
        min(64 << 30, max(1 << 30, memory * 2))
    }

    package func loopIndex(of key: Span<UInt8>) -> Int { loopIndex(of: PartitionID(of: key, seed: seed)) }

    package func loopIndex(of partition: PartitionID) -> Int { Int(partition.home.rawValue) % shards.count }
}
