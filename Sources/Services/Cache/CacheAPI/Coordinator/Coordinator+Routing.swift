package import CacheEngine
package import Cluster
import Host
import Replication

// A request's route depends on the number of nodes and the kind of database. Only this file combines the two.
extension Coordinator {
    /// Whether the cluster has other nodes, which hold some of the keys.
    package var hasOthers: Bool { !replicas.isAlone }

    /// Whether requests may have to go through the forwarder. A durable database can need it even on a single node,
    /// where requests wait in it while the database loads.
    package func needsForwarder(_ database: DatabaseID) -> Bool { database.isDurable || hasOthers }

    package func needsForwarder(_ partition: PartitionID) -> Bool { partition.isDurable || hasOthers }

    /// Whether a write may run on this loop at once, without the forwarder. This is stricter than `!needsForwarder`,
    /// because no earlier request may be waiting either: see `mayRunCacheAtOnce`.
    package func mayRunAtOnce(_ database: DatabaseID) -> Bool { !database.isDurable && mayRunCacheAtOnce }

    package func mayRunAtOnce(_ partition: PartitionID) -> Bool { !partition.isDurable && mayRunCacheAtOnce }

    /// The host of a durable database whose commands may run on this loop at once (durable rule: direct commands).
    /// Unless they are clean, their replies must wait for `DurableHost.whenStored`. The answer holds for this input,
    /// while the host `takesDirectCommands`.
    package func directHost(of partition: PartitionID) -> DurableHost? {
        guard let host = replicaHost?.directHost(of: partition), mayRunCacheAtOnce, !keyspace.isReserved(partition)
        else { return nil }
        return host
    }

    /// Whether the node that runs a command has all keys of the database. If so, the command may use keys that its
    /// arguments do not name, as a script might.
    package func reachesAllKeys(_ database: DatabaseID) -> Bool { database.hasOnePartition || !hasOthers }

    /// Whether `reachesAllKeys` holds only because there is no other node. The database's keys are then spread over
    /// this node's loops.
    package func reachesByBeingAlone(_ database: DatabaseID) -> Bool { !database.hasOnePartition && !hasOthers }
}
