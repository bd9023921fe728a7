/// The keys recently evicted from S3-FIFO's small queue for having fewer than two accesses. Each is called a *ghost*.
///
/// This is a table of fingerprints, as in the S3-FIFO authors' own cache. A bucket has eight 32-bit slots: 16 bits of
/// hash and 16 of insertion time, on a clock that advances with insertions. A slot older than the window
/// (`windowPercent`) counts as empty, and a full bucket drops its oldest slot. At 5.3 bytes per entry, one new key in
/// ten thousand is a false positive, which only makes that key skip the small queue. The table is created at the first
/// eviction, and recreated empty when the cache has doubled or shrunk to a quarter.
struct GhostQueue: ~Copyable {
    private static let bucketSlots = 8
    private static let bucketWords = 4
    /// The number of cache entries allowed for per bucket: three quarters of its slots. The other slots absorb uneven
    /// hashing.
    private static let bucketEntries = 6
    /// How many evicted keys are remembered (the window), as a percentage of all entries. It matches the main queue's
    /// share.
    private static let windowPercent = 90
    /// A slot's age is measured in ticks, and the window is this many ticks long.
    private static let windowTicks = 1024
    private static let entriesMin = 64
    private static let releaseWords = 128 << 10

    /// The number of cache entries that the table was sized for.
    private var entries = 0
    private var words = ZeroedWords(count: 0)
    /// The previous table, which is gradually returned to the kernel.
    private var retired = ZeroedWords(count: 0)
    private var releasedWords = 0
    private var inserted: UInt64 = 0

    var bytes: Int { words.bytes + retired.bytes }

    /// Recreates the table if its size no longer suits a cache of `entries`.
    mutating func fit(_ entries: Int) {
        let entries = max(entries, Self.entriesMin)
        guard entries > self.entries * 2 || entries * 4 < self.entries else { return }
        self.entries = entries
        swap(&retired, &words)
        releasedWords = 0
        words = ZeroedWords(count: (entries / Self.bucketEntries + 1) * Self.bucketWords)
    }

    /// Returns a megabyte of the previous table to the kernel.
    mutating func release() {
        guard retired.count > 0 else { return }
        releasedWords += Self.releaseWords
        if releasedWords >= retired.count {
            retired = ZeroedWords(count: 0)
        } else {
            retired.release(below: releasedWords)
        }
    }

    mutating func insert(_ hash: UInt64) {
        let bucket = bucket(of: hash)
        var oldest = 0
        var oldestAge = -1
        for slot in 0..<Self.bucketSlots {
            let ghost = self[bucket, slot]
            let age = ghost == 0 ? Int.max : Int(now &- UInt16(truncatingIfNeeded: ghost))
            if age > oldestAge {
                oldest = slot
                oldestAge = age
            }
        }
        self[bucket, oldest] = UInt32(Self.fingerprint(hash)) << 16 | UInt32(now)
        inserted += 1
    }

    /// Removes the key's ghost, and returns whether it had one.
    mutating func removeGhost(_ hash: UInt64) -> Bool {
        guard words.count > 0 else { return false }
        let bucket = bucket(of: hash)
        let fingerprint = UInt32(Self.fingerprint(hash))
        for slot in 0..<Self.bucketSlots where self[bucket, slot] >> 16 == fingerprint {
            let age = now &- UInt16(truncatingIfNeeded: self[bucket, slot])
            self[bucket, slot] = 0
            return age <= Self.windowTicks
        }
        return false
    }

    /// The current time in ticks. It advances by `windowTicks` while as many ghosts are inserted as the main queue has
    /// entries.
    private var now: UInt16 {
        let tick = max(entries * Self.windowPercent / 100 / Self.windowTicks, 1)
        return UInt16(truncatingIfNeeded: inserted / UInt64(tick))
    }

    private func bucket(of hash: UInt64) -> Int {
        let buckets = UInt64(words.count / Self.bucketWords)
        return Int(((hash & 0xFFFF_FFFF) * buckets) >> 32)
    }

    /// Sixteen bits of the key's hash. The result is never zero, because zero marks an empty slot.
    private static func fingerprint(_ hash: UInt64) -> UInt16 {
        max(UInt16(truncatingIfNeeded: hash >> 32), 1)
    }

    private subscript(bucket: Int, slot: Int) -> UInt32 {
        get {
            UInt32(truncatingIfNeeded: words[bucket * Self.bucketWords + slot / 2] >> UInt64(slot % 2 * 32))
        }
        set {
            let shift = UInt64(slot % 2 * 32)
            let index = bucket * Self.bucketWords + slot / 2
            words[index] = words[index] & ~(0xFFFF_FFFF << shift) | UInt64(newValue) << shift
        }
    }
}
