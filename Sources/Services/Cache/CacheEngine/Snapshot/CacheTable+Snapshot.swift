import Cluster
import Reactor
import Structures

/// Writes a table's contents to a snapshot.
extension CacheTable {
    /// Writes a partition's entries from `cursor` on, until they exceed `bytesMax`. Returns the next cursor, or nil at
    /// the end. Invalidated and flushed entries are skipped. Expired entries are written, because `restore` turns them
    /// into tombstones, which keep older values on other nodes from coming back. Long structures are added to `trees`
    /// instead.
    mutating func write<Tags: TagLookup & ~Copyable>(
        _ id: PartitionID, from cursor: ScanCursor, to things: inout SnapshotItems,
        trees: inout [(version: Version, entry: TreeEntry)], bytesMax: Int, visits: inout Int, now: UInt64,
        tags: borrowing Tags
    ) -> ScanCursor? {
        let next = collectRefs(
            from: cursor, .partitions(first: id, last: id), entriesMax: Self.snapshotEntries, visits: &visits)
        let end = things.byteCount + bytesMax
        var last: UInt32?
        for ref in collected {
            let record = arena.record(ref)
            if things.byteCount >= end {
                // Entries with the same hash stay together, because a cursor cannot tell them apart.
                let hash = key(record.key).indexHash
                if last != hash, last != nil { return ScanCursor(partition: Int(id.rawValue), hash: hash) }
                last = hash
            }
            guard record.isGone(now) || isInForce(record, allowStale: true, now: now, tags: tags) else { continue }
            if let tree = CacheEntry(record, isStale: false).inParts {
                trees.append((record.version, tree))
            } else {
                things.append(record.version, EntryCodec.encode(record))
            }
        }
        return next
    }

    private static let snapshotEntries = 256

    /// Writes tombstones in order of the upper half of their key hash, from `start` on. Returns the next start, or nil
    /// at the end.
    ///
    /// A clear of the partition is written as a tombstone under `clearedHash`, so any other tombstone with that hash is
    /// left out.
    func writeTombstones(at localPartition: Int, from start: UInt64, to things: inout SnapshotItems) -> UInt64? {
        let cleared = copies[localPartition].clearedThrough
        if start == 0, cleared != .zero { things.append(cleared, tombstone: Self.clearedHash) }
        guard copies[localPartition].tombstones.count > 0 else { return nil }
        let steps = UInt64(copies[localPartition].tombstones.count / Self.tombstonesPerBlock + 1)
        let end = min(PartitionIndex.hashEnd, start + PartitionIndex.hashEnd / steps + 1)
        copies[localPartition].tombstones.forEach(in: start..<end) { tombstone in
            if tombstone.keyHash != Self.clearedHash { things.append(tombstone.version, tombstone: tombstone.keyHash) }
        }
        return end < PartitionIndex.hashEnd ? end : nil
    }

    private static let tombstonesPerBlock = 4_096
}

/// The outcome of restoring an entry or a tombstone from a snapshot.
enum Restored {
    case taken
    /// The entry has expired.
    case expired
    /// The table already has a newer value or tombstone for the key.
    case outdone
    /// There is no room for the entry.
    case full
    /// The version is in the future, because the clock was set back. New writes would count as older.
    case ahead
    /// The entry is malformed or belongs to another partition.
    case foreign
    /// More parts of the structure are to come.
    case unfinished
}

/// Restores a table from a snapshot, before it serves any request. Nothing is logged in `changes`.
extension CacheTable {
    /// Restores one entry. If the entry does not fit, it is skipped and nothing is evicted. An expired entry leaves a
    /// tombstone, so that no older value comes back.
    ///
    /// - Parameter elements: the elements of all parts, if `entry` is the last part of a structure.
    mutating func restore(
        _ entry: Span<UInt8>, elements: Elements? = nil, _ version: Version, at localPartition: Int, now: UInt64
    ) -> Restored {
        guard version.milliseconds <= now + HybridClock.aheadMax.milliseconds else { return .ahead }
        guard let parts = try? EntryCodec.Parts(entry) else { return .foreign }
        let key = key(parts.key)
        guard key.partition == partitions.id(at: localPartition) else { return .foreign }
        let deadlines = parts.deadlines
        if deadlines.expiresAt != 0, now >= max(deadlines.expiresAt, deadlines.staleUntil) {
            _ = leaveTombstone(key.sharedHash, version, at: localPartition)
            return .expired
        }
        let flushed = flushedThrough(key.database, at: localPartition)
        let tombstone = copies[localPartition].tombstones.version(of: key.sharedHash) ?? .zero
        guard version > max(tombstone, flushed, copies[localPartition].clearedThrough) else { return .outdone }
        let ref = locate(key)
        guard ref == 0 || arena.record(ref).version < version else { return .outdone }
        let bytes = CacheArena.pageCost + (elements?.footprint ?? entry.count)
        let isNeverEvicted = account.neverEvicts(parts.kind, parts.deadlines, under: parts.key)
        guard account.hasRoomToLoad(bytes, isNeverEvicted: isNeverEvicted) else { return .full }
        if ref == 0 { removeTwin(of: key) }
        hasReservedRoom = true
        defer { hasReservedRoom = false }
        let metadata = CacheMetadata(
            kind: parts.kind, deadlines: deadlines, contentType: parts.contentType,
            contentEncoding: parts.contentEncoding, tags: parts.tags.span)
        do {
            if let elements {
                try write(key, elements, metadata, over: ref, now: now, version: version)
            } else {
                try write(key, .bytes(parts.value), metadata, over: ref, now: now, version: version)
            }
        } catch {
            return .full
        }
        unlog(key, parts.kind)
        return .taken
    }

    mutating func restore(tombstone keyHash: UInt64, _ version: Version, at localPartition: Int, now: UInt64)
        -> Restored
    {
        guard version.milliseconds <= now + HybridClock.aheadMax.milliseconds else { return .ahead }
        let isNew =
            keyHash == Self.clearedHash
            ? clear(through: version, at: localPartition) : leaveTombstone(keyHash, version, at: localPartition)
        return isNew ? .taken : .outdone
    }
}
