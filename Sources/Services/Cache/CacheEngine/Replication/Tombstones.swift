import Cluster

/// The tombstones of one partition. Each records the version at which an entry was removed, so that an older one cannot
/// come back (cache rule: tombstones).
///
/// Only the latest tombstone per key hash is kept. They are stored in an array, and a `PartitionIndex` finds and orders
/// them by the upper half of the key hash. A tombstone costs 34 to 60 bytes.
struct Tombstones: ~Copyable {
    struct Tombstone {
        let keyHash: UInt64
        var version: Version
    }

    private var all: [Tombstone] = []
    /// Finds a tombstone by key hash. Each ref in this index is a position in `all`, plus one.
    private var index = PartitionIndex()
    /// The bytes that an array takes besides its elements.
    private static let arrayOverhead = 32

    var count: Int { all.count }

    var bytes: Int {
        let array = all.capacity == 0 ? 0 : all.capacity * MemoryLayout<Tombstone>.stride + Self.arrayOverhead
        return array + index.bytes
    }

    private func findIndex(of keyHash: UInt64) -> Int? {
        var probe = index.probe(PartitionCopy.indexHash(keyHash))
        while true {
            let ref = index.next(&probe)
            guard ref != 0 else { return nil }
            if all[Int(ref) - 1].keyHash == keyHash { return Int(ref) - 1 }
        }
    }

    func version(of keyHash: UInt64) -> Version? {
        guard !all.isEmpty else { return nil }
        return findIndex(of: keyHash).map { all[$0].version }
    }

    /// Sets the tombstone and returns its previous version. The caller must have checked that `version` is later.
    mutating func set(_ keyHash: UInt64, _ version: Version) -> Version? {
        if let existing = findIndex(of: keyHash) {
            let old = all[existing].version
            all[existing].version = version
            return old
        }
        all.append(Tombstone(keyHash: keyHash, version: version))
        index.insert(PartitionCopy.indexHash(keyHash), UInt32(all.count))
        return nil
    }

    /// Removes the tombstone for this key hash and returns its version, or nil if there is none.
    mutating func remove(_ keyHash: UInt64) -> Version? {
        guard !all.isEmpty, let index = findIndex(of: keyHash) else { return nil }
        let old = all[index].version
        remove(at: index)
        shrink()
        return old
    }

    /// Removes the tombstone at index `removed`, and fills the gap with the last tombstone.
    private mutating func remove(at removed: Int) {
        index.remove(PartitionCopy.indexHash(all[removed].keyHash), UInt32(removed + 1))
        guard let last = all.popLast(), removed < all.count else { return }
        index.replace(PartitionCopy.indexHash(last.keyHash), UInt32(all.count + 1), with: UInt32(removed + 1))
        all[removed] = last
    }

    /// Removes and returns the tombstones whose versions match `isOld`.
    mutating func forget(where isOld: (Version) -> Bool) -> [Tombstone] {
        var forgotten: [Tombstone] = []
        for index in all.indices.reversed() where isOld(all[index].version) {
            forgotten.append(all[index])
            remove(at: index)
        }
        shrink()
        return forgotten
    }

    private mutating func shrink() {
        if all.isEmpty {
            all = []
            index = PartitionIndex()
        } else if all.count * 4 < all.capacity {
            all = all.map { $0 }
        }
    }

    /// Visits the tombstones whose key hash has its upper 32 bits in `hashes`. Tombstones for which those bits are
    /// equal come in any order.
    func forEach(in hashes: Range<UInt64>, _ body: (Tombstone) -> Void) {
        var next = hashes.lowerBound
        var refs: [UInt32] = []
        while next < hashes.upperBound, !all.isEmpty {
            refs.removeAll(keepingCapacity: true)
            var visits = Int.max
            next = index.collect(from: next, into: &refs, entriesMax: Self.tombstonesPerStep, visits: &visits)
            for ref in refs {
                let tombstone = all[Int(ref) - 1]
                if hashes.contains(UInt64(PartitionCopy.indexHash(tombstone.keyHash))) { body(tombstone) }
            }
        }
    }

    private static let tombstonesPerStep = 64

    /// Continues resizing the index.
    mutating func maintain(visits: Int) {
        if index.isMoving { index.move(visits: visits) }
    }
}
