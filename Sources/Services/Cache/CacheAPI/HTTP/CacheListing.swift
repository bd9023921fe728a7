import CacheEngine
import Cluster
import Host
import Reactor
import Web

/// `GET /v1/cache?prefix=&limit=&cursor=`: a page of keys, gathered in steps.
///
/// A page may be short or empty even though more keys follow. Each request examines a bounded number of entries, so
/// that a search for a rare prefix cannot stall other requests.
enum CacheListing {
    static let prefix = QueryParameter("prefix", .bytes, "Only keys that begin with this.")
    static let limit = QueryParameter("limit", .integer(in: 1...1_000), "Page size; \(limitDefault) by default.")
    static let cursor = QueryParameter("cursor", .bytes, "The value of next from the previous page.")

    private static let limitDefault = 100
    private static let stepsMax = 64

    static let handle: APIRoute.Handler = { service, exchange, _ in
        var position = KeyspacePosition.start
        if let cursor = exchange[cursor] {
            guard let found = KeyspacePosition(cursor: cursor, secret: service.node.sharedCursorSecret),
                found.loop < service.node.cache.shards.count
            else {
                return exchange.respond(
                    .badCursor, "The cursor comes from another cluster.")
            }
            position = found
        }
        var filter = KeyFilter()
        filter.prefix = exchange[prefix] ?? []
        // Skip the keys that the caller may not access.
        filter.permitted = service.boundToken(of: exchange)?.keys
        filter.wantsFacts = true
        exchange.perform { [filter, position, node = service.node, limit = exchange[limit] ?? limitDefault] in
            var walk = ClusterWalk(node, callerLoop: exchange.loop, from: position)
            var items = [WalkRow]()
            while walk.position != nil, items.count < limit, walk.stepCount < stepsMax, exchange.isAnswerable {
                items += try await walk.step(filter, WalkLimits(rows: limit - items.count)).rows
            }
            answer(exchange, items, next: walk.position?.text(secret: node.sharedCursorSecret))
        }
    }

    private static func answer(_ exchange: HTTPExchange, _ items: [WalkRow], next: String?) {
        let now = exchange.loop.now.milliseconds
        exchange.answer { writer in
            writer.array("items") { writer in
                for item in items {
                    guard let facts = item.facts else { continue }
                    writer.object { writer in
                        Self.writeKey(item.key, to: &writer)
                        writer.member("type", facts.kind.typeName.description)
                        writer.member("size", facts.size)
                        BatchOperation.writeTTL(facts.deadlines, now: now, to: &writer)
                        writer.member("etag", facts.version.entityTag.text)
                        writer.member("writtenAt", time: WallTime(milliseconds: facts.version.milliseconds))
                    }
                }
            }
            writer.member("next", orNull: next)
        }
    }

    /// Writes the key as text if it is valid UTF-8 and usable in a URL, and otherwise in base64.
    static func writeKey(_ key: [UInt8], to writer: inout JSONWriter) {
        if key != Array(".".utf8), key != Array("..".utf8), let text = String(validating: key, as: UTF8.self) {
            writer.member("key", text)
        } else {
            writer.key("key64")
            writer.string(utf8: Base64.encode(key.span).span)
        }
    }
}

extension KeyspacePosition {
    /// An opaque cursor: 16 hexadecimal digits for the position, and 16 for a keyed checksum that prevents forgery.
    func text(secret: HashSecret) -> String {
        let position = position
        return Hex.padded(position) + Hex.padded(Self.check(position, secret))
    }

    init?(cursor text: [UInt8], secret: HashSecret) {
        guard text.count == 32, let position = Hex.parse(text.span.extracting(0..<16)),
            let check = Hex.parse(text.span.extracting(16..<32)), check == Self.check(position, secret),
            position >> 32 & 0xFFFF < UInt64(PartitionID.count)
        else { return nil }
        loop = Int(position >> 48)
        cursor = ScanCursor(partition: Int(position >> 32 & 0xFFFF), hash: UInt32(truncatingIfNeeded: position))
    }

    private var position: UInt64 { UInt64(loop) << 48 | UInt64(cursor.partition) << 32 | UInt64(cursor.hash) }

    private static func check(_ position: UInt64, _ secret: HashSecret) -> UInt64 {
        secret.hash(Hex.padded(position).utf8.span)
    }
}
