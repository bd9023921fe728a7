import Cluster
import Host
import Reactor
import Web

/// `GET /v1/audit`: who changed what, the newest first, as all members together know it.
enum AuditHandlers {
    static let limit = QueryParameter("limit", .integer(in: 1...1_000), "Page size; 100 by default.")
    static let cursor = QueryParameter("cursor", .text(max: 2_048), "`next` from the previous page.")

    static let list: APIRoute.Handler = { service, exchange, _ in
        guard exchange.admitsToWholeCluster() else { return }
        let limit = exchange[limit] ?? 100
        let text = exchange[cursor]
        let secret = service.node.sharedCursorSecret
        let place = text.flatMap { ChangeLog.Place(cursor: $0, secret) }
        guard text == nil || place != nil else {
            return exchange.respond(.badCursor, "The cursor does not come from this list.")
        }
        let callerLoop = service.loop
        let first = service.node.loopSet.loops[0]
        first.executeHereOrThere {
            guard let peers = LoopParts.of(first).nodeCluster.registry.peers else { return }
            peers.gatherChanges(before: place, limit: limit) { page, missing in
                callerLoop.executeHereOrThere {
                    guard exchange.isAnswerable else { return }
                    var json = JSONWriter()
                    write(page, missing, secret, to: &json)
                    exchange.answer(json: json.span)
                }
            }
        }
    }

    private static func write(
        _ page: ChangeLog.Page, _ missing: [NodeID], _ secret: HashSecret, to json: inout JSONWriter
    ) {
        json.object { json in
            json.array("items") { json in for record in page.records { write(record, to: &json) } }
            json.key("next")
            if page.isCut, let last = page.records.last {
                json.string(last.place.cursor(secret))
            } else {
                json.null()
            }
            json.array("missing") { json in for id in missing { json.string(id.text) } }
        }
    }

    private static func write(_ record: RegistryRecord, to json: inout JSONWriter) {
        json.object { json in
            json.member("at", Timestamp(record.version.wall).rfc3339.text)
            json.member("by", record.author)
            json.member("node", record.version.node.text)
            json.member("key", record.key)
            json.member("action", record.value == nil ? "deleted" : "changed")
            // An empty one was too long to be kept.
            if let value = record.value, let document = try? JSONDocument(value) {
                json.key("value")
                json.raw(document.root.span)
            }
            if !record.reason.isEmpty { json.member("reason", record.reason) }
            if let until = record.until {
                json.member("until", Timestamp(until).rfc3339.text)
            }
        }
    }
}

extension ChangeLog.Place {
    /// Opaque text with a keyed check, so that no other text is one.
    fileprivate func cursor(_ secret: HashSecret) -> String {
        let place = Array("\(version.time) \(version.node) \(key)".utf8)
        let check = String(secret.hash(place.span), radix: 16)
        return String(decoding: Hex.encode(Array("\(check) ".utf8 + place).span), as: UTF8.self)
    }

    fileprivate init?(cursor text: String, _ secret: HashSecret) {
        guard let bytes = Hex.decode(text.utf8.span) else { return nil }
        let parts = bytes.split(separator: UInt8(ascii: " "), maxSplits: 3, omittingEmptySubsequences: false)
        guard parts.count == 4, let time = UInt64(String(decoding: parts[1], as: UTF8.self)),
            let node = NodeID(String(decoding: parts[2], as: UTF8.self)),
            let key = String(validating: parts[3], as: UTF8.self)
        else { return nil }
        self.init(version: RegistryVersion(time: time, node: node), key: key)
        guard cursor(secret) == text else { return nil }
    }
}
