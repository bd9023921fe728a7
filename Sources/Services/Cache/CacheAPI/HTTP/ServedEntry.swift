import CacheEngine
import Cluster
import Reactor

/// The fields of an entry that the response to a GET needs. They come from this node's table or from a primary's reply.
struct ServedEntry: ~Escapable {
    let version: Version
    let expiresAt: UInt64
    /// The current time on the primary's clock, which `expiresAt` also uses.
    let now: UInt64
    let contentType: Span<UInt8>
    let contentEncoding: Span<UInt8>
    let value: Span<UInt8>
    /// The shared buffer of a long value, which lets the response send the value without copying it.
    let blob: Blob?
    let isStructure: Bool

    @_lifetime(borrow entry)
    @inline(__always)
    init(_ entry: borrowing CacheEntry, now: UInt64) {
        version = entry.version
        expiresAt = entry.deadlines.expiresAt
        self.now = now
        contentType = entry.contentType
        contentEncoding = entry.contentEncoding
        value = entry.value
        blob = entry.blob
        isStructure = entry.isStructure
    }

    /// Decodes the entry that a forwarded GET found. The caller has already read the flag that marks a hit.
    @_lifetime(copy reader)
    init(_ reader: inout WireReader) throws(WireError) {
        version = Version(time: try reader.number(), node: try reader.number())
        expiresAt = try reader.number()
        now = try reader.number()
        isStructure = version == .zero
        guard expiresAt <= Deadlines.latest, now <= Deadlines.latest else { throw .invalid }
        let lengths = (Int(try reader.number(UInt8.self)), Int(try reader.number(UInt8.self)))
        contentType = try reader.span(lengths.0)
        contentEncoding = try reader.span(lengths.1)
        value = try reader.span(reader.remaining)
        blob = nil
    }

    /// The outcome of a forwarded GET that found no fresh value.
    static let notFound: [UInt8] = [0]

    /// Runs a forwarded GET and writes its outcome.
    static func write(_ key: Span<UInt8>, of keyspace: ShardKeyspace, countsMiss: Bool, to writer: inout WireWriter) {
        let now = keyspace.now
        let isHit = keyspace.withEntry(key, countsMiss: countsMiss) { ServedEntry($0, now: now).write(to: &writer) }
        if !isHit { writer.append(raw: notFound) }
    }

    /// Encodes the entry as the outcome of a forwarded GET. A version of zero means that the key holds a structure,
    /// such as a hash or list, rather than a string.
    private func write(to writer: inout WireWriter) {
        let version = isStructure ? .zero : version
        writer.appendNumbers {
            $0.append(true)
            $0.append(version.time)
            $0.append(version.node)
            $0.append(expiresAt)
            $0.append(now)
            $0.append(UInt8(contentType.count))
            $0.append(UInt8(contentEncoding.count))
        }
        if !contentType.isEmpty { writer.append(span: contentType) }
        if !contentEncoding.isEmpty { writer.append(span: contentEncoding) }
        writer.append(span: value)
    }
}
