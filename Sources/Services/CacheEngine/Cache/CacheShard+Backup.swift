package import Cluster
import Reactor

/// Entries out of a backup, as `CacheEntry.encoded` has them.
extension CacheShard {
    /// The partition that the entry belongs to in this cluster. Nil: the bytes are no entry.
    package nonisolated func place(ofEntry entry: [UInt8]) -> (partition: PartitionID, hasTags: Bool)? {
        guard let parts = try? EntryCodec.Parts(entry.span) else { return nil }
        return (partition(of: parts.key), !parts.tags.isEmpty)
    }

    /// Stores it unless its key has a value, which would be newer. False: it has expired, or there is no room for it.
    package func load(_ entry: [UInt8], into partition: PartitionID) -> Bool {
        guard let parts = try? EntryCodec.Parts(entry.span), self.partition(of: parts.key) == partition,
            parts.value.count <= valueMax
        else { return false }
        let (deadlines, tags) = (parts.deadlines, parts.tags)
        guard deadlines.expiresAt == 0 || now < max(deadlines.expiresAt, deadlines.staleUntil) else { return false }
        let metadata = CacheMetadata(
            kind: parts.kind, deadlines: deadlines, contentType: parts.contentType,
            contentEncoding: parts.contentEncoding, tags: tags.span)
        return (try? put(parts.key, .bytes(parts.value), metadata, condition: .ifAbsent)) != nil
    }
}
