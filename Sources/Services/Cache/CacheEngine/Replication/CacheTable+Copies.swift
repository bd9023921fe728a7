import Cluster

/// A table's part in replication.
///
/// Its entries have a second index by the hash that all nodes share (`PartitionCopy`), deletes leave marks, and what
/// changed stays in `changes` until it is taken. Where another node reigns, nothing ends but by that node's word: such
/// an entry is *foreign*, and goes round in the main queue past all evictions.
///
/// Of each key hash there is one thing, the newest: an entry, or a mark. So the order in which they arrive does not
/// matter. Where two keys share a hash, the later one that is written ends the other.
extension CacheTable {
    /// Whether this node says what ends in the partition at `place`.
    @inline(__always)
    func isOwn(_ place: Int) -> Bool { copies[place].isPrimary }

    func isOwn(_ partition: PartitionID) -> Bool { isOwn(partitions.place(of: partition)) }

    /// Whether the key was deleted later than `version`, as far as marks say: for deletes that other nodes have made.
    func isDeleted(_ key: Span<UInt8>, since version: Version) -> Bool {
        let key = self.key(key)
        return copies[partitions.place(of: key.partition)].marks.version(of: key.sharedHash).map { $0 > version }
            ?? false
    }

    /// - Parameter leavesMarks: of what is evicted, expired or invalidated from now on.
    mutating func setReign(at place: Int, isPrimary: Bool, leavesMarks: Bool) {
        if copies[place].isPrimary != isPrimary {
            foreignCount += isPrimary ? -evictableEntries(at: place) : evictableEntries(at: place)
        }
        copies.change(place) {
            $0.isPrimary = isPrimary
            $0.leavesMarks = leavesMarks
        }
    }

    func leavesMark(_ cause: CacheChange.Kind, at place: Int) -> Bool {
        switch cause {
        case .put, .cleared: false
        case .deleted: true
        case .expired, .evicted, .invalidated: copies[place].leavesMarks
        }
    }

    // MARK: Entries come and go

    /// A new entry is in the table. What else has its key hash ends.
    mutating func enlist(_ ref: UInt32, _ keyHash: UInt64, at place: Int) {
        _ = takeOut(keyHash, through: .latest, at: place)
        changeCopy(place) { $0.byKeyHash.insert(PartitionCopy.indexHash(keyHash), ref) }
        removeMark(keyHash, at: place)
        if !copies[place].isPrimary, !arena.record(ref).flags.isKept { foreignCount += 1 }
    }

    /// An entry is about to leave it.
    mutating func delist(_ ref: UInt32, _ keyHash: UInt64, at place: Int) {
        changeCopy(place) { $0.byKeyHash.remove(PartitionCopy.indexHash(keyHash), ref) }
        if !copies[place].isPrimary, !arena.record(ref).flags.isKept { foreignCount -= 1 }
    }

    /// A key was deleted that is not here: another copy may hold it. Where another key has its hash nothing is done, or
    /// that would end instead.
    mutating func dropAbsent(_ key: borrowing CacheKey, _ version: Version) {
        let keyHash = key.sharedHash
        guard ref(of: keyHash, at: partitions.place(of: key.partition)) == 0 else { return }
        changes.append(
            CacheChange(
                keyHash: keyHash, version: version, partition: key.partition, kind: .deleted, leavesMark: true))
        _ = leaveMark(keyHash, version, at: partitions.place(of: key.partition))
    }

    /// The entry with this key hash; zero: there is none.
    func ref(of keyHash: UInt64, at place: Int) -> UInt32 {
        var probe = copies[place].byKeyHash.probe(PartitionCopy.indexHash(keyHash))
        while true {
            let ref = copies[place].byKeyHash.next(&probe)
            if ref == 0 || self.keyHash(arena.record(ref)) == keyHash { return ref }
        }
    }

    // MARK: Marks

    /// Remembers that what had this key hash ended with `version`. False: that, or something newer, was known.
    mutating func leaveMark(_ keyHash: UInt64, _ version: Version, at place: Int) -> Bool {
        guard version > copies[place].clearedThrough, !partitions.isDurable(place) else { return false }
        if let known = copies[place].marks.version(of: keyHash), known >= version { return false }
        if let database = DatabaseID(flushHash: keyHash) { takeOutAll(of: database, through: version, at: place) }
        // What is not taken out is newer.
        guard takeOut(keyHash, through: version, at: place) || ref(of: keyHash, at: place) == 0 else { return false }
        let old = changeCopy(place) { $0.marks.set(keyHash, version) }
        changePartition(place) { partition in
            if let old {
                partition.digest.toggle(keyHash, old, isMark: true)
            } else {
                partition.marks += 1
            }
            partition.digest.toggle(keyHash, version, isMark: true)
        }
        return true
    }

    private mutating func removeMark(_ keyHash: UInt64, at place: Int) {
        guard partitions[place].marks > 0, let old = changeCopy(place, { $0.marks.remove(keyHash) }) else { return }
        changePartition(place) { partition in
            partition.marks -= 1
            partition.digest.toggle(keyHash, old, isMark: true)
        }
    }

    /// Takes out the entry with this key hash unless it is newer than `version`. False: there was none.
    mutating func takeOut(_ keyHash: UInt64, through version: Version, at place: Int) -> Bool {
        let ref = ref(of: keyHash, at: place)
        guard ref != 0, arena.record(ref).version <= version else { return false }
        takeOut(ref, key(arena.record(ref).key).indexHash, keyHash, place)
        return true
    }

    mutating func forgetMarks(through time: UInt64, at place: Int) {
        guard partitions[place].marks > 0 else { return }
        forgetMarks(at: place) { $0.time <= time }
        let cleared = copies[place].clearedThrough
        guard cleared != .zero, cleared.time <= time else { return }
        copies.change(place) { $0.clearedThrough = .zero }
        changePartition(place) { partition in
            partition.marks -= 1
            partition.digest.toggle(Self.clearedHash, cleared, isMark: true)
        }
    }

    private mutating func forgetMarks(at place: Int, where isOld: (Version) -> Bool) {
        let forgotten = changeCopy(place) { $0.marks.forget(where: isOld) }
        guard !forgotten.isEmpty else { return }
        changePartition(place) { partition in
            partition.marks -= forgotten.count
            for mark in forgotten { partition.digest.toggle(mark.keyHash, mark.version, isMark: true) }
        }
    }

    // MARK: Clearing

    /// Under which key hash it is remembered that a partition was cleared.
    static var clearedHash: UInt64 { 0 }

    /// Removes all that a partition holds up to `version`, marks too, and remembers that. False: that, or something
    /// newer, was known. It costs a walk over the partition.
    mutating func clear(through version: Version, at place: Int) -> Bool {
        let old = copies[place].clearedThrough
        guard version > old else { return false }
        copies.change(place) { $0.clearedThrough = version }
        changePartition(place) { partition in
            if old == .zero {
                partition.marks += 1
            } else {
                partition.digest.toggle(Self.clearedHash, old, isMark: true)
            }
            partition.digest.toggle(Self.clearedHash, version, isMark: true)
        }
        for ref in refs(at: place) where arena.record(ref).version <= version {
            let record = arena.record(ref)
            takeOut(ref, key(record.key).indexHash, keyHash(record), place)
        }
        forgetMarks(at: place) { $0 <= version }
        return true
    }

    // MARK: Shared

    /// Changes a copy, and charges what it has grown by.
    @discardableResult
    mutating func changeCopy<Result>(_ place: Int, _ body: (inout PartitionCopy) -> Result) -> Result {
        let (indexBytes, markBytes) = (copies[place].indexBytes, copies[place].marks.bytes)
        let result = copies.change(place, body)
        if copies[place].byKeyHash.isVacant {
            copies.change(place) { $0.byKeyHash = PartitionIndex() }
        }
        let indexGrowth = copies[place].indexBytes - indexBytes
        let markGrowth = copies[place].marks.bytes - markBytes
        guard indexGrowth != 0 || markGrowth != 0 else { return result }
        use.indexes += indexGrowth
        use.marks += markGrowth
        account.charge(indexGrowth + markGrowth)
        return result
    }

    /// Carries growing indexes on.
    mutating func maintainCopy(_ place: Int, visits: Int) {
        guard copies[place].byKeyHash.isMoving || partitions[place].marks > 0 else { return }
        changeCopy(place) { copy in
            if copy.byKeyHash.isMoving { copy.byKeyHash.move(visits: visits) }
            copy.marks.maintain(visits: visits)
        }
    }
}

extension PartitionIndex {
    var isVacant: Bool { count == 0 && !isMoving }
}
