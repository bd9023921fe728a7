package import Cluster
import Reactor
import Structures

/// The long structures (such as lists and hashes) that are being exported to a backup or loaded from one, a part at a
/// time.
struct BackupTrees {
    /// Copies of the structures that are being exported, by the ticket that identifies the reader. Later writes do not
    /// change the copies.
    var outgoing: [UInt64: TreeEntry] = [:]
    var incoming: [PartitionID: TreeEntry] = [:]
    /// When a part was last transferred.
    var usedAt = MonotonicTime.zero

    static let outgoingMax = 16
    /// Unfinished transfers are dropped once no part has been read or written for this long.
    static let idleMax = Interval.minutes(1)
}

/// Exports and loads the entries of a backup, in the encoding of `CacheEntry.encoded` and `TreeEntry.part`.
extension CacheShard {
    package enum ExportedPart {
        case part([UInt8], next: Int?)
        /// The key has no entry any more.
        case absent
        /// The shard no longer has the copy that was being read, so the reader has to start again at the first part.
        case lost
    }

    /// Returns the part of the entry under `key` that begins at element `start`. All parts show the entry as it was
    /// when the reader with this `ticket` asked for the first part. A string or a short structure comes in one part.
    package func export(_ key: Span<UInt8>, ticket: UInt64, from start: Int, bytesMax: Int) -> ExportedPart {
        backupTrees.usedAt = loop.monotonicNow
        if start == 0 {
            var (tree, whole): (TreeEntry?, [UInt8]?)
            _ = withEntry(key, isCounted: false) { entry in
                tree = entry.inParts
                if tree == nil { whole = entry.encoded }
            }
            guard let tree else { return whole.map { .part($0, next: nil) } ?? .absent }
            if backupTrees.outgoing.count >= BackupTrees.outgoingMax { backupTrees.outgoing = [:] }
            backupTrees.outgoing[ticket] = tree
        }
        guard let (bytes, next) = backupTrees.outgoing[ticket]?.part(from: start, bytesMax: bytesMax) else {
            return .lost
        }
        if next == nil { backupTrees.outgoing[ticket] = nil }
        return .part(bytes, next: next)
    }

    package struct EntryPlace: Sendable {
        package let partition: PartitionID
        package let hasTags: Bool
        package let key: [UInt8]
        /// Whether the entry is exempt from eviction and has not expired.
        package var isNeverEvicted: Bool
        package let database: DatabaseID
        /// Nil unless this is an entry of a cache that a Redis client may have written.
        package let moveRank: MoveRank?
    }

    /// Finds the partition and database of an encoded entry, or returns nil if the bytes are invalid. An entry that has
    /// expired by `time`, in milliseconds since 1970, is not marked `isNeverEvicted`.
    package nonisolated func locate(ofEntry entry: [UInt8], at time: UInt64) -> EntryPlace? {
        guard let parts = try? EntryCodec.Parts(entry.span) else { return nil }
        let expiresAt = parts.deadlines.expiresAt
        let database = DatabaseID(of: parts.key)
        let isNeverEvicted = account.neverEvicts(parts.kind, parts.deadlines, under: parts.key)
        return EntryPlace(
            partition: partition(of: parts.key), hasTags: !parts.tags.isEmpty,
            key: Array(span: parts.key),
            isNeverEvicted: isNeverEvicted && (expiresAt == 0 || expiresAt > time), database: database,
            moveRank: database.hasOnePartition ? nil : MoveRank(parts, in: database))
    }

    /// Rewrites an encoded entry so that its key belongs to `DatabaseID.durable`.
    package static func madeDurable(_ entry: [UInt8]) -> [UInt8] { EntryCodec.madeDurable(entry) }

    /// The key of an encoded entry.
    package static func key(ofEntry entry: [UInt8]) -> [UInt8]? {
        guard let parts = try? EntryCodec.Parts(entry.span) else { return nil }
        return Array(span: parts.key)
    }

    /// Stores the entry unless its key already has a value, which would be newer. Returns false if the entry is
    /// invalid, has expired, does not fit, or has more parts to come.
    package func load(_ entry: [UInt8], into partition: PartitionID) -> Bool {
        guard let parts = try? EntryCodec.Parts(entry.span), self.partition(of: parts.key) == partition,
            parts.value.count <= valueMax || parts.kind != .bytes
        else { return false }
        let deadlines = parts.deadlines
        let tags = parts.tags
        guard deadlines.expiresAt == 0 || now < max(deadlines.expiresAt, deadlines.staleUntil) else { return false }
        let metadata = CacheMetadata(
            kind: parts.kind, deadlines: deadlines, contentType: parts.contentType,
            contentEncoding: parts.contentEncoding, tags: tags.span)
        // Entries that were evictable before databases 0 to 7 became durable must not take the room of the others.
        let database = DatabaseID(of: parts.key)
        let wasEvictable = parts.kind == .bytes || (deadlines.expiresAt != 0 && database != .durableZero)
        box.contents.table.isRestoring = !database.isDurable || database.volatileTwin != nil || !wasEvictable
        defer { box.contents.table.isRestoring = false }
        guard parts.part != nil else {
            return (try? put(parts.key, .bytes(parts.value), metadata, condition: .ifAbsent)) != nil
        }
        backupTrees.usedAt = loop.monotonicNow
        var tree = backupTrees.incoming.removeValue(forKey: partition) ?? TreeEntry()
        guard tree.add(part: entry.span), tree.footprint <= account.budget else { return false }
        guard tree.isWhole else {
            backupTrees.incoming[partition] = tree
            return false
        }
        return (try? put(parts.key, .tree(StoredTree(tree.elements)), metadata, condition: .ifAbsent)) != nil
    }
}
