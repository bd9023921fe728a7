package import Cluster
package import Reactor

/// A node's contents for one partition: entries, and tombstones for entries that were removed.
///
/// **Each key hash has at most one item**, the newest entry or tombstone. So two stores that receive the same changes,
/// in any order, end up equal. If two keys share a hash, the one written later replaces the other. With ten million
/// keys, one cluster in 400,000 has such a pair.
///
/// A digest is the XOR of one word per entry **and per tombstone**, computed from the key hash, the version, and which
/// of the two it is. There are 256 buckets, chosen by the top eight bits of the key hash (cache rule: anti-entropy).
///
/// Clearing the partition leaves one tombstone under key hash zero, which no key has. Every other item has a later
/// version. This tombstone sorts first in every comparison, and so removes old entries that would otherwise differ.
package protocol ReplicaStore: ~Copyable {
    /// The digest of all buckets together.
    var digestRoot: UInt64 { get }
    func digest(of bucket: Int) -> UInt64

    /// The first `countMax` items with a key hash in `range`, sorted by key hash. This may scan the whole partition.
    func versions(in range: ClosedRange<UInt64>, countMax: Int) -> [HeldVersion]

    /// The entries and tombstones for these key hashes, in the given order. Stops once `bytesMax` is exceeded.
    func entries(of keyHashes: [UInt64], bytesMax: Int) -> [ReplicaEntry]

    /// Applies the entry if it is newer than the stored item, and returns whether it did. Between two values of the
    /// same version, the one with the higher hash wins. A tombstone beats the entry of its own version. A drop without
    /// a tombstone removes an entry that is not newer, and leaves nothing. An edit applies only if its base is stored
    /// under the same key. A stub never applies.
    mutating func apply(_ entry: ReplicaEntry) -> Bool

    /// The version of the entry or tombstone with this key hash.
    func version(of keyHash: UInt64) -> Version?

    /// The tree with this key hash, unaffected by later changes to the store. Nil if there is no tree under it.
    func tree(of keyHash: UInt64) -> (any ReplicaTree)?

    /// A tree to add parts to.
    func emptyTree() -> any ReplicaTree

    /// Stores the tree as the value of `entry`, which is a stub or an edit. An edit is first applied to the tree.
    /// Returns false if nothing was stored, for example because the entry is not newer.
    mutating func install(_ tree: any ReplicaTree, as entry: ReplicaEntry) -> Bool

    /// Removes the entries that have expired by `wall`, and returns their number.
    /// `leavesTombstones` asks for tombstones, because another node may hold older values (cache rule: tombstones).
    mutating func expire(through wall: WallTime, leavesTombstones: Bool) -> Int

    /// Forgets the tombstones whose version's time is at most `time` (cache rule: tombstones).
    mutating func forgetTombstones(through time: UInt64)

    mutating func dropAll()

    /// The version of the last `clear`. Zero if there was none, or its tombstone has been forgotten.
    var clearedThrough: Version { get }

    /// A time on the hybrid clock that no version here exceeds.
    var newestTime: UInt64 { get }

    var entryCount: Int { get }
    var tombstoneCount: Int { get }
    /// The node's memory use, in percent of its budget.
    var pressure: UInt8 { get }
}

/// A long structure outside of a store.
package protocol ReplicaTree: Sendable {
    /// Encodes the elements from `start` on. `bytes` is never empty. `next` is the start of the next part, or nil if
    /// this part is the last.
    func part(from start: Int, bytesMax: Int) -> (bytes: [UInt8], next: Int?)

    /// Appends the next part. Returns false if the part does not fit this tree.
    mutating func add(part: Span<UInt8>) -> Bool
}

extension ReplicaStore where Self: ~Copyable {
    package static var bucketCount: Int { 256 }

    var isVacant: Bool { entryCount == 0 && tombstoneCount == 0 }

    var digests: [UInt64] { (0..<Self.bucketCount).map { digest(of: $0) } }
}
