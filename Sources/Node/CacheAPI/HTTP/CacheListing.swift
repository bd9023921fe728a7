import CacheEngine
import Cluster
import Host
import Reactor
import Web

/// `GET /v1/cache?prefix=&limit=&cursor=`: a page of keys, gathered in steps.
///
/// A page may be short or empty before the end: a step looks at a bounded number of entries, so that a prefix which
/// matches little stalls nobody. Used on the loop of the request.
final class CacheListing: @unchecked Sendable {
    // Only the home loop touches it; other loops carry the reference back.

    private let node: NodeContext
    private let exchange: HTTPExchange
    private let filter: KeyFilter
    private let limit: Int
    private let walk: any EntryWalk
    private var items: [WalkRow] = []

    private static let stepsMax = 64

    static let handle: @Sendable (APIService, HTTPExchange, Span<UInt8>) -> Void = { service, exchange, _ in
        let head = exchange.head
        let query = CacheQuery(head.query, allowed: [.prefix, .limit, .cursor])
        guard query.faults.isEmpty else { return exchange.respond(invalid: query.faults) }
        var position = KeyspacePosition.start
        if let cursor = query.cursor {
            guard let found = KeyspacePosition(cursor: cursor, secret: service.node.sharedCursorSecret),
                found.loop < service.node.cache.shards.count
            else {
                return exchange.respond(
                    .badCursor, "The cursor comes from another cluster.")
            }
            position = found
        }
        var filter = KeyFilter()
        filter.prefix = query.prefix ?? []
        // Keys that the caller may not have are passed over.
        filter.permitted = service.boundToken(of: exchange)?.keys
        filter.wantsFacts = true
        CacheListing(service.node, exchange, filter, limit: query.limit, from: position).step()
    }

    private init(
        _ node: NodeContext, _ exchange: HTTPExchange, _ filter: KeyFilter, limit: Int, from position: KeyspacePosition
    ) {
        self.node = node
        self.exchange = exchange
        self.filter = filter
        self.limit = limit
        walk = node.walk(home: exchange.loop, from: position, isOrdered: true, entriesMax: limit)
    }

    /// Looks at the next entries.
    private func step() {
        walk.step(filter, WalkLimits(rows: limit - items.count)) { [self] result in
            switch result {
            case .success(let findings): take(findings.rows)
            case .failure(let fault): if exchange.isAnswerable { exchange.respond(Problem(fault)) }
            }
        }
    }

    private func take(_ rows: [WalkRow]) {
        exchange.loop.assertInLoop()
        items += rows
        if let position = walk.position {
            guard items.count >= limit || walk.stepCount == Self.stepsMax else { return step() }
            answer(next: position.text(secret: node.sharedCursorSecret))
        } else {
            answer(next: nil)
        }
    }

    private func answer(next: String?) {
        guard exchange.isAnswerable else { return }
        let now = exchange.loop.now
        var writer = JSONWriter(capacity: 64 + items.count * 128)
        writer.object { writer in
            writer.array("items") { writer in
                for item in items {
                    guard let facts = item.facts else { continue }
                    writer.object { writer in
                        Self.writeKey(item.key, to: &writer)
                        writer.member("type", facts.kind.typeName.description)
                        writer.member("size", facts.size)
                        BatchOperation.writeTTL(facts.deadlines, now: now, to: &writer)
                        writer.member("etag", facts.version.entityTag.text)
                        writer.member("writtenAt", time: facts.version.milliseconds)
                    }
                }
            }
            if let next {
                writer.member("next", next)
            } else {
                writer.key("next")
                writer.null()
            }
        }
        let response = exchange.respond(.ok)
        response.jsonHeaders()
        response.finish(json: writer.span)
    }

    /// As text if it is text and survives in a URL, else in base64.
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
    /// Opaque text: 16 hexadecimal digits of place and 16 of a keyed check, so that no other text is one.
    func text(secret: HashSecret) -> String {
        let place = place
        return Self.hex(place) + Self.hex(Self.check(place, secret))
    }

    init?(cursor text: [UInt8], secret: HashSecret) {
        guard text.count == 32, let place = Hex.parse(text.span.extracting(0..<16)),
            let check = Hex.parse(text.span.extracting(16..<32)), check == Self.check(place, secret),
            place >> 32 & 0xFFFF < UInt64(PartitionID.count)
        else { return nil }
        loop = Int(place >> 48)
        cursor = ScanCursor(partition: Int(place >> 32 & 0xFFFF), hash: UInt32(truncatingIfNeeded: place))
    }

    private var place: UInt64 { UInt64(loop) << 48 | UInt64(cursor.partition) << 32 | UInt64(cursor.hash) }

    private static func check(_ place: UInt64, _ secret: HashSecret) -> UInt64 {
        secret.hash(hex(place).utf8.span)
    }

    private static func hex(_ number: UInt64) -> String {
        let digits = String(number, radix: 16)
        return String(repeating: "0", count: 16 - digits.count) + digits
    }
}
