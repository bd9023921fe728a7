import CacheEngine
package import Cluster
package import Host
package import Reactor
import Replication

/// How a question about all keys is asked, by the coordinator of the loop that asks: `home`, on which all is called.
extension NodeContext {
    /// Whether other nodes hold a part of the keys.
    package func hasOthers(home: EventLoop) -> Bool { !LoopCache.of(home).coordinator.replicas.isAlone }

    /// Whether requests about the database have to pass the forwarder. A durable one needs that on a single node too.
    package func isForwarded(_ database: DatabaseID, home: EventLoop) -> Bool {
        database.isDurable || hasOthers(home: home)
    }

    /// Whether every linked node knows about databases other than 0. Older ones would misplace their keys.
    package func hasDatabases(home: EventLoop) -> Bool { LoopParts.of(home).cluster.protocolMin >= 3 }

    /// - Parameters:
    ///   - isOrdered: it may end early, to be continued at any node from where it stopped.
    ///   - isReserved: for a transaction, which a node that has others refuses.
    package func walk(
        home: EventLoop, in database: DatabaseID = .zero, from position: KeyspacePosition = .start, isOrdered: Bool,
        isReserved: Bool = false, entriesMax: Int = 128
    ) -> any EntryWalk {
        guard isForwarded(database, home: home) || isOrdered else {
            return KeyspaceWalk(self, home: home, in: database, from: position, entriesMax: entriesMax)
        }
        return ClusterWalk(self, home: home, in: database, from: position, isOrdered: isOrdered, isReserved: isReserved)
    }

    /// Brings the number of entries in each part: by partition of the database if there are other nodes, else by loop.
    /// Those that have expired and are not removed yet are among them.
    package func countEntries(
        of database: DatabaseID, home: EventLoop, completion: @escaping @Sendable (Result<[Int], WalkFault>) -> Void
    ) {
        guard isForwarded(database, home: home) else {
            let shards = cache.shards
            return group.gather(on: home) { loop in
                shards[loop.index].assumeIsolated { $0.entries(of: database) }
            } completion: { counts in
                completion(.success(counts))
            }
        }
        let works = database.partitions.map {
            WalkWork(partition: PartitionID(rawValue: UInt16($0)), task: .count, database: database)
        }
        PartitionQuestions.ask(works, self, home: home) { result in
            completion(result.map { $0.map(\.count) })
        }
    }
}
