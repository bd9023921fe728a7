import CacheEngine
package import Cluster
package import Host
package import Reactor

/// How a question about all keys is asked, by the coordinator of the loop that asks: `home`, on which all is called.
extension NodeContext {
    /// A walk that cannot be continued by a later request. A `ClusterWalk` in order can.
    ///
    /// - Parameter isReserved: for a transaction, which a node that has others refuses.
    package func walk(home: EventLoop, in database: DatabaseID, isReserved: Bool = false) -> any EntryWalk {
        guard LoopCache.of(home).coordinator.needsForwarder(database) else { return KeyspaceWalk(self, in: database) }
        return ClusterWalk(self, home: home, in: database, isOrdered: false, isReserved: isReserved)
    }

    /// The number of entries in each part: by partition of the database if there are other nodes, else by loop. Those
    /// that have expired and are not removed yet are among them.
    package func countEntries(of database: DatabaseID, home: EventLoop) async throws(WalkFault) -> [Int] {
        guard LoopCache.of(home).coordinator.needsForwarder(database) else {
            return await group.gather { [self] in await cache.shards[$0.index].entries(of: database) }
        }
        let works = database.partitions.map {
            WalkWork(partition: PartitionID(rawValue: UInt16($0)), task: .count, database: database)
        }
        return try await askPrimaries(works).map(\.count)
    }
}
