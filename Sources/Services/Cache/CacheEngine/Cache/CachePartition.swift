import Cluster

/// A table's state for one partition. It allocates no memory while the partition is empty.
struct CachePartition: ~Copyable {
    var index = PartitionIndex()
    var digest = PartitionDigest()
    /// The number of entries with a deadline.
    var deadlines = 0
    /// A lower bound on the expiry times of the entries with a deadline.
    var earliestExpiry = UInt64.max
    /// If a client began to WATCH an absent key before this hybrid clock time, the key counts as changed. It may have
    /// been created and deleted while another node was the primary.
    var watchesBrokenAt: UInt64 = 0
    /// The number of tombstones. Like entries, they are included in `digest`. Only a replicated table has any.
    var tombstones = 0
    /// The number of entries that are never evicted.
    var neverEvicted = 0
    /// The number of entries in each database. Element 0 is an exception, and holds the sum of all other elements. The
    /// array is empty while only the HTTP cache is used.
    private var tallies: [Int32] = []

    init(watchesBrokenAt: UInt64 = 0) { self.watchesBrokenAt = watchesBrokenAt }

    func entries(of database: DatabaseID) -> Int {
        let tally = tallies.isEmpty ? 0 : Int(tallies[database.index])
        return database == .httpCache ? index.count - tally : tally
    }

    /// Counts an entry that is added to (1) or removed from (-1) a database other than the HTTP cache.
    mutating func tally(_ database: DatabaseID, _ change: Int) {
        if tallies.isEmpty { tallies = Array(repeating: 0, count: DatabaseID.storedCount) }
        tallies[database.index] += Int32(change)
        tallies[0] += Int32(change)
    }

    /// Records that an entry's expiry changed from `old` to `new`. 0 means no expiry, or no entry.
    @inline(__always)
    mutating func noteDeadline(_ new: UInt64, instead old: UInt64) {
        deadlines += (new != 0 ? 1 : 0) - (old != 0 ? 1 : 0)
        if new != 0 { earliestExpiry = min(earliestExpiry, new) }
    }

    var isVacant: Bool { index.count == 0 && tombstones == 0 && !index.isMoving }
}

/// The partitions of one table: those whose number modulo `loopCount` is `loop`. A partition's index in this set is
/// called its *local partition*. The partitions of durable databases come last. Each of those is tied to a cache
/// partition, its *home*, and stays empty unless the home is on this loop.
@safe
struct PartitionSet: ~Copyable {
    let loop: Int
    let loopCount: Int
    let count: Int
    /// The number of partitions, excluding the durable ones.
    let cacheCount: Int
    private let base: UnsafeMutablePointer<CachePartition>

    init(loop: Int, loopCount: Int) {
        precondition(loop >= 0 && loop < loopCount && loopCount <= PartitionID.count)
        self.loop = loop
        self.loopCount = loopCount
        cacheCount = (PartitionID.count - loop + loopCount - 1) / loopCount
        count = cacheCount + PartitionID.durable.count
        unsafe base = .allocate(capacity: count)
        for localPartition in 0..<count {
            unsafe (base + localPartition).initialize(to: CachePartition())
        }
    }

    deinit {
        unsafe base.deinitialize(count: count)
        unsafe base.deallocate()
    }

    var bytes: Int { count * MemoryLayout<CachePartition>.stride }

    /// The index of a partition in this set.
    @inline(__always)
    func localPartition(of partition: PartitionID) -> Int {
        let (localPartition, rest) = UInt32(partition.home.rawValue).quotientAndRemainder(dividingBy: UInt32(loopCount))
        precondition(Int(rest) == loop, "partition \(partition.rawValue) is another loop's")
        return partition.isDurable ? firstLocalPartition(from: Int(partition.rawValue)) : Int(localPartition)
    }

    func isDurable(_ localPartition: Int) -> Bool { localPartition >= cacheCount }

    func number(at localPartition: Int) -> Int {
        isDurable(localPartition)
            ? PartitionID.durable.lowerBound + localPartition - cacheCount : localPartition * loopCount + loop
    }

    func id(at localPartition: Int) -> PartitionID { PartitionID(rawValue: UInt16(number(at: localPartition))) }

    /// The index of the first partition whose number is at least `partition`, or `count` if there is none.
    func firstLocalPartition(from partition: Int) -> Int {
        min(max(partition - loop + loopCount - 1, 0) / loopCount, cacheCount)
            + max(partition - PartitionID.durable.lowerBound, 0)
    }

    subscript(localPartition: Int) -> CachePartition {
        @inline(__always)
        _read {
            precondition(localPartition >= 0 && localPartition < count)
            yield unsafe base[localPartition]
        }
        @inline(__always)
        nonmutating _modify {
            precondition(localPartition >= 0 && localPartition < count)
            yield unsafe &base[localPartition]
        }
    }

    /// The only safe way to change a partition in place. (Changing a field through the subscript makes the compiler
    /// emit invalid code for ThreadSanitizer.)
    @inline(__always)
    func change(_ localPartition: Int, _ body: (inout CachePartition) -> Void) {
        precondition(localPartition >= 0 && localPartition < count)
        unsafe body(&base[localPartition])
    }
}
