import Cluster

/// A first-in-first-out list of records, linked through their headers by refs.
struct RecordQueue {
    /// Zero if the queue is empty.
    private(set) var newest: UInt32 = 0
    private(set) var oldest: UInt32 = 0
    private(set) var count = 0
    /// The total size of the records' blocks and blobs.
    var bytes = 0

    mutating func append(_ ref: UInt32, _ arena: borrowing CacheArena) {
        let record = arena.record(ref)
        record.previous = 0
        record.next = newest
        if newest == 0 {
            oldest = ref
        } else {
            arena.record(newest).previous = ref
        }
        newest = ref
        count += 1
    }

    mutating func remove(_ ref: UInt32, _ arena: borrowing CacheArena) {
        let record = arena.record(ref)
        join(record.previous, record.next, arena)
        count -= 1
    }

    /// Puts `new` in the position of `ref`, and relinks its neighbours.
    mutating func replace(_ ref: UInt32, with new: UInt32, _ arena: borrowing CacheArena) {
        let previous = arena.record(ref).previous
        let next = arena.record(ref).next
        arena.record(new).previous = previous
        arena.record(new).next = next
        join(previous, new, arena)
        join(new, next, arena)
    }

    /// Links two records as neighbours. Zero stands for an end of the queue.
    private mutating func join(_ newer: UInt32, _ older: UInt32, _ arena: borrowing CacheArena) {
        if newer == 0 {
            newest = older
        } else {
            arena.record(newer).next = older
        }
        if older == 0 {
            oldest = newer
        } else {
            arena.record(older).previous = newer
        }
    }
}

/// The queues of S3-FIFO (Yang et al., SOSP 2023, "FIFO queues are all you need for cache eviction").
///
/// New entries join the small queue, which holds a tenth of the bytes. An entry accessed at least twice before it
/// reaches the end moves to the main queue. Other entries are evicted and leave a *ghost*, a fingerprint of the key. A
/// key that returns while its ghost lasts goes straight to the main queue. There an entry is requeued once per access,
/// up to three times.
///
/// So the many keys that are read only once (a scan, the tail of a Zipf distribution) pass through a tenth of the
/// memory. Unlike in exact LRU, a hit only sets two bits in the record and moves nothing.
struct EvictionQueues {
    static let frequencyMax: UInt8 = 3
    /// The accesses needed for promotion to the main queue: two, as in the paper. A threshold of one does as well under
    /// Zipf, but worse with looping access patterns.
    static let promotionFrequency: UInt8 = 2
    /// The small queue's target size is the total of evictable bytes divided by this number.
    static let smallFraction = 10

    var small = RecordQueue()
    var main = RecordQueue()
    /// Entries that are never evicted: see `MemoryAccount.neverEvicts`.
    var neverEvicted = RecordQueue()
    /// The bytes of the never-evicted entries in each database.
    private(set) var neverEvictedBytes = [Int](repeating: 0, count: DatabaseID.storedCount)
    /// The bytes of the never-evicted entries outside durable databases, with their index slots.
    private(set) var unloggedBytes = 0

    var count: Int { evictableCount + neverEvicted.count }
    var evictableCount: Int { small.count + main.count }
    /// The total size of the evictable entries.
    var bytes: Int { small.bytes + main.bytes }

    /// Whether the next eviction candidate comes from the small queue.
    var isSmallNext: Bool {
        main.count == 0 || (small.count > 0 && small.bytes * Self.smallFraction > bytes)
    }

    /// Appends the record to the main, small or never-evicted queue. `bytes` is the size of the record and its blob.
    mutating func append(_ ref: UInt32, isMain: Bool, bytes: Int, _ arena: borrowing CacheArena) {
        let record = arena.record(ref)
        record.flags.isMain = isMain
        if record.flags.isNeverEvicted {
            neverEvicted.append(ref, arena)
            resize(ref, growth: bytes, arena)
            if !record.database.isDurable { unloggedBytes += MemoryLimits.neverEvictedIndexBytes }
        } else if isMain {
            main.append(ref, arena)
            main.bytes += bytes
        } else {
            small.append(ref, arena)
            small.bytes += bytes
        }
    }

    mutating func remove(_ ref: UInt32, bytes: Int, _ arena: borrowing CacheArena) {
        if arena.record(ref).flags.isNeverEvicted {
            neverEvicted.remove(ref, arena)
            resize(ref, growth: -bytes, arena)
            if !arena.record(ref).database.isDurable { unloggedBytes -= MemoryLimits.neverEvictedIndexBytes }
        } else if arena.record(ref).flags.isMain {
            main.remove(ref, arena)
            main.bytes -= bytes
        } else {
            small.remove(ref, arena)
            small.bytes -= bytes
        }
    }

    /// Replaces `ref` in its queue with `new`, which is the same entry in another block and `growth` bytes larger. The
    /// flags of `new` must already be set.
    mutating func replace(_ ref: UInt32, with new: UInt32, growth: Int, _ arena: borrowing CacheArena) {
        if arena.record(new).flags.isNeverEvicted {
            neverEvicted.replace(ref, with: new, arena)
        } else if arena.record(new).flags.isMain {
            main.replace(ref, with: new, arena)
        } else {
            small.replace(ref, with: new, arena)
        }
        resize(new, growth: growth, arena)
    }

    mutating func resize(_ ref: UInt32, growth: Int, _ arena: borrowing CacheArena) {
        if arena.record(ref).flags.isNeverEvicted {
            neverEvicted.bytes += growth
            let database = arena.record(ref).database
            neverEvictedBytes[database.index] += growth
            if !database.isDurable { unloggedBytes += growth }
        } else if arena.record(ref).flags.isMain {
            main.bytes += growth
        } else {
            small.bytes += growth
        }
    }
}
