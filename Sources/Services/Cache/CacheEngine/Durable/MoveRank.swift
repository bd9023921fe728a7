import Cluster
import Reactor
import Structures

/// The entries of the HTTP cache that a Redis client may have written, in the order in which they move to the durable
/// database 0 (Durable rule 12). Only `/v1/cache` stores a content type, an encoding, tags or a stale time, so strings
/// with any of those have no rank, and stay.
package enum MoveRank: UInt8, CaseIterable, Sendable {
    /// Structures without a deadline. They were never evicted, so a restore gives them its room first.
    case kept = 0
    /// Other structures, and strings without a deadline.
    case lasting = 1
    case expiring = 2

    package init?(_ entry: borrowing CacheEntry) {
        let isPlain = entry.contentType.isEmpty && entry.contentEncoding.isEmpty && entry.tags.isEmpty
        self.init(DatabaseID(of: entry.key), entry.kind, entry.deadlines, isPlain: isPlain)
    }

    init?(_ parts: borrowing EntryCodec.Parts) {
        let isPlain = parts.contentType.isEmpty && parts.contentEncoding.isEmpty && parts.tags.isEmpty
        self.init(DatabaseID(of: parts.key), parts.kind, parts.deadlines, isPlain: isPlain)
    }

    private init?(_ database: DatabaseID, _ kind: ValueKind, _ deadlines: Deadlines, isPlain: Bool) {
        guard database == .httpCache else { return nil }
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

    /// How much this entry of the HTTP cache would add to `MemoryAccount.kept` in the durable database 0.
    package var bytesOnceMoved: Int {
        let shape = RecordShape(
            keyLength: DatabaseID.prefixBytes + key.count, valueLength: valueLength, isTree: hasTree,
            metadata: CacheMetadata())
        let outside = hasTree ? record.tree.elements.footprint : shape.hasBlob ? valueLength + Blob.overhead : 0
        return Self.sizes.bytes(Self.sizes.index(for: shape.bytes)) + outside + MemoryLimits.keptIndexBytes
    }
}

extension CacheShard {
    /// The bytes of the HTTP cache's never-evicted entries, all of which would move.
    package var keptBytesOfHTTPCache: Int { box.contents.table.size(of: .httpCache).bytes }
}
