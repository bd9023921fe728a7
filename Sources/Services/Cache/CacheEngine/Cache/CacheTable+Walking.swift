package import Cluster
import Reactor

/// Walks one partition at a time, for scans over the keys of all nodes.
extension CacheTable {
    /// Passes a partition's entries and their hashes to `show`, from `hash` on, until `show` returns false. Returns the
    /// hash to resume at, or nil at the end. An entry that exists throughout the walk is shown exactly once. Keys with
    /// the same hash are shown together.
    ///
    /// Entries are ordered by a hash that is the same on all nodes, so any node with a copy can continue the walk.
    ///
    /// - Parameter allowStale: also show values that are stale. A walk that deletes or saves needs those.
    package mutating func walk<Tags: TagLookup & ~Copyable>(
        _ partition: PartitionID, from hash: UInt32, limits: ScanLimits, allowStale: Bool = false, now: UInt64,
        tags: borrowing Tags, _ show: (borrowing CacheEntry, UInt32) -> Bool
    ) -> UInt32? {
        dirtyKeys.noteWalk(of: partition)
        let localPartition = partitions.localPartition(of: partition)
        var visits = limits.visits
        collected.removeAll(keepingCapacity: true)
        let next =
            copies[localPartition].byKeyHash.collect(
                from: UInt64(hash), into: &collected, entriesMax: limits.entries, visits: &visits)
        var last: UInt32?
        for ref in collected {
            let record = arena.record(ref)
            let hash = PartitionCopy.indexHash(keyHash(record))
            if let last, last != hash { return hash }
            guard isShown(record, allowStale: allowStale, now: now, tags: tags) else { continue }
            if !show(CacheEntry(record, isStale: record.isExpired(now)), hash) { last = hash }
        }
        return next < PartitionIndex.hashEnd ? UInt32(next) : nil
    }
}

/// The result of one step of a walk over a partition.
package struct WalkedPart: Sendable {
    /// The number of entries visited or removed.
    package let count: Int
    /// The hash to resume at, or nil at the end.
    package let next: UInt32?

    package init(count: Int, next: UInt32?) {
        self.count = count
        self.next = next
    }
}

extension CacheShard {
    /// See `CacheTable.walk`.
    package func walk(
        _ partition: PartitionID, from hash: UInt32, limits: ScanLimits, allowStale: Bool = false,
        _ show: (borrowing CacheEntry, UInt32) -> Bool
    ) -> UInt32? {
        box.contents.walk(
            partition, from: hash, limits: limits, allowStale: allowStale, now: loop.now.milliseconds, show)
    }

    package func entries(in partition: PartitionID) -> Int { box.contents.table.entries(in: partition) }

    package func entries(of database: DatabaseID, in partition: PartitionID) -> Int {
        box.contents.table.entries(of: database, in: partition)
    }

    /// A random key of the partition, without its database prefix. See `CacheTable.sample`.
    package func randomKey(
        of partition: PartitionID, in database: DatabaseID = .httpCache,
        using generator: inout some RandomNumberGenerator
    ) -> [UInt8]? {
        var key: [UInt8]?
        _ = box.contents.sample(of: partition, in: database, now: loop.now.milliseconds, using: &generator) {
            key = [UInt8](span: DatabaseID.name(of: $0.key))
        }
        return key
    }

    /// Removes entries of the HTTP cache in the partition whose keys begin with `prefix`, from `hash` on.
    package func remove(prefix: [UInt8], of partition: PartitionID, from hash: UInt32, limits: ScanLimits) -> WalkedPart
    {
        if hash == 0 { voidLeases(of: partition, prefix: prefix) }
        var keys: [[UInt8]] = []
        var count = 0
        let next = walk(partition, from: hash, limits: limits, allowStale: true) { entry, _ in
            count += 1
            if entry.key.hasPrefix(prefix), DatabaseID(of: entry.key) == .httpCache {
                keys.append([UInt8](span: entry.key))
            }
            return true
        }
        for key in keys { _ = remove(key.span) }
        return WalkedPart(count: count, next: next)
    }
}
