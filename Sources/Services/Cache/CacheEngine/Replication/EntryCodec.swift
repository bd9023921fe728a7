import Cluster
import Structures

/// The canonical encoding in which nodes exchange an entry: equal entries have equal bytes.
///
///     u8   presence flags: 1 deadline, 2 stale deadline, 4 content type, 8 content encoding, 16 tags, 32 part,
///          64 deadlines of hash fields (adds no data; a reader that would misread the entry refuses the flag)
///     u8   kind of the value (`ValueKind`)
///     u16  length of the key
///     u64  when it expires, milliseconds since 1970                1
///     u64  when its stale period ends                              2, only with 1
///     u8 and the content type, 1 ... 255 bytes                     4
///     u8 and the content encoding, 1 ... 64 bytes                  8
///     u8 and the tag ids, u64 each, 1 ... 32                       16
///     u64  position of the first element, u64 elements in all      32, only for a structure
///     the key, and the value up to the end; a structure's value is an `ElementRun`
///
/// Numbers are little-endian. The version and the key hash are carried separately (`ReplicaEntry`).
enum EntryCodec {
    struct Presence: OptionSet {
        let rawValue: UInt8

        static let deadline = Presence(rawValue: 1)
        static let staleDeadline = Presence(rawValue: 2)
        static let contentType = Presence(rawValue: 4)
        static let contentEncoding = Presence(rawValue: 8)
        static let tags = Presence(rawValue: 16)
        static let part = Presence(rawValue: 32)
        static let fieldDeadlines = Presence(rawValue: 64)
        static let all: Presence = [
            .deadline, .staleDeadline, .contentType, .contentEncoding, .tags, .part, .fieldDeadlines,
        ]
    }

    /// Marks an encoded entry that holds only some of a structure's `total` elements, from `start` on. See `TreeEntry`.
    struct Part {
        let start: Int
        let total: Int
    }

    /// The most bytes that an entry takes besides its key and value.
    private static let overheadMax =
        20 + 1 + CacheMetadata.contentTypeMax + 1 + CacheMetadata.contentEncodingMax + 1 + 8 * CacheMetadata.tagsMax

    static func encode(_ record: CacheRecord) -> [UInt8] {
        let times = record.fieldTimes
        guard record.flags.hasTree else { return encode(key: record.key, record.value, record.metadata, times) }
        let run = record.tree.elements.flat
        return encode(key: record.key, run.span, record.metadata, times)
    }

    static func encode(
        key: Span<UInt8>, _ value: Span<UInt8>, _ metadata: borrowing CacheMetadata,
        _ fieldTimes: FieldTimes = FieldTimes(), part: Part? = nil
    ) -> [UInt8] {
        var presence: Presence = part == nil ? [] : .part
        if fieldTimes.first != 0 { presence.insert(.fieldDeadlines) }
        if metadata.deadlines.expiresAt != 0 { presence.insert(.deadline) }
        if metadata.deadlines.staleUntil != 0 { presence.insert(.staleDeadline) }
        if metadata.contentType.count > 0 { presence.insert(.contentType) }
        if metadata.contentEncoding.count > 0 { presence.insert(.contentEncoding) }
        if metadata.tags.count > 0 { presence.insert(.tags) }
        var writer = WireWriter(capacity: key.count + value.count + (presence.isEmpty ? 4 : overheadMax))
        writer.appendNumbers {
            $0.append(presence.rawValue)
            $0.append(metadata.kind.rawValue)
            $0.append(UInt16(key.count))
            if presence.contains(.deadline) { $0.append(metadata.deadlines.expiresAt) }
            if presence.contains(.staleDeadline) { $0.append(metadata.deadlines.staleUntil) }
        }
        if presence.contains(.contentType) {
            writer.append(UInt8(metadata.contentType.count))
            writer.append(span: metadata.contentType)
        }
        if presence.contains(.contentEncoding) {
            writer.append(UInt8(metadata.contentEncoding.count))
            writer.append(span: metadata.contentEncoding)
        }
        if presence.contains(.tags) {
            writer.append(UInt8(metadata.tags.count))
            for index in metadata.tags.indices { writer.append(metadata.tags[index]) }
        }
        if let part {
            writer.append(UInt64(part.start))
            writer.append(UInt64(part.total))
        }
        writer.append(span: key)
        writer.append(span: value)
        return writer.bytes
    }

    static func isPart(_ entry: Span<UInt8>) -> Bool { !entry.isEmpty && Presence(rawValue: entry[0]).contains(.part) }

    /// The fields of an encoded entry, as views into its bytes.
    struct Parts: ~Escapable {
        let kind: ValueKind
        let deadlines: Deadlines
        let contentType: Span<UInt8>
        let contentEncoding: Span<UInt8>
        let tags: [UInt64]
        let part: Part?
        let key: Span<UInt8>
        let value: Span<UInt8>

        /// Accepts arbitrary bytes, and throws if they are not a valid entry.
        @_lifetime(copy bytes)
        init(_ bytes: Span<UInt8>) throws(WireError) {
            var reader = WireReader(bytes)
            let presence = Presence(rawValue: try reader.number())
            guard presence.isSubset(of: .all) else { throw .invalid }
            kind = try reader.word()
            let keyLength = Int(try reader.number(UInt16.self))
            guard keyLength <= CacheKey.storedLengthMax else { throw .tooLong }
            deadlines = try Self.deadlines(&reader, presence)
            contentType =
                presence.contains(.contentType)
                ? try Self.text(&reader, max: CacheMetadata.contentTypeMax) : Span()
            contentEncoding =
                presence.contains(.contentEncoding)
                ? try Self.text(&reader, max: CacheMetadata.contentEncodingMax) : Span()
            tags = presence.contains(.tags) ? try Self.tags(&reader) : []
            part = presence.contains(.part) ? try Self.part(&reader, of: kind) : nil
            key = try reader.span(keyLength)
            guard CacheKey.fits(key) else { throw .tooLong }
            guard reader.remaining <= UInt32.max else { throw .tooLong }
            value = try reader.span(reader.remaining)
        }

        private static func part(_ reader: inout WireReader, of kind: ValueKind) throws(WireError) -> Part {
            let start = try reader.number(UInt64.self)
            let total = try reader.number(UInt64.self)
            guard kind != .bytes, start < total, total < 1 << 48 else { throw .invalid }
            return Part(start: Int(start), total: Int(total))
        }

        private static func deadlines(
            _ reader: inout WireReader, _ presence: Presence
        ) throws(WireError) -> Deadlines {
            let expiresAt = presence.contains(.deadline) ? try reader.number(UInt64.self) : 0
            let staleUntil = presence.contains(.staleDeadline) ? try reader.number(UInt64.self) : 0
            guard presence.contains(.deadline) == (expiresAt != 0),
                presence.contains(.staleDeadline) == (staleUntil != 0), expiresAt <= Deadlines.latest,
                staleUntil <= Deadlines.latest, staleUntil == 0 || (expiresAt > 0 && staleUntil >= expiresAt)
            else { throw .invalid }
            return Deadlines(expiresAt: expiresAt, staleUntil: staleUntil)
        }

        @_lifetime(copy reader)
        private static func text(_ reader: inout WireReader, max: Int) throws(WireError) -> Span<UInt8> {
            let length = Int(try reader.number(UInt8.self))
            guard length > 0 else { throw .invalid }
            guard length <= max else { throw .tooLong }
            return try reader.span(length)
        }

        private static func tags(_ reader: inout WireReader) throws(WireError) -> [UInt64] {
            let count = Int(try reader.number(UInt8.self))
            guard count > 0 else { throw .invalid }
            guard count <= CacheMetadata.tagsMax else { throw .tooLong }
            var tags: [UInt64] = []
            for _ in 0..<count { tags.append(try reader.number()) }
            return tags
        }
    }
}
