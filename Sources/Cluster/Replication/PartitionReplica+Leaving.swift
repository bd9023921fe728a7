/// What a node has to do before it may be asked, and before it may go.
extension PartitionReplica {
    /// The partition's home is here, and something of it may be missing.
    package var isLacking: Bool { view.homeOwners.contains(own.node) && !isWhole }

    /// Whether something that was written would be lost, or have fewer copies than it can have, if this node were gone
    /// (Cache rule 18): it reigns, or holds what is not known to be on all who are to have it. Where nobody stays
    /// nobody waits: of a cluster that is stopped as a whole no node needs another.
    package func isNeeded(_ store: borrowing some ReplicaStore & ~Copyable) -> Bool {
        let heirs = owners.filter { $0 != own.node }
        guard !heirs.isEmpty else { return false }
        if reigning != nil { return true }
        guard !store.isVacant, !isReleased else { return false }
        guard !isMistrusted, let record, record.isComplete(own) else { return true }
        // Not these very ones: an owner without room is stood in for.
        let staying = record.complete.count { copy in
            copy != own && isAlive(copy) && !(view.peer(copy.node)?.isLeaving ?? true)
        }
        return staying < heirs.count
    }
}
