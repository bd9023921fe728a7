import CacheEngine
package import Cluster
package import Host
package import Reactor

/// Queries over all keys. Call them on the loop `callerLoop`. That loop's coordinator decides whether a query can read
/// the local shards directly, or has to reach each partition's primary through the forwarder.
extension NodeContext {
    /// Starts a walk that a later request cannot resume. For a resumable walk, use an ordered `ClusterWalk`.
    ///
    /// - Parameter isReserved: the walk is part of a transaction that has locked all partitions. Only a single-node
    ///   cluster allows that.
    package func walk(callerLoop: EventLoop, in database: DatabaseID, isReserved: Bool = false) -> any EntryWalk {
        guard LoopCache.of(callerLoop).coordinator.needsForwarder(database) else {
            return KeyspaceWalk(self, in: database)
        }
        return ClusterWalk(self, callerLoop: callerLoop, in: database, isOrdered: false, isReserved: isReserved)
    }

    /// Counts a database's entries. Returns one count per partition if the query goes through the forwarder, and
    /// otherwise one per loop. The counts include expired entries that have not been removed yet.
    package func countEntries(of database: DatabaseID, callerLoop: EventLoop) async throws(WalkError) -> [Int] {
        guard LoopCache.of(callerLoop).coordinator.needsForwarder(database) else {
            return await loopSet.gather { [self] in await cache.shards[$0.index].entries(of: database) }
        }
        let works = database.partitions.map {
            WalkWork(partition: PartitionID(rawValue: UInt16($0)), task: .count, database: database)
        }
        return try await askPrimaries(works).map(\.count)
    }
}
