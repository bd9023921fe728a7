import Cluster

/// A table's part in replication.
///
/// Entries have a second index, by a key hash that is the same on all nodes (`PartitionCopy`). Deletes leave
/// tombstones, and changes stay in `changes` until they are taken. If another node is a partition's primary, only that
/// node removes the partition's entries. Such entries are *foreign*, and eviction keeps requeuing them in the main
/// queue.
///
/// For each key hash, the table keeps only the newest entry or tombstone, so the order of arrival does not matter. So
/// while a key exists, a client cannot write another with the same hash.
extension CacheTable {
    /// Whether this node is the primary of `localPartition`, and so decides which entries to remove.
    @inline(__always)
    func isOwn(_ localPartition: Int) -> Bool { copies[localPartition].isPrimary }

    func isOwn(_ partition: PartitionID) -> Bool { isOwn(partitions.localPartition(of: partition)) }

    /// Whether the key has a tombstone later than `version`. This detects deletes made by other nodes.
    func isDeleted(_ key: Span<UInt8>, since version: Version) -> Bool {
        let key = self.key(key)
        return copies[partitions.localPartition(of: key.partition)].tombstones.version(of: key.sharedHash).map {
            $0 > version
        }
            ?? false
    }

    /// The version that a change of the key must exceed: that of its entry or tombstone, or of a later flush.
    func replacedVersion(of key: borrowing CacheKey) -> Version {
        let localPartition = partitions.localPartition(of: key.partition)
        return max(
            version(of: key.sharedHash, at: localPartition) ?? .zero, copies[localPartition].clearedThrough,
            flushedThrough(key.database, at: localPartition), databases[key.database].clearedAt,
            copies[localPartition].hiddenThrough)
    }

    /// Sets whether this node is the primary of `localPartition`.
    ///
    /// - Parameter leavesTombstones: whether evicted, expired and invalidated entries leave tombstones from now on.
    mutating func setPrimaryEpoch(at localPartition: Int, isPrimary: Bool, leavesTombstones: Bool) {
        if copies[localPartition].isPrimary != isPrimary {
            if isPrimary { maintenance.requestInvalidSweep() }
            let entries = evictableEntries(at: localPartition)
            roles.noteRoleChange(
                isPrimary: isPrimary, entries: entries, isDurable: partitions.isDurable(localPartition))
        }
        copies.change(localPartition) {
            $0.isPrimary = isPrimary
            $0.leavesTombstones = leavesTombstones
        }
    }

    mutating func setHiddenThrough(_ hiddenThrough: Version, at localPartition: Int) {
        hidingPartitions += (hiddenThrough == .zero ? 0 : 1) - (copies[localPartition].hiddenThrough == .zero ? 0 : 1)
        copies.change(localPartition) { $0.hiddenThrough = hiddenThrough }
    }

    @inline(__always)
    func hidesUnproven(_ record: CacheRecord) -> Bool {
        hidingPartitions > 0 && record.version <= hiddenThrough(over: record.key)
    }

    func hidesUnproven(_ key: Span<UInt8>) -> Bool { hidingPartitions > 0 && hiddenThrough(over: key) != .zero }

    @inline(never)
    private func hiddenThrough(over name: Span<UInt8>) -> Version {
        copies[partitions.localPartition(of: key(name).partition)].hiddenThrough
    }

    func leavesTombstone(_ cause: CacheChange.Kind, at localPartition: Int) -> Bool {
        switch cause {
        case .put, .cleared: false
        case .deleted: true
        case .expired, .evicted, .invalidated: copies[localPartition].leavesTombstones
        }
    }

    // MARK: Adding and removing entries

    /// Call it before inserting `key`. Throws if a live key has its hash: the seed is no secret, so a client could
    /// otherwise remove keys that its token may not touch.
    mutating func claimHash(of key: borrowing CacheKey, now: UInt64) throws(CacheError) {
        let twin = ref(of: key.sharedHash, at: partitions.localPartition(of: key.partition))
        guard twin != 0 else { return }
        guard !isLive(twin, now) else { throw .hashTaken }
        removeTwin(of: key)
    }

    /// Whether `claimHash` would refuse this key, which is absent.
    func isHashTaken(_ key: borrowing CacheKey, now: UInt64) -> Bool {
        let twin = ref(of: key.sharedHash, at: partitions.localPartition(of: key.partition))
        return twin != 0 && twin != locate(key) && isLive(twin, now)
    }

    private func isLive(_ ref: UInt32, _ now: UInt64) -> Bool {
        !arena.record(ref).isGone(now) && !isVoid(arena.record(ref))
    }

    /// Removes the entry that has the hash of a key that is absent. For a copy's write, which a primary has accepted.
    mutating func removeTwin(of key: borrowing CacheKey) {
        _ = removeUnlessNewer(key.sharedHash, through: .latest, at: partitions.localPartition(of: key.partition))
    }

    /// Adds a new entry to the index that replication uses (`byKeyHash`), and removes any tombstone with its key hash.
    mutating func addToHashIndex(_ ref: UInt32, _ keyHash: UInt64, at localPartition: Int) {
        changeCopy(localPartition) { $0.byKeyHash.insert(PartitionCopy.indexHash(keyHash), ref) }
        removeTombstone(keyHash, at: localPartition)
        if !copies[localPartition].isPrimary, !arena.record(ref).flags.isNeverEvicted { roles.noteForeignEntries(1) }
    }

    /// Removes an entry from the index that replication uses (`byKeyHash`), before the entry leaves the table.
    mutating func removeFromHashIndex(_ ref: UInt32, _ keyHash: UInt64, at localPartition: Int) {
        changeCopy(localPartition) { $0.byKeyHash.remove(PartitionCopy.indexHash(keyHash), ref) }
        if !copies[localPartition].isPrimary, !arena.record(ref).flags.isNeverEvicted { roles.noteForeignEntries(-1) }
    }

    /// Leaves a tombstone for a deleted key that is absent here, because another copy may hold it. Does nothing if
    /// another key has the same hash, since the tombstone would remove that key.
    mutating func dropAbsent(_ key: borrowing CacheKey, _ version: Version) {
        let keyHash = key.sharedHash
        guard ref(of: keyHash, at: partitions.localPartition(of: key.partition)) == 0 else { return }
        pending.append(
            CacheChange(
                keyHash: keyHash, version: version, partition: key.partition, kind: .deleted, leavesTombstone: true))
        _ = leaveTombstone(keyHash, version, at: partitions.localPartition(of: key.partition))
    }

    /// The ref of the entry with this key hash, or zero if there is none.
    func ref(of keyHash: UInt64, at localPartition: Int) -> UInt32 {
        var probe = copies[localPartition].byKeyHash.probe(PartitionCopy.indexHash(keyHash))
        while true {
            let ref = copies[localPartition].byKeyHash.next(&probe)
            if ref == 0 || self.keyHash(arena.record(ref)) == keyHash { return ref }
        }
    }

    // MARK: Tombstones

    /// Records a tombstone for this key hash at `version`. Returns false if this tombstone, or anything newer for the
    /// key, is already known.
    mutating func leaveTombstone(_ keyHash: UInt64, _ version: Version, at localPartition: Int) -> Bool {
        guard version > copies[localPartition].clearedThrough, !partitions.isDurable(localPartition) else {
            return false
        }
        if let known = copies[localPartition].tombstones.version(of: keyHash), known >= version { return false }
        if let database = DatabaseID(flushHash: keyHash) {
            takeOutAll(of: database, through: version, at: localPartition)
        }
        // An entry that survives `removeUnlessNewer` is newer than the tombstone.
        guard
            removeUnlessNewer(keyHash, through: version, at: localPartition)
                || ref(of: keyHash, at: localPartition) == 0
        else { return false }
        let old = changeCopy(localPartition) { $0.tombstones.set(keyHash, version) }
        changePartition(localPartition) { partition in
            if let old {
                partition.digest.toggle(keyHash, old, isTombstone: true)
            } else {
                partition.tombstones += 1
            }
            partition.digest.toggle(keyHash, version, isTombstone: true)
        }
        return true
    }

    private mutating func removeTombstone(_ keyHash: UInt64, at localPartition: Int) {
        guard partitions[localPartition].tombstones > 0,
            let old = changeCopy(localPartition, { $0.tombstones.remove(keyHash) })
        else {
            return
        }
        changePartition(localPartition) { partition in
            partition.tombstones -= 1
            partition.digest.toggle(keyHash, old, isTombstone: true)
        }
    }

    /// Removes the entry with this key hash unless it is newer than `version`. Returns whether it removed one.
    mutating func removeUnlessNewer(_ keyHash: UInt64, through version: Version, at localPartition: Int) -> Bool {
        let ref = ref(of: keyHash, at: localPartition)
        guard ref != 0, arena.record(ref).version <= version else { return false }
        removeUnlogged(ref, key(arena.record(ref).key).indexHash, keyHash, localPartition)
        return true
    }

    mutating func forgetTombstones(through time: UInt64, at localPartition: Int) {
        guard partitions[localPartition].tombstones > 0 else { return }
        forgetTombstones(at: localPartition) { $0.time <= time }
        let cleared = copies[localPartition].clearedThrough
        guard cleared != .zero, cleared.time <= time else { return }
        copies.change(localPartition) { $0.clearedThrough = .zero }
        changePartition(localPartition) { partition in
            partition.tombstones -= 1
            partition.digest.toggle(Self.clearedHash, cleared, isTombstone: true)
        }
    }

    private mutating func forgetTombstones(at localPartition: Int, where isOld: (Version) -> Bool) {
        let forgotten = changeCopy(localPartition) { $0.tombstones.forget(where: isOld) }
        guard !forgotten.isEmpty else { return }
        changePartition(localPartition) { partition in
            partition.tombstones -= forgotten.count
            for tombstone in forgotten {
                partition.digest.toggle(tombstone.keyHash, tombstone.version, isTombstone: true)
            }
        }
    }

    // MARK: Clearing

    /// The key hash of a cleared partition's tombstone.
    static var clearedHash: UInt64 { 0 }

    /// Removes a partition's entries and tombstones up to `version`, and records the clear. Returns false if this clear
    /// or a later one is already known. Walks the whole partition.
    mutating func clear(through version: Version, at localPartition: Int) -> Bool {
        let old = copies[localPartition].clearedThrough
        guard version > old else { return false }
        copies.change(localPartition) { $0.clearedThrough = version }
        changePartition(localPartition) { partition in
            if old == .zero {
                partition.tombstones += 1
            } else {
                partition.digest.toggle(Self.clearedHash, old, isTombstone: true)
            }
            partition.digest.toggle(Self.clearedHash, version, isTombstone: true)
        }
        for ref in refs(at: localPartition) where arena.record(ref).version <= version {
            let record = arena.record(ref)
            removeUnlogged(ref, key(record.key).indexHash, keyHash(record), localPartition)
        }
        forgetTombstones(at: localPartition) { $0 <= version }
        return true
    }

    // MARK: Shared

    /// Changes a partition's replication state, and charges the memory account for its growth.
    @discardableResult
    mutating func changeCopy<Result>(_ localPartition: Int, _ body: (inout PartitionCopy) -> Result) -> Result {
        let indexBytes = copies[localPartition].indexBytes
        let tombstoneBytes = copies[localPartition].tombstones.bytes
        let result = copies.change(localPartition, body)
        if copies[localPartition].byKeyHash.isVacant {
            copies.change(localPartition) { $0.byKeyHash = PartitionIndex() }
        }
        let indexGrowth = copies[localPartition].indexBytes - indexBytes
        let tombstoneGrowth = copies[localPartition].tombstones.bytes - tombstoneBytes
        charges.noteGrowth(indexes: indexGrowth, tombstones: tombstoneGrowth)
        return result
    }

    /// Continues resizing the indexes of a partition's replication state.
    mutating func maintainCopy(_ localPartition: Int, visits: Int) {
        guard copies[localPartition].byKeyHash.isMoving || partitions[localPartition].tombstones > 0 else { return }
        changeCopy(localPartition) { copy in
            if copy.byKeyHash.isMoving { copy.byKeyHash.move(visits: visits) }
            copy.tombstones.maintain(visits: visits)
        }
    }
}

extension PartitionIndex {
    var isVacant: Bool { count == 0 && !isMoving }
}
