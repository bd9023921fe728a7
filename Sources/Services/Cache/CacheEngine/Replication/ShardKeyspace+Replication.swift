package import Cluster
import Reactor

/// A shard whose partitions have copies on other nodes.
extension ShardKeyspace: ReplicaShard {
    /// What the replica of one of this loop's partitions works on.
    package func store(of partition: PartitionID) -> PartitionStore {
        loop.assertInLoop()
        return PartitionStore(self, partition)
    }

    /// Who reigns. At the start this node does, over all; whoever replicates says of each partition what holds.
    ///
    /// - Parameter leavesMarks: of what is evicted, expired or invalidated from now on.
    package func setReign(_ partition: PartitionID, isPrimary: Bool, leavesMarks: Bool) {
        loop.assertInLoop()
        let place = box.contents.table.partitions.place(of: partition)
        box.contents.table.setReign(at: place, isPrimary: isPrimary, leavesMarks: leavesMarks)
        guard !isPrimary else { return }
        moveLeases(of: partition)
        box.contents.waitingRoom?.noteReignLost(partition)
    }

    /// This node reigns no longer over `partition`. Those who wait are told in another call, when whoever says so is
    /// done; what moves in one turn is looked up at once.
    private func moveLeases(of partition: PartitionID) {
        guard box.hasLeases else { return }
        if box.reignsLost.isEmpty { shard.tellLater { $0.endMovedLeases() } }
        box.reignsLost.insert(partition)
    }

    /// Whether `takeChanges` has something to give.
    package var hasChanges: Bool {
        loop.assertInLoop()
        return !box.contents.table.changes.isEmpty
    }

    /// What has changed since this was last asked, but for what was applied in a `PartitionStore`. To be asked behind
    /// each command, before anything else runs: a delete takes its own version, a put the value as it is now.
    package func takeChanges() -> ShardChanges {
        loop.assertInLoop()
        return box.contents.table.takeChanges()
    }

    package func takeDurableChanges() -> ShardChanges {
        loop.assertInLoop()
        return box.contents.table.takeDurableChanges()
    }

    /// Has `run` called on the loop whenever upkeep, or a removal of many entries, has left changes to be taken.
    package func whenUpkeepChanges(_ run: @escaping () -> Void) {
        loop.assertInLoop()
        box.upkeepWatcher = run
    }

    /// Learns a time of another node's hybrid clock, if that is not too far ahead (Cache rule 15).
    package func merge(time: UInt64) {
        loop.assertInLoop()
        _ = box.contents.clock.merge(Version(time: time, node: 0), now: loop.now)
    }

    /// What others are told of this shard's clock.
    package var clockReading: UInt64 {
        loop.assertInLoop()
        return box.contents.clock.reading(now: loop.now)
    }

    /// Evicts up to `count` entries of these partitions, over which this node reigns, because a copy elsewhere is short
    /// of memory (Cache rule 22). Returns how many went; they are among the changes.
    package func evict(upTo count: Int, of partitions: Set<PartitionID>) -> Int {
        loop.assertInLoop()
        return box.contents.table.evict(upTo: count, of: partitions, now: loop.now)
    }

    /// Partitions that had to take in something that there is no memory for at all: this node's copies of them lack
    /// it, and are to be given up.
    package func takeOverfull() -> [PartitionID] {
        loop.assertInLoop()
        guard !box.contents.table.overfull.isEmpty else { return [] }
        defer { box.contents.table.overfull = [] }
        return box.contents.table.overfull.sorted().map { box.contents.table.partitions.id(at: $0) }
    }

    package var isOverfull: Bool { !box.contents.table.overfull.isEmpty }

    /// A 20th of this shard's share of the budget; past it, absent nodes are no longer waited for (Cache rule 19).
    package var hasTooManyMarks: Bool {
        loop.assertInLoop()
        return box.contents.table.use.marks > account.budget / account.shards / 20
    }
}
