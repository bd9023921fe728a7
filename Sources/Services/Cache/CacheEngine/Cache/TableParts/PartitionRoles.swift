/// How a table's partitions and entries divide into those that this node leads and those that it only copies. Only a
/// primary evicts (cache rule: eviction), so eviction asks here whether there is anything for it to do.
///
/// Invariant: `foreignCount` is the number of evictable entries in partitions with another primary, and
/// `ownCount + followedCount` is at most the table's number of cache partitions.
struct PartitionRoles {
    private(set) var foreignCount = 0
    /// The indices of the partitions that had no room for a replicated entry, so that their copies here are incomplete.
    private(set) var overfull: Set<Int> = []
    /// The cache partitions whose primary is this node, and the others of which it has a complete copy.
    private var ownCount: Int
    private var followedCount = 0

    /// See `isEmptierThanCopies`. A smaller difference may be random.
    private static let emptierPercent = 95

    /// A table leads all its cache partitions until it is told otherwise.
    init(cachePartitions: Int) { ownCount = cachePartitions }

    /// Whether this node has already evicted more than the other primaries, judging by how full its own partitions are
    /// compared with those that it follows. If so, it goes over its budget, which makes the other primaries evict too.
    /// Otherwise the node with the least room would evict its own keys for every node's writes.
    func isEmptierThanCopies(evictableCount: Int) -> Bool {
        let own = evictableCount - foreignCount
        return followedCount > 0 && own * followedCount * 100 < foreignCount * ownCount * Self.emptierPercent
    }

    /// This node has gained or lost the role of primary for a partition with this many evictable entries.
    mutating func noteRoleChange(isPrimary: Bool, entries: Int, isDurable: Bool) {
        foreignCount += isPrimary ? -entries : entries
        if !isDurable { ownCount += isPrimary ? 1 : -1 }
    }

    /// Evictable entries were added to a partition with another primary, or removed if negative.
    @inline(__always)
    mutating func noteForeignEntries(_ change: Int) { foreignCount += change }

    mutating func noteFollowed(_ change: Int) { followedCount += change }

    mutating func noteOverfull(_ localPartition: Int) { overfull.insert(localPartition) }

    /// Returns whether the partition was overfull, and forgets that.
    mutating func takeOverfull(_ localPartition: Int) -> Bool { overfull.remove(localPartition) != nil }

    mutating func takeAllOverfull() -> [Int] {
        defer { overfull = [] }
        return overfull.sorted()
    }
}
