import Cluster
import Reactor
import Replication
import Structures

// A small change of a large durable string is logged as an *edit*: a `ReplicaEntry.Content.edit` of the kind `bytes`.
// Its value is a list of `offset 4 | length 4 | bytes`, and it carries the new deadline. Bytes that it skips beyond the
// old end are zero. An empty list changes only the deadline.
//
// The cache has no such edits, because a follower that cannot apply one could not fetch the string instead.

// MARK: - Writing

extension CacheTable {
    /// Strings up to this length are always logged whole.
    package static let wholeStringMax = 16 << 10

    /// Notes a change that is about to give `record` this version. `range` is nil if only its deadline changes.
    mutating func noteEdit(_ key: borrowing CacheKey, _ record: CacheRecord, _ range: Range<Int>?, version: Version) {
        guard key.database.isDurable, !record.isStructure, record.valueLength > pending.editsStringsAbove,
            record.staleUntil == 0
        else { return }
        pending.noteEdit(of: key.sharedHash, range, length: record.valueLength, from: record.version, to: version)
    }

    /// Returns nil if the record has to be logged whole.
    func pendingEdit(of record: CacheRecord, keyHash: UInt64) -> StringEdit? {
        guard let edit = pending.edit(of: keyHash, to: record.version), record.staleUntil == 0 else { return nil }
        return edit
    }

    func publish(_ edit: StringEdit, of record: CacheRecord, keyHash: UInt64) -> ReplicaEntry.Content {
        var writer = WireWriter(capacity: edit.byteCount)
        for range in edit.ranges {
            writer.appendNumbers {
                $0.append(UInt32(range.lowerBound))
                $0.append(UInt32(range.count))
            }
            writer.append(span: record.value.extracting(range))
        }
        let list = writer.bytes
        let base = Journal.Base(keyHash: keyHash, version: edit.base)
        return .edit(base: base, EntryCodec.encode(key: record.key, list.span, record.metadata))
    }
}

// MARK: - Applying

extension CacheTable {
    /// Applies an edit to the string at `ref`, which has the edit's base version. Returns false if the edit is
    /// malformed, or if there is no memory at all, which `overfull` records.
    mutating func applyStringEdit(
        _ parts: borrowing EntryCodec.Parts, to ref: UInt32, version: Version, at localPartition: Int, now: UInt64
    ) -> Bool {
        guard partitions.isDurable(localPartition), parts.deadlines.staleUntil == 0, arena.record(ref).staleUntil == 0,
            let pieces = try? Self.pieces(of: parts.value)
        else { return false }
        let key = key(parts.key)
        if let end = pieces.map({ $0.offset + $0.bytes.count }).max() {
            // An empty write makes the string long enough, and copies it if it is shared.
            hasReservedRoom = true
            defer { hasReservedRoom = false }
            guard (try? overwrite(key, ref, from: end, with: Span(), now: now, version: version)) != nil else {
                roles.noteOverfull(localPartition)
                return false
            }
            pending.removeLast()
        }

        let ref = locate(key)
        for (offset, bytes) in pieces { arena.record(ref).overwrite(from: offset, with: parts.value.extracting(bytes)) }
        recordChange(key, ref, version, parts.deadlines)
        pending.removeLast()
        return true
    }

    /// For each piece, its offset in the string, and the place of its bytes in `list`.
    private static func pieces(of list: Span<UInt8>) throws(WireError) -> [(offset: Int, bytes: Range<Int>)] {
        var reader = WireReader(list)
        var pieces: [(offset: Int, bytes: Range<Int>)] = []
        while reader.remaining > 0 {
            let offset = Int(try reader.number(UInt32.self))
            let length = Int(try reader.number(UInt32.self))
            let start = list.count - reader.remaining
            _ = try reader.span(length)
            pieces.append((offset, start..<start + length))
        }
        return pieces
    }
}
