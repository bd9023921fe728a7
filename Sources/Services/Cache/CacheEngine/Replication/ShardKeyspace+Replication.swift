package import Cluster
import Reactor

/// A shard whose partitions have copies on other nodes.
extension ShardKeyspace: ReplicaShard {
    /// The store for the replica of one of this loop's partitions.
    package func store(of partition: PartitionID) -> PartitionStore {
        loop.assertInLoop()
        return PartitionStore(self, partition)
    }

    /// Sets whether this node is the partition's primary. A shard starts as the primary of all its cache partitions,
    /// until replication says otherwise.
    ///
    /// - Parameter leavesTombstones: whether evicted, expired and invalidated entries leave tombstones from now on.
    package func setPrimaryEpoch(_ partition: PartitionID, isPrimary: Bool, leavesTombstones: Bool) {
        loop.assertInLoop()
        let localPartition = box.contents.table.partitions.localPartition(of: partition)
        box.contents.table.setPrimaryEpoch(at: localPartition, isPrimary: isPrimary, leavesTombstones: leavesTombstones)
        guard !isPrimary else { return }
        moveLeases(of: partition)
        box.contents.waitingRoom?.notePrimaryEpochLost(partition)
    }

    package func setHiddenThrough(_ hiddenThrough: Version?, of partition: PartitionID) {
        box.contents.table.setHiddenThrough(
            hiddenThrough ?? .zero, at: box.contents.table.partitions.localPartition(of: partition))
        box.contents.noteVersion(time: hiddenThrough?.time ?? 0)
    }

    /// Ends the refresh leases of a partition whose primary is no longer this node. Waiters are told later, after the
    /// caller has finished, in one pass for all partitions lost in this turn.
    private func moveLeases(of partition: PartitionID) {
        guard box.hasLeases else { return }
        if box.primaryEpochsLost.isEmpty { shard.tellLater { $0.endMovedLeases() } }
        box.primaryEpochsLost.insert(partition)
    }

    /// Whether `takeChanges` would return anything.
    package var hasChanges: Bool {
        loop.assertInLoop()
        return !box.contents.table.changes.isEmpty
    }

    /// Takes the changes since the last call, except those applied through a `PartitionStore`. Call it after each
    /// command, before anything else runs, because a put is logged without its value, which is read from the table now.
    package func takeChanges() -> ShardChanges {
        loop.assertInLoop()
        return box.contents.table.takeChanges()
    }

    package func takeDurableChanges() -> ShardChanges {
        loop.assertInLoop()
        return box.contents.table.takeDurableChanges()
    }

    /// Registers `run` to be called on the loop whenever maintenance or a bulk removal leaves changes to take.
    package func whenMaintenanceChanges(_ run: @escaping () -> Void) {
        loop.assertInLoop()
        box.maintenanceWatcher = run
    }

    /// Merges a time from another node's hybrid clock. A time that is too far ahead is refused
    /// (cache rule: clock skew).
    package func merge(time: UInt64) {
        loop.assertInLoop()
        _ = box.contents.clock.merge(Version(time: time, node: 0), now: loop.now)
    }

    /// Makes background work ask `isTrusted` before it takes a stamp from the wall clock.
    package func guardClock(by isTrusted: @escaping () -> Bool) { box.trustsClock = isTrusted }

    /// The time of this shard's clock to report to other nodes.
    package var clockReading: UInt64 {
        loop.assertInLoop()
        return box.contents.clock.reading(now: loop.now)
    }

    package func countFollowed(_ change: Int) { box.contents.table.roles.noteFollowed(change) }

    package var pressure: UInt8 { account.pressure }

    package func evictShare(of partitions: [PartitionID]) -> Int? {
        loop.assertInLoop()
        return box.contents.table.evictShare(of: partitions, now: loop.now.milliseconds)
    }

    /// Takes the partitions that had no memory at all for a replicated entry. This node's copies of them are incomplete
    /// and must be given up.
    package func takeOverfull() -> [PartitionID] {
        loop.assertInLoop()
        guard !box.contents.table.roles.overfull.isEmpty else { return [] }
        return box.contents.table.roles.takeAllOverfull().map { box.contents.table.partitions.id(at: $0) }
    }

    package var isOverfull: Bool { !box.contents.table.roles.overfull.isEmpty }

    /// Whether tombstones exceed a 20th of this shard's share of the budget. If so, the primary forgets them without
    /// waiting for absent nodes (cache rule: tombstones).
    package var hasTooManyTombstones: Bool {
        loop.assertInLoop()
        return box.contents.table.use.tombstones > account.budget / account.shards / 20
    }
}
