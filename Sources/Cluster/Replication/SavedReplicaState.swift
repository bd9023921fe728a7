/// The replica state that a snapshot saves with a partition's contents, so that they can be used after a restart.
package struct SavedReplicaState: Hashable, Sendable {
    /// The last time at which the primary knew of everything in this copy, on the hybrid clock.
    package let confirmedAt: UInt64
    /// Tombstones up to this time of the hybrid clock had been forgotten.
    package let floor: UInt64
    /// The process kept running after it saved these contents, and then crashed. Other nodes may have relied on its
    /// later state, and forgotten the tombstones for entries that are still in the snapshot.
    package let isOvertaken: Bool

    package init(confirmedAt: UInt64, floor: UInt64, isOvertaken: Bool = false) {
        self.confirmedAt = confirmedAt
        self.floor = floor
        self.isOvertaken = isOvertaken
    }
}

extension PartitionReplica {
    package var savedState: SavedReplicaState {
        SavedReplicaState(confirmedAt: confirmedAt, floor: floor, isOvertaken: isOvertaken)
    }

    /// Overtaken contents are a last resort, for when all nodes, or all that held the partition, have gone down. They
    /// are dropped if another node is primary and its record lists this node as neither missed nor complete.
    mutating func judgeOvertaken(_ store: inout some ReplicaStore & ~Copyable) {
        guard isOvertaken, let record else { return }
        if record.primary == own {
            isOvertaken = record.isPartial
            return
        }
        isOvertaken = false
        if !record.missed.contains(own.node), !record.isComplete(own) { dropAll(&store) }
    }
}
