import Cluster

extension CacheTable {
    func localPartition(of database: DatabaseID) -> Int { partitions.localPartition(of: partition(of: database)) }

    private func partition(of database: DatabaseID) -> PartitionID {
        guard let partition = database.partition else { preconditionFailure("database \(database.number) is spread") }
        return partition
    }

    /// Begins or ends an epoch in which this node serves the durable database.
    mutating func setServing(_ database: DatabaseID, _ isServing: Bool) {
        setPrimaryEpoch(at: localPartition(of: database), isPrimary: isServing, leavesTombstones: false)
        flushing.remove(database)
        dirtyKeys.reset(partition(of: database), isServed: isServing)
    }

    func noteStored(_ database: DatabaseID, through take: UInt64) {
        dirtyKeys.noteStored(through: take, in: partition(of: database))
    }

    func size(of database: DatabaseID) -> DurableSize {
        guard !isFlushing(database) else { return DurableSize() }
        return DurableSize(keys: entries(of: database), bytes: queues.neverEvictedBytes[database.index])
    }

    // MARK: Flushing

    /// Whether a flush has logged the removal of keys that are still here. No request may run meanwhile.
    func isFlushing(_ database: DatabaseID) -> Bool { !flushing.isEmpty && flushing.contains(database) }

    /// Logs the removal of all keys, and leaves it to `continueFlush` to drop them (durable rule: flushes).
    mutating func beginFlush(of database: DatabaseID, version: Version) {
        let localPartition = localPartition(of: database)
        guard isOwn(localPartition) else { return }
        logClear(of: partition(of: database), version: version)
        guard entries(of: database) > 0 else { return }
        flushing.insert(database)
        // Only a primary expires keys. Those of the flush would get records behind it, and keyspace events.
        setPrimaryEpoch(at: localPartition, isPrimary: false, leavesTombstones: false)
    }

    mutating func continueFlush(of database: DatabaseID, keysMax: Int) {
        guard isFlushing(database), !dropSome(at: localPartition(of: database), keysMax: keysMax) else { return }
        flushing.remove(database)
        setPrimaryEpoch(at: localPartition(of: database), isPrimary: true, leavesTombstones: false)
    }

    // MARK: Loading and unloading

    mutating func reserve(keys: Int, at localPartition: Int) {
        changePartition(localPartition) { $0.index.reserve(keys) }
        changeCopy(localPartition) { $0.byKeyHash.reserve(keys) }
    }

    /// Freeing this much of long structures takes about 10 ms.
    private static var dropBytesMax: Int { 16 << 20 }

    /// Removes about `keysMax` entries from `localPartition`, or fewer large ones, without logging the removals.
    /// Returns whether any entries are left.
    mutating func dropSome(at localPartition: Int, keysMax: Int) -> Bool {
        var refs: [UInt32] = []
        var visits: Int = .max
        _ = copies[localPartition].byKeyHash.collect(from: 0, into: &refs, entriesMax: keysMax, visits: &visits)
        var bytes = 0
        // A removal shifts the rest of its run in the index, so begin at the end.
        for ref in refs.reversed() where bytes < Self.dropBytesMax {
            let record = arena.record(ref)
            bytes += footprint(ref)
            removeUnlogged(ref, key(record.key).indexHash, keyHash(record), localPartition)
        }
        return partitions[localPartition].index.count > 0
    }

    /// Takes the changes of durable databases and discards all other changes, which a node without followers does not
    /// need.
    package mutating func takeDurableChanges() -> ShardChanges {
        defer { pending.noteTaker(replicatesCache: false) }
        pending.discardThoseOfCache()
        return changes.isEmpty ? ShardChanges() : takeChanges()
    }
}

extension Version {
    static var latest: Version { Version(time: .max, node: .max) }
}
