package import Cluster
import Reactor
import Structures

/// The entries of a cache that a Redis client may have written, in the order in which a restore gives them room in a
/// durable database. Only `/v1/cache` stores a content type, an encoding, tags or a stale time, so strings with any of
/// those have no rank, and never move.
package enum MoveRank: UInt8, CaseIterable, Sendable {
    /// Structures without a deadline. They were never evicted, so a restore gives them its room first.
    case kept = 0
    /// Other structures, and strings without a deadline.
    case lasting = 1
    case expiring = 2

    /// Nil also for an entry of another database than `source`.
    package init?(_ entry: borrowing CacheEntry, in source: DatabaseID) {
        guard DatabaseID(of: entry.key) == source else { return nil }
        let isPlain = entry.contentType.isEmpty && entry.contentEncoding.isEmpty && entry.tags.isEmpty
        self.init(entry.kind, entry.deadlines, isPlain: isPlain)
    }

    init?(_ parts: borrowing EntryCodec.Parts, in source: DatabaseID) {
        guard DatabaseID(of: parts.key) == source else { return nil }
        let isPlain = parts.contentType.isEmpty && parts.contentEncoding.isEmpty && parts.tags.isEmpty
        self.init(parts.kind, parts.deadlines, isPlain: isPlain)
    }

    private init?(_ kind: ValueKind, _ deadlines: Deadlines, isPlain: Bool) {
        if kind != .bytes {
            self = deadlines.expiresAt == 0 ? .kept : .lasting
            return
        }
        guard isPlain, deadlines.staleUntil == 0 else { return nil }
        self = deadlines.expiresAt == 0 ? .lasting : .expiring
    }
}

extension CacheEntry {
    private static let sizes = SizeClasses()

    /// How much this entry of a cache would add to `MemoryAccount.neverEvicted` in a durable database.
    package var bytesOnceMoved: Int {
        let shape = RecordShape(
            keyLength: DatabaseID.prefixBytes + DatabaseID.name(of: key).count, valueLength: valueLength,
            isTree: hasTree,
            metadata: CacheMetadata())
        let outside = hasTree ? record.tree.elements.footprint : shape.hasBlob ? valueLength + Blob.overhead : 0
        return Self.sizes.bytes(Self.sizes.index(for: shape.bytes)) + outside + MemoryLimits.neverEvictedIndexBytes
    }
}

extension CacheShard {
    /// The bytes of these caches' never-evicted entries, all of which would move.
    package func neverEvictedBytes(of sources: [DatabaseID]) -> Int {
        sources.reduce(0) { $0 + box.contents.table.size(of: $1).bytes }
    }
}
