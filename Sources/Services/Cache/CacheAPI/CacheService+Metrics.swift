import CacheEngine
import Cluster
import Host
import Reactor
package import Web

extension CacheService {
    package func gatherMetrics() async -> [MetricFamily] {
        let shards = await begin.loopSet.gather { [directory] in await directory.shards[$0.index].statistics }
        let cleared = MetricFamily(
            "tribe_cache_partitions_cleared_total", .counter,
            "Partitions that were emptied, because their newest replica was lost.", replication.clearedCount)
        let own = durableFigures + [await databases(), cleared]
        return Self.memory(of: shards, directory.account) + Self.work(of: shards) + own
    }

    /// Counts the entries of each database. Skips empty Redis databases, and also durable databases, which have their
    /// own metrics.
    private func databases() async -> MetricFamily {
        let shards = await begin.loopSet.gather { [directory] in await directory.shards[$0.index].entriesByDatabase }
        var family = MetricFamily(
            MetricName.databaseEntries, .gauge, "Entries of the HTTP cache, or of a Redis database that is a cache.")
        let live = LoopParts.of(loop).node.live
        func count(_ database: DatabaseID) -> Int { shards.reduce(0) { $0 + $1[database.index] } }
        family.add(count(.httpCache), ("database", MetricName.httpCacheLabel))
        for cache in DatabaseID.caches where count(cache) > 0 {
            family.add(count(cache), ("database", "\(live.number(of: cache))"))
        }
        return family
    }

    private static func memory(of shards: [CacheStatistics], _ account: MemoryAccount) -> [MetricFamily] {
        func sum(_ value: (CacheStatistics) -> Int) -> Int { shards.reduce(0) { $0 + value($1) } }
        var uses = MetricFamily("tribe_cache_memory_bytes", .gauge, "Memory of the cache's tables, by use.")
        for (use, bytes) in [
            ("pages", sum { $0.use.pages }), ("indexes", sum { $0.use.indexes }), ("digests", sum { $0.use.digests }),
            ("ghosts", sum { $0.use.ghosts }), ("marks", sum { $0.use.tombstones }), ("blobs", sum { $0.use.blobs }),
            ("trees", sum { $0.use.trees }),
            ("tags", sum { $0.tagBytes }), ("leases", sum { $0.leaseBytes }),
        ] {
            uses.add(bytes, ("use", use))
        }
        return [
            MetricFamily(MetricName.cacheEntries, .gauge, "Entries in the cache.", sum { $0.entries }),
            MetricFamily(MetricName.cacheMemoryBudgetBytes, .gauge, "Memory that the cache may use.", account.budget),
            MetricFamily(MetricName.cacheMemoryUsedBytes, .gauge, "Memory that the cache uses.", account.used),
            MetricFamily(
                "tribe_cache_memory_owed_bytes", .gauge, "Unread replies of writes that found no room.",
                account.owed.bytes),
            MetricFamily(
                MetricName.cacheKeptMaxBytes, .gauge, "Memory that data which is never evicted may use on a node.",
                account.limits.neverEvictedMax, merging: .highest),
            uses,
        ]
    }

    private static func work(of shards: [CacheStatistics]) -> [MetricFamily] {
        func counter(_ name: String, _ help: String, _ value: (CacheStatistics) -> UInt64) -> MetricFamily {
            MetricFamily(name, .counter, help, shards.reduce(0) { $0 + value($1) })
        }
        var evictions = MetricFamily(MetricName.cacheEvictions, .counter, "Entries evicted, by queue.")
        evictions.add(shards.reduce(0) { $0 + $1.evictedFromSmall }, ("queue", "small"))
        evictions.add(shards.reduce(0) { $0 + $1.evictedFromMain }, ("queue", "main"))
        return [
            counter(MetricName.cacheHits, "Reads that found a fresh value.") { $0.hits },
            counter(MetricName.cacheMisses, "Reads that found no value.") { $0.misses },
            counter("tribe_cache_stale_hits_total", "Reads that took a stale value.") { $0.staleHits },
            evictions,
            counter(MetricName.cacheExpirations, "Entries that expired.") { $0.expired },
            counter(MetricName.cacheInvalidations, "Entries invalidated by their tags.") { $0.invalidated },
            counter(MetricName.cacheRefusals, "Writes refused for lack of memory.") { $0.refused },
            counter("tribe_cache_evacuated_pages_total", "Memory pages compacted.") { $0.evacuatedPages },
        ]
    }
}

extension CacheShard {
    fileprivate var entriesByDatabase: [Int] { DatabaseID.allVolatile.map { entries(of: $0) } }
}
