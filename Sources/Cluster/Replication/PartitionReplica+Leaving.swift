/// Whether a node is ready to take requests, and whether it may leave.
extension PartitionReplica {
    /// Whether this node is an owner by the roster of the partition, but may not have all of its contents.
    package var isLacking: Bool { view.rosterOwners.contains(own.node) && !isWhole }

    /// Whether a write would be lost, or have fewer copies than it could, if this node left
    /// (cache rule: surplus replicas). That is the case if it is the primary, or holds entries that are not known to be
    /// on enough other nodes. Returns false if no other node is staying, so that nodes do not wait for each other when
    /// the whole cluster stops.
    package func isNeeded(_ store: borrowing some ReplicaStore & ~Copyable) -> Bool {
        let successors = owners.filter { $0 != own.node }
        guard !successors.isEmpty else { return false }
        if primaryState != nil { return true }
        guard !store.isVacant, !dismissal.isReleased else { return false }
        guard !isMistrusted, let record, record.isComplete(own) else { return true }
        // Any complete copy counts, not only the successors: an owner without room has a stand-in.
        let staying = record.complete.count { copy in
            copy != own && isAlive(copy) && !(view.peer(copy.node)?.isLeaving ?? true)
        }
        return staying < successors.count
    }
}
