import Cluster

/// A table's part in replication.
///
/// Entries have a second index, by a key hash that is the same on all nodes (`PartitionCopy`). Deletes leave
/// tombstones, and changes stay in `changes` until they are taken. If another node is a partition's primary, only that
/// node removes the partition's entries. Such entries are *foreign*, and eviction keeps requeuing them in the main
/// queue.
///
/// For each key hash, the table keeps only the newest entry or tombstone, so the order of arrival does not matter. If
/// two keys share a hash, writing one removes the other.
extension CacheTable {
    /// Whether this node is the primary of the partition at `place`, and so decides which entries to remove.
    @inline(__always)
    func isOwn(_ place: Int) -> Bool { copies[place].isPrimary }

    func isOwn(_ partition: PartitionID) -> Bool { isOwn(partitions.place(of: partition)) }

    /// Whether the key has a tombstone later than `version`. This detects deletes made by other nodes.
    func isDeleted(_ key: Span<UInt8>, since version: Version) -> Bool {
        let key = self.key(key)
        return copies[partitions.place(of: key.partition)].tombstones.version(of: key.sharedHash).map { $0 > version }
            ?? false
    }

    /// Sets whether this node is the primary of the partition at `place`.
    ///
    /// - Parameter leavesTombstones: whether evicted, expired and invalidated entries leave tombstones from now on.
    mutating func setReign(at place: Int, isPrimary: Bool, leavesTombstones: Bool) {
        if copies[place].isPrimary != isPrimary {
            if isPrimary { needsInvalidSweep = true }
            foreignCount += isPrimary ? -evictableEntries(at: place) : evictableEntries(at: place)
            if !partitions.isDurable(place) { ownPartitions += isPrimary ? 1 : -1 }
        }
        copies.change(place) {
            $0.isPrimary = isPrimary
            $0.leavesTombstones = leavesTombstones
        }
    }

    func leavesTombstone(_ cause: CacheChange.Kind, at place: Int) -> Bool {
        switch cause {
        case .put, .cleared: false
        case .deleted: true
        case .expired, .evicted, .invalidated: copies[place].leavesTombstones
        }
    }

    // MARK: Adding and removing entries

    /// Adds a new entry to the index that replication uses (`byKeyHash`), and removes any other entry or tombstone with
    /// its key hash.
    mutating func enlist(_ ref: UInt32, _ keyHash: UInt64, at place: Int) {
        _ = takeOut(keyHash, through: .latest, at: place)
        changeCopy(place) { $0.byKeyHash.insert(PartitionCopy.indexHash(keyHash), ref) }
        removeTombstone(keyHash, at: place)
        if !copies[place].isPrimary, !arena.record(ref).flags.isKept { foreignCount += 1 }
    }

    /// Removes an entry from the index that replication uses (`byKeyHash`), before the entry leaves the table.
    mutating func delist(_ ref: UInt32, _ keyHash: UInt64, at place: Int) {
        changeCopy(place) { $0.byKeyHash.remove(PartitionCopy.indexHash(keyHash), ref) }
        if !copies[place].isPrimary, !arena.record(ref).flags.isKept { foreignCount -= 1 }
    }

    /// Leaves a tombstone for a deleted key that is absent here, because another copy may hold it. Does nothing if
    /// another key has the same hash, since the tombstone would remove that key.
    mutating func dropAbsent(_ key: borrowing CacheKey, _ version: Version) {
        let keyHash = key.sharedHash
        guard ref(of: keyHash, at: partitions.place(of: key.partition)) == 0 else { return }
        changes.append(
            CacheChange(
                keyHash: keyHash, version: version, partition: key.partition, kind: .deleted, leavesTombstone: true))
        _ = leaveTombstone(keyHash, version, at: partitions.place(of: key.partition))
    }

    /// The ref of the entry with this key hash, or zero if there is none.
    func ref(of keyHash: UInt64, at place: Int) -> UInt32 {
        var probe = copies[place].byKeyHash.probe(PartitionCopy.indexHash(keyHash))
        while true {
            let ref = copies[place].byKeyHash.next(&probe)
            if ref == 0 || self.keyHash(arena.record(ref)) == keyHash { return ref }
        }
    }

    // MARK: Tombstones

    /// Records a tombstone for this key hash at `version`. Returns false if this tombstone, or anything newer for the
    /// key, is already known.
    mutating func leaveTombstone(_ keyHash: UInt64, _ version: Version, at place: Int) -> Bool {
        guard version > copies[place].clearedThrough, !partitions.isDurable(place) else { return false }
        if let known = copies[place].tombstones.version(of: keyHash), known >= version { return false }
        if let database = DatabaseID(flushHash: keyHash) { takeOutAll(of: database, through: version, at: place) }
        // An entry that survives `takeOut` is newer than the tombstone.
        guard takeOut(keyHash, through: version, at: place) || ref(of: keyHash, at: place) == 0 else { return false }
        let old = changeCopy(place) { $0.tombstones.set(keyHash, version) }
        changePartition(place) { partition in
            if let old {
                partition.digest.toggle(keyHash, old, isTombstone: true)
            } else {
                partition.tombstones += 1
            }
            partition.digest.toggle(keyHash, version, isTombstone: true)
        }
        return true
    }

    private mutating func removeTombstone(_ keyHash: UInt64, at place: Int) {
        guard partitions[place].tombstones > 0, let old = changeCopy(place, { $0.tombstones.remove(keyHash) }) else {
            return
        }
        changePartition(place) { partition in
            partition.tombstones -= 1
            partition.digest.toggle(keyHash, old, isTombstone: true)
        }
    }

    /// Removes the entry with this key hash unless it is newer than `version`. Returns whether it removed one.
    mutating func takeOut(_ keyHash: UInt64, through version: Version, at place: Int) -> Bool {
        let ref = ref(of: keyHash, at: place)
        guard ref != 0, arena.record(ref).version <= version else { return false }
        takeOut(ref, key(arena.record(ref).key).indexHash, keyHash, place)
        return true
    }

    mutating func forgetTombstones(through time: UInt64, at place: Int) {
        guard partitions[place].tombstones > 0 else { return }
        forgetTombstones(at: place) { $0.time <= time }
        let cleared = copies[place].clearedThrough
        guard cleared != .zero, cleared.time <= time else { return }
        copies.change(place) { $0.clearedThrough = .zero }
        changePartition(place) { partition in
            partition.tombstones -= 1
            partition.digest.toggle(Self.clearedHash, cleared, isTombstone: true)
        }
    }

    private mutating func forgetTombstones(at place: Int, where isOld: (Version) -> Bool) {
        let forgotten = changeCopy(place) { $0.tombstones.forget(where: isOld) }
        guard !forgotten.isEmpty else { return }
        changePartition(place) { partition in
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
    mutating func clear(through version: Version, at place: Int) -> Bool {
        let old = copies[place].clearedThrough
        guard version > old else { return false }
        copies.change(place) { $0.clearedThrough = version }
        changePartition(place) { partition in
            if old == .zero {
                partition.tombstones += 1
            } else {
                partition.digest.toggle(Self.clearedHash, old, isTombstone: true)
            }
            partition.digest.toggle(Self.clearedHash, version, isTombstone: true)
        }
        for ref in refs(at: place) where arena.record(ref).version <= version {
            let record = arena.record(ref)
            takeOut(ref, key(record.key).indexHash, keyHash(record), place)
        }
        forgetTombstones(at: place) { $0 <= version }
        return true
    }

    // MARK: Shared

    /// Changes a partition's replication state, and charges the memory account for its growth.
    @discardableResult
    mutating func changeCopy<Result>(_ place: Int, _ body: (inout PartitionCopy) -> Result) -> Result {
        let indexBytes = copies[place].indexBytes
        let tombstoneBytes = copies[place].tombstones.bytes
        let result = copies.change(place, body)
        if copies[place].byKeyHash.isVacant {
            copies.change(place) { $0.byKeyHash = PartitionIndex() }
        }
        let indexGrowth = copies[place].indexBytes - indexBytes
        let tombstoneGrowth = copies[place].tombstones.bytes - tombstoneBytes
        guard indexGrowth != 0 || tombstoneGrowth != 0 else { return result }
        use.indexes += indexGrowth
        use.tombstones += tombstoneGrowth
        account.charge(indexGrowth + tombstoneGrowth)
        return result
    }

    /// Continues resizing the indexes of a partition's replication state.
    mutating func maintainCopy(_ place: Int, visits: Int) {
        guard copies[place].byKeyHash.isMoving || partitions[place].tombstones > 0 else { return }
        changeCopy(place) { copy in
            if copy.byKeyHash.isMoving { copy.byKeyHash.move(visits: visits) }
            copy.tombstones.maintain(visits: visits)
        }
    }
}

extension PartitionIndex {
    var isVacant: Bool { count == 0 && !isMoving }
}
