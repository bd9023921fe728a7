import Cluster
import Reactor
import Replication
import Structures

/// Applies other nodes' changes to a partition if they are newer than the local state (cache rule: versions; every copy
/// keeps the newest version). The changes are not logged in `changes`, because the caller already knows them.
extension CacheTable {
    /// Applies a replicated entry if it is newer than the local state, and returns whether it did. Also returns false
    /// if the entry belongs to another partition, or if there is no memory for it at all, which `overfull` records.
    mutating func apply(_ entry: ReplicaEntry, at localPartition: Int, now: UInt64) -> Bool {
        switch entry.content {
        case .put(let bytes): return applyPut(entry, bytes, at: localPartition, now: now)
        case .edit(let base, let bytes): return applyEdit(entry, base, bytes, at: localPartition, now: now)
        case .stub: return false
        case .drop(_, leavesTombstone: true): return leaveTombstone(entry.keyHash, entry.version, at: localPartition)
        case .drop(_, leavesTombstone: false):
            return removeUnlessNewer(entry.keyHash, through: entry.version, at: localPartition)
        case .clear: return clear(through: entry.version, at: localPartition)
        }
    }

    /// Stores a replicated value if it is newer than the local state, and returns whether it did.
    ///
    /// - Parameter elements: a structure to store instead of the value encoded in `bytes`.
    mutating func applyPut(
        _ entry: ReplicaEntry, _ bytes: [UInt8], elements: Elements? = nil, at localPartition: Int, now: UInt64
    ) -> Bool {
        guard let parts = try? EntryCodec.Parts(bytes.span) else { return false }
        let key = key(parts.key)
        guard key.partition == partitions.id(at: localPartition), key.sharedHash == entry.keyHash,
            isNewer(entry, bytes, at: localPartition)
        else { return false }
        // Replicas compare key hashes, which do not reveal a key's database. So a flushed key needs its own tombstone,
        // or the other node would keep sending it.
        let flushed = flushedThrough(key.database, at: localPartition)
        guard entry.version > flushed else { return leaveTombstone(entry.keyHash, flushed, at: localPartition) }
        shedForCopy(elements?.footprint ?? bytes.count, now: now)
        hasReservedRoom = true
        defer { hasReservedRoom = false }
        let metadata = CacheMetadata(
            kind: parts.kind, deadlines: parts.deadlines, contentType: parts.contentType,
            contentEncoding: parts.contentEncoding, tags: parts.tags.span)
        let ref = locate(key)
        if ref == 0 { removeTwin(of: key) }
        do {
            if let elements {
                try write(key, elements, metadata, over: ref, now: now, version: entry.version)
            } else {
                try write(key, .bytes(parts.value), metadata, over: ref, now: now, version: entry.version)
            }
        } catch {
            roles.noteOverfull(localPartition)
            return false
        }
        unlog(key, parts.kind)
        if !parts.tags.isEmpty, isOwn(localPartition) { maintenance.requestInvalidSweep() }
        return true
    }

    /// Removes the last write from the change log. It came from another node, so it need not be replicated.
    mutating func unlog(_ key: borrowing CacheKey, _ kind: ValueKind) {
        pending.removeLast()
        guard kind != .bytes else { return }
        let record = arena.record(locate(key))
        if record.flags.hasTree { record.tree.elements.journal = nil }
    }

    /// Whether `entry` supersedes this node's value or tombstone for its key. If two values have the same version, the
    /// value with the higher hash wins.
    private func isNewer(_ entry: ReplicaEntry, _ bytes: [UInt8], at localPartition: Int) -> Bool {
        guard entry.version > copies[localPartition].clearedThrough else { return false }
        if let tombstone = copies[localPartition].tombstones.version(of: entry.keyHash), tombstone >= entry.version {
            return false
        }
        let ref = ref(of: entry.keyHash, at: localPartition)
        guard ref != 0 else { return true }
        let record = arena.record(ref)
        guard record.version == entry.version, !record.flags.hasTree else { return record.version < entry.version }
        let here = EntryCodec.encode(record)
        return XXH3.hash(bytes.span, seed: settings.seed) > XXH3.hash(here.span, seed: settings.seed)
    }

    /// Frees some memory for a replicated entry, which is accepted even if it does not fit. Background eviction frees
    /// the rest later. At worst, the node stays far over its budget and must give up its largest copies of partitions
    /// (cache rule: eviction).
    mutating func shedForCopy(_ bytes: Int, now: UInt64) {
        var units = Self.wantedUnits
        while units > 0, mustShed(extra: bytes) {
            let spent = shed(units: units, for: bytes, now: now)
            guard spent > 0 else { return }
            units -= spent
        }
    }

    /// Removes the entries that are past all their deadlines at `wall`, in milliseconds since 1970. Returns their
    /// number.
    mutating func expire(through wall: UInt64, leavesTombstones: Bool, at localPartition: Int) -> Int {
        guard partitions[localPartition].deadlines > 0, partitions[localPartition].earliestExpiry <= wall else {
            return 0
        }
        var earliest = UInt64.max
        var count = 0
        for ref in refs(at: localPartition) {
            let record = arena.record(ref)
            guard record.expiresAt != 0 else { continue }
            // Avoid `isGone`, which also considers the deadlines of hash fields. The early return above ignores those,
            // and all copies must remove the same entries.
            guard max(record.expiresAt, record.staleUntil) <= wall else {
                earliest = min(earliest, max(record.expiresAt, record.staleUntil))
                continue
            }
            let key = key(record.key)
            let keyHash = keyHash(record)
            let version = record.version
            noteDeparture(of: ref, isEvicted: false, at: localPartition)
            removeUnlogged(ref, key.indexHash, keyHash, localPartition)
            count += 1
            if leavesTombstones { _ = leaveTombstone(keyHash, version, at: localPartition) }
        }
        counts.expired += UInt64(count)
        partitions.change(localPartition) { $0.earliestExpiry = earliest }
        return count
    }

    /// Removes all entries and tombstones of a partition.
    mutating func dropAll(at localPartition: Int) {
        // A removal shifts the rest of its run in the index, so begin at the end.
        for ref in refs(at: localPartition).reversed() {
            let record = arena.record(ref)
            removeUnlogged(ref, key(record.key).indexHash, keyHash(record), localPartition)
        }
        forgetTombstones(through: .max, at: localPartition)
    }

    func refs(at localPartition: Int) -> [UInt32] {
        var refs: [UInt32] = []
        var visits = Int.max
        _ = copies[localPartition].byKeyHash.collect(from: 0, into: &refs, entriesMax: .max, visits: &visits)
        return refs
    }
}

/// Answers other nodes' queries about a partition.
extension CacheTable {
    /// The versions of the first `countMax` entries and tombstones with a key hash in `range`. See
    /// `ReplicaStore.versions`.
    func versions(in range: ClosedRange<UInt64>, countMax: Int, at localPartition: Int) -> [HeldVersion] {
        var held: [HeldVersion] = []
        var refs: [UInt32] = []
        var next = UInt64(PartitionCopy.indexHash(range.lowerBound))
        let end = UInt64(PartitionCopy.indexHash(range.upperBound)) + 1
        while next < end, held.count < countMax {
            let start = next
            refs.removeAll(keepingCapacity: true)
            var visits = Int.max
            next = copies[localPartition].byKeyHash.collect(
                from: start, into: &refs, entriesMax: stepEntries(at: localPartition, hashes: end - start, countMax),
                visits: &visits)
            for ref in refs {
                let record = arena.record(ref)
                let keyHash = keyHash(record)
                guard range.contains(keyHash) else { continue }
                held.append(HeldVersion(keyHash: keyHash, version: record.version, isTombstone: false))
            }
            copies[localPartition].tombstones.forEach(in: start..<min(next, end)) { tombstone in
                guard range.contains(tombstone.keyHash) else { return }
                held.append(HeldVersion(keyHash: tombstone.keyHash, version: tombstone.version, isTombstone: true))
            }
        }
        let cleared = copies[localPartition].clearedThrough
        if cleared != .zero, range.contains(Self.clearedHash) {
            held.append(HeldVersion(keyHash: Self.clearedHash, version: cleared, isTombstone: true))
        }
        held.sort { ($0.keyHash, $0.version) < ($1.keyHash, $1.version) }
        return held.count > countMax ? Array(held.prefix(countMax)) : held
    }

    /// How many entries to collect at once from a range that is `hashes` wide, out of 2^32. It is the expected number
    /// plus a margin, so that one pass usually covers a digest bucket.
    private func stepEntries(at localPartition: Int, hashes: UInt64, _ countMax: Int) -> Int {
        let expected = Int((UInt64(partitions[localPartition].index.count) * hashes) >> 32)
        return max(1, min(expected + expected / 4 + 16, countMax))
    }

    /// The entries and tombstones for these key hashes, until `bytesMax` is exceeded. See `ReplicaStore.entries`.
    func entries(of keyHashes: [UInt64], bytesMax: Int, at localPartition: Int) -> [ReplicaEntry] {
        var entries: [ReplicaEntry] = []
        var bytes = 0
        for keyHash in keyHashes where bytes <= bytesMax {
            // The tombstone of a cleared partition is stored apart from the others.
            if keyHash == Self.clearedHash, copies[localPartition].clearedThrough != .zero {
                entries.append(.clear(through: copies[localPartition].clearedThrough))
            }
            if let version = copies[localPartition].tombstones.version(of: keyHash) {
                entries.append(
                    ReplicaEntry(keyHash: keyHash, version: version, content: .drop(.deleted, leavesTombstone: true)))
                bytes += Self.tombstoneBytes
                continue
            }
            let ref = ref(of: keyHash, at: localPartition)
            guard ref != 0 else { continue }
            let record = arena.record(ref)
            if record.flags.hasTree, record.tree.elements.byteCount > ReplicationLimits.controlBytes {
                entries.append(ReplicaEntry(keyHash: keyHash, version: record.version, content: .stub))
                bytes += record.tree.elements.byteCount
                continue
            }
            let content = EntryCodec.encode(record)
            bytes += content.count + Self.tombstoneBytes
            entries.append(ReplicaEntry(keyHash: keyHash, version: arena.record(ref).version, content: .put(content)))
        }
        return entries
    }

    /// The bytes that an entry takes on the wire besides its content.
    private static let tombstoneBytes = 23
}
