import Cluster

extension CacheTable {
    func place(of group: DatabaseID) -> Int {
        guard let partition = group.partition else { preconditionFailure("database \(group.number) is no group") }
        return partitions.place(of: partition)
    }

    func size(of group: DatabaseID) -> GroupSize {
        GroupSize(keys: entries(of: group), bytes: queues.keptBytes[group.index])
    }

    /// On a node that has no other to tell, only durable groups have a use for changes.
    mutating func takeDurableChanges() -> ShardChanges {
        defer { keepsJournals = false }
        changes.keepDurable()
        return changes.isEmpty ? ShardChanges() : takeChanges()
    }
}

extension Version {
    static var latest: Version { Version(time: .max, node: .max) }
}
