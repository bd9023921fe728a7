import Cluster

/// A partition's replication state, kept alongside its `CachePartition`.
struct PartitionCopy: ~Copyable {
    /// A second index of the partition's entries, by the upper half of their key hash. That hash is the same on all
    /// nodes, and peers identify entries only by it. It is not secret, so a client could craft collisions; client
    /// lookups therefore never use this index.
    var byKeyHash = PartitionIndex()
    var tombstones = Tombstones()
    /// The version at which the partition was last cleared. Every entry and tombstone is later. The clear counts as a
    /// tombstone itself. Zero if the partition was never cleared, or that tombstone has been forgotten.
    var clearedThrough = Version.zero
    /// Clients do not see the entries up to this version (cache rule: hidden entries). Zero if they see all.
    var hiddenThrough = Version.zero
    /// This node is the partition's primary, so only it evicts, expires and invalidates (cache rule: eviction).
    var isPrimary = true
    /// Whether evicted, expired and invalidated entries leave tombstones. They must while some node might hold an older
    /// value (cache rule: tombstones).
    var leavesTombstones = false

    var indexBytes: Int { byKeyHash.bytes }

    @inline(__always)
    static func indexHash(_ keyHash: UInt64) -> UInt32 { UInt32(truncatingIfNeeded: keyHash >> 32) }
}

/// The replication state of each of a table's partitions, in the same order as its `PartitionSet`.
@safe
struct PartitionCopies: ~Copyable {
    let count: Int
    private let base: UnsafeMutablePointer<PartitionCopy>

    init(count: Int) {
        self.count = count
        unsafe base = .allocate(capacity: count)
        for localPartition in 0..<count {
            unsafe (base + localPartition).initialize(to: PartitionCopy())
        }
    }

    deinit {
        unsafe base.deinitialize(count: count)
        unsafe base.deallocate()
    }

    var bytes: Int { count * MemoryLayout<PartitionCopy>.stride }

    subscript(localPartition: Int) -> PartitionCopy {
        @inline(__always)
        _read {
            precondition(localPartition >= 0 && localPartition < count)
            yield unsafe base[localPartition]
        }
    }

    /// The only way to change a partition's replication state. `PartitionSet.change` explains why.
    func change<Result>(_ localPartition: Int, _ body: (inout PartitionCopy) -> Result) -> Result {
        precondition(localPartition >= 0 && localPartition < count)
        return unsafe body(&base[localPartition])
    }
}
