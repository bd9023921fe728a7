package import Cluster

/// Databases share the indexes and the arena. The table counts their entries, limits the memory of entries that are
/// never evicted, and flushes one database without touching the others.
extension CacheTable {
    package func entries(of database: DatabaseID) -> Int {
        if database.isDurable { dirtyKeys.noteWalk(of: database.partition) }
        return databases[database].entries
    }

    package func entries(of database: DatabaseID, in partition: PartitionID) -> Int {
        dirtyKeys.noteWalk(of: partition)
        return partitions[partitions.localPartition(of: partition)].entries(of: database)
    }

    /// Counts an entry that is added (1) or removed (-1).
    mutating func tally(_ record: CacheRecord, _ change: Int, at localPartition: Int) {
        let database = record.database
        databases.noteChange(in: database, entries: change, expiring: record.expiresAt == 0 ? 0 : change)
        if record.flags.isNeverEvicted { partitions.change(localPartition) { $0.neverEvicted += change } }
        if database != .httpCache { partitions.change(localPartition) { $0.tally(database, change) } }
    }

    // MARK: Never-evicted entries

    /// The number of evictable entries in `localPartition`.
    func evictableEntries(at localPartition: Int) -> Int {
        partitions[localPartition].index.count - partitions[localPartition].neverEvicted
    }

    /// How many bytes of never-evicted memory are added if an entry of this shape replaces the one at `ref`. For a new
    /// entry, `ref` is zero.
    func neverEvictedGrowth(_ shape: RecordShape, valueLength: Int, over ref: UInt32) -> Int {
        let isInline = !shape.hasBlob && shape.bytes == shape.prefixBytes + valueLength
        let bytes = shape.bytes + (isInline ? 0 : valueLength)
        return ref != 0 && arena.record(ref).flags.isNeverEvicted
            ? bytes - footprint(ref) : bytes + MemoryLimits.neverEvictedIndexBytes
    }

    /// The memory limits that are already exceeded for a script or transaction that starts now in `database`.
    func exceededLimits(in database: DatabaseID) -> WriteBatch.Limits {
        var limits: WriteBatch.Limits = []
        if !account.hasRoomToKeep(1, in: database) || databases[database].refusesGrowth {
            limits.insert(.neverEvictedShare)
        }
        if evictor.policy == .refuse, account.used > account.budget { limits.insert(.budget) }
        if account.enforcesCeiling(evicts: evictor.policy == .evict) { limits.insert(.ceiling) }
        return limits
    }

    mutating func checkRoomToKeep(_ growth: Int, in database: DatabaseID) throws(CacheError) {
        guard growth > 0, !hasReservedRoom else { return }
        try checkDisk(of: database)
        let fits = isRestoring ? account.hasRoomToRestore(growth) : account.hasRoomToKeep(growth, in: database)
        let isClosed = databases[database].refusesGrowth && !batch.isLifted
        guard isClosed || (!fits && batch.enforces(.neverEvictedShare)) else { return }
        counts.refused += 1
        throw account.largeDatabase(for: database).map(CacheError.crowded) ?? .full
    }

    /// Refuses a write if the database's log is short of disk space, unless the running script or transaction has
    /// already written. Every change is logged, so even a change that needs no memory takes disk space until the next
    /// compaction.
    @inline(__always)
    mutating func checkDisk(of database: DatabaseID) throws(CacheError) {
        guard databases[database].isDiskShort, !batch.hasWritten else { return }
        counts.refused += 1
        throw .diskShort
    }

    /// Reports the size and number of this table's never-evicted entries to the memory account.
    @inline(__always)
    mutating func settleNeverEvicted() {
        charges.noteNeverEvicted(in: queues)
    }

    /// Whether this table must free memory before it takes `extra` more bytes. Never-evicted entries do not count
    /// against its share of the budget, because all tables make room for them together.
    func mustShed(extra: Int) -> Bool {
        account.mustShed(held: charges.evictableBytes, extra: extra)
    }

    // MARK: Flushing on a single node

    /// Whether the record was flushed and is only waiting to be removed.
    @inline(__always)
    func isVoid(_ record: CacheRecord) -> Bool {
        record.version < databases.latestClear && record.version < databases[record.database].clearedAt
    }

    // MARK: Flushing with replicas

    /// Removes the entries of `database` from a replicated partition and leaves one tombstone for all of them. That
    /// keeps an old copy from bringing them back (cache rule: tombstones). The tombstone has a reserved key hash, and
    /// is replicated, saved and forgotten like any other.
    mutating func flush(_ database: DatabaseID, in partition: PartitionID, version: Version) {
        let localPartition = partitions.localPartition(of: partition)
        let keyHash = database.flushHash
        guard isOwn(localPartition) else { return }
        pending.append(
            CacheChange(keyHash: keyHash, version: version, partition: partition, kind: .deleted, leavesTombstone: true)
        )
        _ = leaveTombstone(keyHash, version, at: localPartition)
    }

    /// The version of the latest flush of `database` that the partition still has a tombstone for, or zero if none.
    func flushedThrough(_ database: DatabaseID, at localPartition: Int) -> Version {
        copies[localPartition].tombstones.version(of: database.flushHash) ?? .zero
    }

    mutating func takeOutAll(of database: DatabaseID, through version: Version, at localPartition: Int) {
        guard partitions[localPartition].entries(of: database) > 0 else { return }
        for ref in refs(at: localPartition) {
            let record = arena.record(ref)
            guard record.version <= version, record.database == database else { continue }
            removeUnlogged(ref, key(record.key).indexHash, keyHash(record), localPartition)
        }
    }
}

/// One shard's statistics for a database, for the INFO command.
package struct DatabaseStatistics: Sendable {
    package let entries: Int
    /// Entries with a deadline.
    package let expiring: Int
    /// The average time to live of the expiring entries, in milliseconds, from a sample.
    package let meanTimeLeft: UInt64
}

extension DatabaseID {
    /// What to do about this database if its never-evicted entries crowd out the others.
    package var crowdingAdvice: String {
        let cache = Self.caches.first { $0.durable == self } ?? Self.caches[0]
        return "If database \(shown) is a cache, end its URL with /\(cache.shown)"
    }

    /// The lowest key hash of a flush tombstone. Key hash 0 marks a cleared partition, and 1 is given to keys whose own
    /// hash is reserved.
    private static let flushHashMin: UInt64 = 2
    static var flushHashEnd: UInt64 { flushHashMin + UInt64(volatileCount) }

    /// The key hash of the tombstone that a flush leaves.
    var flushHash: UInt64 { Self.flushHashMin + UInt64(number) }

    init?(flushHash: UInt64) {
        guard flushHash >= Self.flushHashMin, flushHash < Self.flushHashEnd else { return nil }
        self.init(stored: UInt8(flushHash - Self.flushHashMin))
    }
}

extension CacheRecord {
    var database: DatabaseID { DatabaseID(of: key) }
}
