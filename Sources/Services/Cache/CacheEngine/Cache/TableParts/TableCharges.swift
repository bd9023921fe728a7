import Cluster

/// The figures that one table has reported to the node's `MemoryAccount`, which all loops share.
///
/// Invariant: the account has been charged exactly `use`, and `refund` gives all of it back. Blobs are the exception:
/// each is charged for as long as it exists, so the table only counts them as held.
struct TableCharges {
    private(set) var use = MemoryUse()
    /// The never-evicted entries as last reported. `unloggedBytes` are those outside durable databases.
    private(set) var neverEvicted = (bytes: 0, entries: 0, unloggedBytes: 0)
    /// The peak of `use.trees` since the account was last told of freed trees.
    private var treeBytesPeak = 0
    private let account: MemoryAccount

    /// Memory is returned to the kernel once this many bytes of trees have been freed.
    private static let trimBytes = 32 << 20

    init(_ account: MemoryAccount, fixedBytes: Int) {
        self.account = account
        use.fixed = fixedBytes
        account.charge(fixedBytes)
    }

    /// The bytes that count against the table's share of the budget. All tables make room for the rest together.
    var evictableBytes: Int {
        use.total - neverEvicted.bytes - neverEvicted.entries * MemoryLimits.neverEvictedIndexBytes
    }

    @inline(__always)
    mutating func noteGrowth(indexes: Int, digests: Int = 0, tombstones: Int = 0) {
        guard indexes != 0 || digests != 0 || tombstones != 0 else { return }
        use.indexes += indexes
        use.digests += digests
        use.tombstones += tombstones
        account.charge(indexes + digests + tombstones)
    }

    @inline(__always)
    mutating func notePages(count: Int) {
        let growth = count * CacheArena.pageCost - use.pages
        guard growth != 0 else { return }
        use.pages += growth
        account.charge(growth)
    }

    mutating func noteGhosts(bytes: Int) {
        guard bytes != use.ghosts else { return }
        account.charge(bytes - use.ghosts)
        use.ghosts = bytes
    }

    mutating func noteBlobGrowth(_ bytes: Int) {
        use.blobs += bytes
        account.adjustHeld(bytes)
    }

    mutating func noteTreeGrowth(_ bytes: Int) {
        use.trees += bytes
        account.charge(bytes)
        treeBytesPeak = max(treeBytesPeak, use.trees)
    }

    /// Only maintenance calls this, because the use also dips while a tree is being replaced.
    mutating func maybeReportFreedTrees() {
        guard treeBytesPeak - use.trees >= Self.trimBytes else { return }
        treeBytesPeak = use.trees
        account.noteTreesFreed()
    }

    @inline(__always)
    mutating func noteNeverEvicted(in queues: borrowing EvictionQueues) {
        let bytes = queues.neverEvicted.bytes
        let entries = queues.neverEvicted.count
        let unloggedBytes = queues.unloggedBytes
        guard bytes != neverEvicted.bytes || entries != neverEvicted.entries else { return }
        account.adjustNeverEvicted(
            bytes - neverEvicted.bytes, entries: entries - neverEvicted.entries,
            unlogged: unloggedBytes - neverEvicted.unloggedBytes)
        neverEvicted = (bytes, entries, unloggedBytes)
    }

    /// Call it once, when the table is destroyed.
    func refund() {
        account.charge(use.blobs - use.total)
        account.adjustHeld(-use.blobs)
        account.adjustNeverEvicted(
            -neverEvicted.bytes, entries: -neverEvicted.entries, unlogged: -neverEvicted.unloggedBytes)
    }
}
