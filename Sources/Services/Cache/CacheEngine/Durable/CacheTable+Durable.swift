import Cluster

extension CacheTable {
    func place(of database: DatabaseID) -> Int {
        guard let partition = database.partition else { preconditionFailure("database \(database.number) is spread") }
        return partitions.place(of: partition)
    }

    func size(of database: DatabaseID) -> DurableSize {
        DurableSize(keys: entries(of: database), bytes: queues.keptBytes[database.index])
    }

    mutating func reserve(keys: Int, at place: Int) {
        changePartition(place) { $0.index.reserve(keys) }
        changeCopy(place) { $0.byKeyHash.reserve(keys) }
    }

    /// Removes about `keysMax` entries from the partition at `place`, without logging the removals. Returns whether any
    /// entries are left.
    mutating func dropSome(at place: Int, keysMax: Int) -> Bool {
        var refs: [UInt32] = []
        var visits: Int = .max
        _ = copies[place].byKeyHash.collect(from: 0, into: &refs, entriesMax: keysMax, visits: &visits)
        for ref in refs {
            let record = arena.record(ref)
            takeOut(ref, key(record.key).indexHash, keyHash(record), place)
        }
        return partitions[place].index.count > 0
    }

    /// Takes the changes of durable databases and discards all other changes, which a node without followers does not
    /// need.
    package mutating func takeDurableChanges() -> ShardChanges {
        defer { keepsJournals = false }
        changes.keepDurable()
        return changes.isEmpty ? ShardChanges() : takeChanges()
    }
}

extension Version {
    static var latest: Version { Version(time: .max, node: .max) }
}
