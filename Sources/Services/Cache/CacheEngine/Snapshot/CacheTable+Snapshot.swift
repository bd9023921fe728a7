import Cluster
import Structures

/// What a snapshot takes out of a table.
extension CacheTable {
    /// Writes entries of a partition from `cursor` on, until `bytesMax` is passed, and says where to go on; nil: that
    /// was all. What nobody would be shown is left out. Where other nodes may have an older value, what has expired is
    /// not: see `restore`. Long structures are added to `trees` instead.
    mutating func write<Tags: TagLookup & ~Copyable>(
        _ id: PartitionID, from cursor: ScanCursor, to things: inout SnapshotThings,
        trees: inout [(version: Version, entry: TreeEntry)], bytesMax: Int, visits: inout Int, now: UInt64,
        tags: borrowing Tags
    ) -> ScanCursor? {
        let next = step(
            from: cursor, .partitions(first: id, last: id), entriesMax: Self.snapshotEntries, visits: &visits)
        let end = things.byteCount + bytesMax
        var last: UInt32?
        for ref in collected {
            let record = arena.record(ref)
            if things.byteCount >= end {
                // Those of one hash go together: a cursor cannot tell them apart.
                let hash = key(record.key).indexHash
                if last != hash, last != nil { return ScanCursor(partition: Int(id.rawValue), hash: hash) }
                last = hash
            }
            guard record.isGone(now) || isShown(record, allowStale: true, now: now, tags: tags) else { continue }
            if let tree = CacheEntry(record, isStale: false).inParts {
                trees.append((record.version, tree))
            } else {
                things.append(record.version, EntryCodec.encode(record))
            }
        }
        return next
    }

    private static let snapshotEntries = 256

    /// Writes marks whose key hash has an upper half from `start` on, and says where to go on; nil: that was all.
    ///
    /// That the partition was cleared is a mark as well. It stands for itself under its key hash, so the mark of a key
    /// that has the same one is left out.
    func writeMarks(at place: Int, from start: UInt64, to things: inout SnapshotThings) -> UInt64? {
        let cleared = copies[place].clearedThrough
        if start == 0, cleared != .zero { things.append(cleared, mark: Self.clearedHash) }
        guard copies[place].marks.count > 0 else { return nil }
        let steps = UInt64(copies[place].marks.count / Self.snapshotMarks + 1)
        let end = min(PartitionIndex.hashEnd, start + PartitionIndex.hashEnd / steps + 1)
        copies[place].marks.forEach(in: start..<end) { mark in
            if mark.keyHash != Self.clearedHash { things.append(mark.version, mark: mark.keyHash) }
        }
        return end < PartitionIndex.hashEnd ? end : nil
    }

    private static let snapshotMarks = 4_096
}

/// What came of something that a snapshot had.
enum Restored {
    case taken
    /// Its time is over.
    case expired
    /// Something newer is here already.
    case outdone
    /// There is no room for it.
    case full
    /// It is of a time that has not come: the clock was set back. Whatever is written now would be older.
    case ahead
    /// It is none that belongs here.
    case foreign
    /// More parts of the structure are to come.
    case unfinished
}

/// What a table takes from a snapshot, before it has served anybody. Nothing of it is in `changes`.
extension CacheTable {
    /// Makes no room: what does not fit stays out. What has expired leaves a mark, so that no older value comes back.
    ///
    /// - Parameter elements: of all parts, if `entry` is the last part of a structure.
    mutating func restore(
        _ entry: Span<UInt8>, elements: Elements? = nil, _ version: Version, at place: Int, now: UInt64
    ) -> Restored {
        guard version.milliseconds <= now + HybridClock.aheadMax else { return .ahead }
        guard let parts = try? EntryCodec.Parts(entry) else { return .foreign }
        let key = key(parts.key)
        guard key.partition == partitions.id(at: place) else { return .foreign }
        let deadlines = parts.deadlines
        if deadlines.expiresAt != 0, now >= max(deadlines.expiresAt, deadlines.staleUntil) {
            _ = leaveMark(key.sharedHash, version, at: place)
            return .expired
        }
        let flushed = flushedThrough(key.database, at: place)
        let mark = copies[place].marks.version(of: key.sharedHash) ?? .zero
        guard version > max(mark, flushed, copies[place].clearedThrough) else { return .outdone }
        let ref = locate(key)
        guard ref == 0 || arena.record(ref).version < version else { return .outdone }
        let bytes = CacheArena.pageCost + (elements?.footprint ?? entry.count)
        guard account.hasRoomToLoad(bytes, isKept: parts.isKept) else { return .full }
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

    mutating func restore(mark keyHash: UInt64, _ version: Version, at place: Int, now: UInt64) -> Restored {
        guard version.milliseconds <= now + HybridClock.aheadMax else { return .ahead }
        let isNew =
            keyHash == Self.clearedHash
            ? clear(through: version, at: place) : leaveMark(keyHash, version, at: place)
        return isNew ? .taken : .outdone
    }
}
