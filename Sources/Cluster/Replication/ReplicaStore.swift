package import Cluster

/// What a node holds of one partition: entries, and marks of those that ended.
///
/// **Of each key hash there is one thing at most**, the newest: an entry, or a mark. So any two stores that were told
/// the same, in whatever order, hold the same. Of two keys that share a hash the later written one ends the other;
/// among ten million keys there is such a pair once in 400,000 clusters.
///
/// A digest is the XOR of one word per entry **and per mark** over (key hash, version, which of the two it is), in 256
/// buckets by the upper eight bits of the key hash (Cache rule 20).
///
/// That all was cleared is a mark under the key hash zero, which no key has. Everything held has a later version. So it
/// comes first wherever contents are compared, and ends what else would differ.
package protocol ReplicaStore: ~Copyable {
    /// All buckets in one.
    var digestRoot: UInt64 { get }
    func digest(of bucket: Int) -> UInt64

    /// What is held with a key hash in `range`, sorted by key hash: the first `countMax`. It may cost a walk over the
    /// partition.
    func versions(in range: ClosedRange<UInt64>, countMax: Int) -> [HeldVersion]

    /// What is held of these key hashes, in their order, until `bytesMax` is passed.
    func entries(of keyHashes: [UInt64], bytesMax: Int) -> [ReplicaEntry]

    /// Whether it was newer than what was here. Of two values of one version the one with the higher hash is; a mark
    /// is newer than the entry of its version, which it ends. A drop without a mark takes an entry that is not newer,
    /// and leaves nothing. An edit applies only if its base is here under its own key, and a stub never.
    mutating func apply(_ entry: ReplicaEntry) -> Bool

    /// The version of the entry or mark with this key hash.
    func version(of keyHash: UInt64) -> Version?

    /// The tree with this key hash, which later changes of the store leave as it is. Nil for anything else.
    func tree(of keyHash: UInt64) -> (any ReplicaTree)?

    /// A tree to add parts to.
    func emptyTree() -> any ReplicaTree

    /// Stores the tree as the value of a stub, or after an edit as the value of that. False unless that is newer.
    mutating func install(_ tree: any ReplicaTree, as entry: ReplicaEntry) -> Bool

    /// Ends what has expired by then, milliseconds since 1970; with marks where an owner is missing (Cache rule 19).
    /// Returns how many entries.
    mutating func expire(through wall: UInt64, leavesMarks: Bool) -> Int

    /// Marks whose version has no later time are forgotten (Cache rule 19).
    mutating func forgetMarks(through time: UInt64)

    mutating func dropAll()

    /// The version of the last `clear` that is remembered; zero: there is none.
    var clearedThrough: Version { get }

    var entryCount: Int { get }
    var markCount: Int { get }
    /// How full the node's memory is, percent of its budget.
    var pressure: UInt8 { get }
}

/// A long structure outside of a store.
package protocol ReplicaTree: Sendable {
    /// Its elements from `start` on, never empty, and the start of the next part if there is one.
    func part(from start: Int, bytesMax: Int) -> (bytes: [UInt8], next: Int?)

    /// False if it is not the next part.
    mutating func add(part: Span<UInt8>) -> Bool
}

extension ReplicaStore where Self: ~Copyable {
    package static var bucketCount: Int { 256 }

    var isVacant: Bool { entryCount == 0 && markCount == 0 }

    var digests: [UInt64] { (0..<Self.bucketCount).map { digest(of: $0) } }
}
