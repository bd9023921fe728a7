/// S3-FIFO's memory of what it has tried: the keys that recently left the small queue, and how long the main queue has
/// offered only entries that it may not take. The entries themselves are linked in `EvictionQueues`.
///
/// Invariant: once as many candidates in a row were skipped as the main queue has entries, the small queue is tried.
struct Evictor: ~Copyable {
    /// It can change at run time.
    private(set) var policy: CacheTable.Policy
    /// Whether entries with a `MoveRank` stay, because they are old data on its way to the disk
    /// (durable rule: first move).
    var sparesOldKeys = false
    private var ghosts = GhostQueue()
    private var skippedInARow = 0

    init(_ policy: CacheTable.Policy) { self.policy = policy }

    var ghostBytes: Int { ghosts.bytes }

    mutating func adopt(_ policy: CacheTable.Policy) { self.policy = policy }

    /// Whether the main queue has no entry to evict, so that the small one must give one even within its share.
    func isMainBarren(mainCount: Int, foreignCount: Int) -> Bool { max(foreignCount, skippedInARow) >= mainCount }

    /// - Parameter isSkipped: its partition has another primary or was not selected, or the entry is spared.
    mutating func noteCandidate(isSkipped: Bool) { skippedInARow = isSkipped ? skippedInARow + 1 : 0 }

    mutating func noteEvictionFromSmall(of hash: UInt64, evictableCount: Int) {
        ghosts.fit(evictableCount)
        ghosts.insert(hash)
    }

    /// Returns whether the new key was evicted a short while ago, and so belongs in the main queue.
    @inline(__always)
    mutating func noteInsertion(of hash: UInt64) -> Bool { ghosts.removeGhost(hash) }

    /// Frees the memory of ghosts that are no longer needed.
    mutating func maintain() { ghosts.release() }
}
