package import Cluster
package import Replication

/// The interface that replication needs from its loop's shard: a `ShardKeyspace`, or something simpler in tests.
package protocol ReplicaShard: AnyObject {
    associatedtype Store: ReplicaStore

    /// A cheap view of one partition's contents.
    func store(of partition: PartitionID) -> Store

    /// Takes the changes since the last call, except those that replication itself applied.
    func takeChanges() -> ShardChanges

    /// Like `takeChanges`, but only for durable databases. Other changes are dropped without being encoded.
    func takeDurableChanges() -> ShardChanges

    /// Whether `takeChanges` would return anything. Cheap.
    var hasChanges: Bool { get }

    /// Sets whether this node is the partition's primary. Only the primary evicts or expires the partition's entries.
    ///
    /// - Parameter leavesTombstones: whether evicted, expired and invalidated entries leave tombstones. They must while
    ///   some node might hold an older value (cache rule: tombstones).
    func setPrimaryEpoch(_ partition: PartitionID, isPrimary: Bool, leavesTombstones: Bool)

    /// Hides the partition's entries up to this version from clients, or none if it is nil
    /// (cache rule: hidden entries).
    func setHiddenThrough(_ hiddenThrough: Version?, of partition: PartitionID)

    /// Merges another node's time into the hybrid clock, so that future versions are later than it.
    func merge(time: UInt64)

    /// Registers `run` to be called on the loop after changes that no request caused.
    func whenMaintenanceChanges(_ run: @escaping () -> Void)

    /// Counts a partition that this node has begun (1) or ceased (-1) to follow with a complete copy.
    func countFollowed(_ change: Int)

    /// The node's memory use, as a percentage of its budget. The figure that it reports to primaries may be lower; see
    /// `MemoryAccount.acknowledgedPressure`.
    var pressure: UInt8 { get }

    /// Evicts a hundredth of the entries in `partitions`, for a follower that is short of memory. See
    /// `CacheTable.evictShare`.
    func evictShare(of partitions: [PartitionID]) -> Int?

    /// Takes the partitions whose local copies have missed an entry for lack of memory since the last call.
    func takeOverfull() -> [PartitionID]

    /// Whether `takeOverfull` would return anything. Cheap.
    var isOverfull: Bool { get }

    /// Whether tombstones exceed their share of the budget.
    var hasTooManyTombstones: Bool { get }
}

/// The changes that commands and maintenance have made in a shard.
package struct ShardChanges: Sendable {
    /// The changes, grouped by partition.
    package var parts: [Part]

    package struct Part: Sendable {
        package let partition: PartitionID
        /// The entries that commands stored or deleted, in order. Only the last change to each key is included.
        package var written: [ReplicaEntry]
        /// The entries that expired, or were evicted or invalidated.
        package var dropped: [ReplicaEntry]

        package init(partition: PartitionID, written: [ReplicaEntry] = [], dropped: [ReplicaEntry] = []) {
            self.partition = partition
            self.written = written
            self.dropped = dropped
        }
    }

    package init(parts: [Part] = []) {
        self.parts = parts
    }
}
