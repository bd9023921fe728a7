package import Cluster

/// One change of one entry, for replication to read.
package struct CacheChange: Equatable, Sendable {
    package enum Kind: UInt8, Sendable {
        /// The entry was written, or given new deadlines.
        case put
        case deleted
        case expired
        case evicted
        /// One of the entry's tags was invalidated.
        case invalidated
        /// All of the partition's entries and tombstones up to `version` were removed.
        case cleared
    }

    /// XXH3 of the key under the cluster's seed. Zero for `cleared`.
    package let keyHash: UInt64
    /// The version of the write or delete. If the entry expired, or was evicted or invalidated, this is the entry's own
    /// version.
    package let version: Version
    package let partition: PartitionID
    package let kind: Kind
    /// Whether the removal leaves a tombstone at `version`, so that an older copy cannot bring the key back
    /// (cache rule: tombstones).
    package let leavesTombstone: Bool
    /// For a put, the entry's record and `CacheArena.freeCount` at that time. They save a search of the index, which
    /// would miss the processor's cache.
    var ref: UInt32 = 0
    var freeCount: UInt32 = 0
}

extension CacheTable {
    /// The present record of a changed key, or zero if it has none.
    @inline(__always)
    func ref(of change: CacheChange) -> UInt32 {
        guard change.ref == 0 || change.freeCount != arena.freeCount else { return change.ref }
        return ref(of: change.keyHash, at: partitions.localPartition(of: change.partition))
    }
}

/// Holds changes in order until they are read. It reuses its storage, because every write adds a change.
package struct ChangeLog: RandomAccessCollection, Sendable {
    private var storage: [CacheChange] = []
    package private(set) var count = 0

    package init() {}

    package var startIndex: Int { 0 }
    package var endIndex: Int { count }

    package subscript(index: Int) -> CacheChange {
        precondition(index < count)
        return storage[index]
    }

    @inline(__always)
    mutating func append(_ change: CacheChange) {
        if count < storage.count {
            storage[count] = change
        } else {
            storage.append(change)
        }
        count += 1
    }

    @inline(__always)
    mutating func clear() { count = 0 }

    mutating func keepDurable() {
        let all = count
        count = 0
        for index in 0..<all where storage[index].partition.isDurable { append(storage[index]) }
    }

    mutating func removeLast() {
        precondition(count > 0)
        count -= 1
    }
}
