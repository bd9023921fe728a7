import Cluster

/// A checksum of a partition, in 256 buckets and a root. Copies with equal digests hold the same versions of the same
/// keys, and the same tombstones (cache rule: anti-entropy; copies compare their digests every 10 s).
///
/// Each bucket is the XOR of one 64-bit hash (a *word*) per entry and per tombstone, so adding and removing are the
/// same operation, and order does not matter.
struct PartitionDigest: ~Copyable {
    static let bucketCount = 256

    /// The XOR of all buckets.
    private(set) var root: UInt64 = 0
    private var buckets = ZeroedWords(count: 0)

    var bytes: Int { buckets.bytes }

    /// Picks a key's bucket by the upper bits of its hash, because the lower bits chose the partition.
    static func bucket(of keyHash: UInt64) -> Int { Int(keyHash >> 56) }

    subscript(bucket: Int) -> UInt64 {
        buckets.count == 0 ? 0 : buckets[bucket]
    }

    /// Adds or removes an entry or a tombstone.
    mutating func toggle(_ keyHash: UInt64, _ version: Version, isTombstone: Bool = false) {
        if buckets.count == 0 {
            buckets = ZeroedWords(count: Self.bucketCount)
        }
        let word = isTombstone ? Self.tombstoneWord(keyHash, version) : Self.word(keyHash, version)
        buckets[Self.bucket(of: keyHash)] ^= word
        root ^= word
    }

    /// Changes an entry's version.
    @inline(__always)
    mutating func replace(_ keyHash: UInt64, _ old: Version, with new: Version) {
        let word = Self.word(keyHash, old) ^ Self.word(keyHash, new)
        buckets[Self.bucket(of: keyHash)] ^= word
        root ^= word
    }

    /// The hash that an entry contributes to its bucket, which is the same on every node. Uses the MurmurHash3
    /// finaliser (Appleby), so that flipping one bit of the version flips half of the result's bits.
    static func word(_ keyHash: UInt64, _ version: Version) -> UInt64 {
        mix(keyHash ^ mix(version.time &+ UInt64(version.node) &* 0x9E37_79B9_7F4A_7C15))
    }

    /// The hash that a tombstone contributes to its bucket. It mixes the entry's hash again, because a plain complement
    /// would cancel out for two tombstones in one bucket.
    static func tombstoneWord(_ keyHash: UInt64, _ version: Version) -> UInt64 {
        mix(word(keyHash, version) ^ 0x9E37_79B9_7F4A_7C15)
    }

    private static func mix(_ word: UInt64) -> UInt64 {
        var word = word
        word = (word ^ word >> 33) &* 0xFF51_AFD7_ED55_8CCD
        word = (word ^ word >> 33) &* 0xC4CE_B9FE_1A85_EC53
        return word ^ word >> 33
    }
}
