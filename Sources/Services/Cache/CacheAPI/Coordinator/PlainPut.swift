import CacheEngine
import Cluster
import Reactor
import Web

/// A PUT whose only options are a content type, `ttl` and `stale`. It is forwarded without its HTTP head, which saves
/// formatting the head and parsing it again. In a `ForwardedExchange`, the fields below follow the key. Sizes are in
/// bytes, and a duration of zero means that the option is not set:
///
///     ttl 8 | stale 8 | length 4, content type | length 4, value
struct PlainPut {
    private let ttl: UInt64?
    private let stale: UInt64?
    /// Where the content type and the value lie within the bytes of the whole forwarded request.
    private let contentType: Range<Int>
    private let value: Range<Int>

    private static let otherFields: [HTTPFieldName] = [.contentEncoding, .ifMatch, .ifNoneMatch, .xTribeRefresh]

    /// Encodes the PUT. Returns false and writes nothing if the request is invalid or uses other options.
    static func write(_ exchange: HTTPExchange, to writer: inout WireWriter) -> Bool {
        let head = exchange.head
        let contentType = head.valueOrEmpty(of: .contentType)
        guard otherFields.allSatisfy({ head.count(of: $0) == 0 }), head.count(of: .contentType) <= 1,
            contentType.count <= CacheMetadata.contentTypeMax, !CacheQuery.mayHave("tags", in: head.query)
        else { return false }
        let query = CacheQuery(head.query, allowed: [.ttl, .stale])
        guard query.errors.isEmpty else { return false }
        exchange.withKey { ForwardedExchange.write(key: $0, to: &writer) }
        let typeCount = UInt32(contentType.count)
        writer.appendNumbers {
            $0.append(query.ttl ?? 0)
            $0.append(query.stale ?? 0)
            $0.append(typeCount)
        }
        writer.append(span: contentType)
        writer.append(UInt32(exchange.body?.count ?? 0))
        if let body = exchange.body { writer.append(span: body.span) }
        return true
    }

    /// Decodes the bytes after the key. `reader` must span the whole request.
    init(_ reader: inout WireReader) throws(WireError) {
        let ttl = try reader.number(UInt64.self)
        let stale = try reader.number(UInt64.self)
        self.ttl = ttl > 0 ? ttl : nil
        self.stale = stale > 0 ? stale : nil
        contentType = try reader.rangeOfData()
        value = try reader.rangeOfData()
        guard max(ttl, stale) <= CacheQuery.ttlMax.milliseconds, contentType.count <= CacheMetadata.contentTypeMax
        else {
            throw .invalid
        }
    }
}

// The outcome of a `PlainPut` begins with an HTTP status of zero, which distinguishes it from a `CapturedAnswer`. The
// sender must tell the two apart: it may send the same PUT once as a `PlainPut` and once with its full head, and it
// gets the outcome of whichever attempt ran. Sizes are in bytes:
//
//     zero 2 | `Outcome` 1 | version: time 8, node 2
extension PlainPut {
    private enum Outcome: UInt8 { case created, replaced, tooLarge, full, hashTaken }

    func run(_ key: Span<UInt8>, in bytes: Span<UInt8>, on shard: isolated CacheShard) -> [UInt8] {
        let metadata = CacheMetadata(
            deadlines: Deadlines(now: shard.now, ttl: ttl, stale: stale), contentType: bytes.extracting(contentType))
        do throws(CacheError) {
            let outcome = try shard.put(key, .bytes(bytes.extracting(value)), metadata, condition: .always)
            guard case .stored(let version, let isNew) = outcome else { preconditionFailure("there was no condition") }
            return Self.bytes(isNew ? .created : .replaced, version)
        } catch {
            return Self.bytes(error == .tooLarge ? .tooLarge : error == .hashTaken ? .hashTaken : .full, .zero)
        }
    }

    private static func bytes(_ outcome: Outcome, _ version: Version) -> [UInt8] {
        var writer = WireWriter(capacity: 13)
        writer.appendNumbers {
            $0.append(UInt16(0))
            $0.append(outcome.rawValue)
            $0.append(version.time)
            $0.append(version.node)
        }
        return writer.bytes
    }

    /// Responds with the outcome in `bytes`. If that is malformed, throws without responding.
    static func answer(_ exchange: HTTPExchange, _ bytes: Span<UInt8>, extra: (borrowing HTTPResponse) -> Void)
        throws(WireError)
    {
        var reader = WireReader(bytes)
        guard try reader.number(UInt16.self) == 0 else { throw .invalid }
        let outcome = try reader.word(Outcome.self)
        let version = Version(time: try reader.number(), node: try reader.number())
        switch outcome {
        case .tooLarge: exchange.respond(CacheError.tooLarge)
        case .full: exchange.respond(CacheError.full)
        case .hashTaken: exchange.respond(CacheError.hashTaken)
        case .created, .replaced:
            let response = exchange.respond(outcome == .created ? .created : .noContent)
            response.header("ETag") { CacheHandlers.writeTag(version, to: $0) }
            extra(response)
            response.finish()
        }
    }
}
