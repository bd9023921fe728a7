import CacheEngine
package import Cluster
import Host
import Replication

// A request's route depends on the number of nodes and the kind of database. Only this file combines the two.
extension Coordinator {
    /// Whether other nodes hold a part of the keys.
    package var hasOthers: Bool { !replicas.isAlone }

    /// Whether requests may use the encodings that were added in version 9 of the peer protocol.
    package var mayUseProtocolNine: Bool { registry.isGateNineOpen || !hasOthers }

    /// Whether requests have to pass the forwarder. A durable database needs it on a single node too, because only the
    /// forwarder waits for the log.
    package func needsForwarder(_ database: DatabaseID) -> Bool { database.isDurable || hasOthers }

    package func needsForwarder(_ partition: PartitionID) -> Bool { partition.isDurable || hasOthers }

    /// Whether a write may run here and now. Stricter than `!needsForwarder`: see `mayRunCacheAtOnce`.
    package func mayRunAtOnce(_ database: DatabaseID) -> Bool { !database.isDurable && mayRunCacheAtOnce }

    package func mayRunAtOnce(_ partition: PartitionID) -> Bool { !partition.isDurable && mayRunCacheAtOnce }

    /// Whether all keys of the database are on the node that runs a command, so that it may use keys it does not name.
    package func reachesAllKeys(_ database: DatabaseID) -> Bool { database.hasOnePartition || !hasOthers }

    /// Whether `reachesAllKeys` holds only because there is no other node. The keys are then spread over its loops.
    package func reachesByBeingAlone(_ database: DatabaseID) -> Bool { !database.hasOnePartition && !hasOthers }
}
