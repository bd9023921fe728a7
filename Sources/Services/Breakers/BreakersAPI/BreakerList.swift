import BreakerEngine
import Host
import Reactor
import Web

/// `GET /v1/breakers`: all breakers by name, in pages. A cursor names the last breaker of its page.
enum BreakerList {
    static let limit = QueryParameter("limit", .integer(in: 1...1_000), "Page size; \(limitDefault) by default.")
    static let cursor = QueryParameter("cursor", .text(max: 1_024), "The value of next from the previous page.")
    private static let limitDefault = 100

    static let handle: APIRoute.Handler = { service, exchange, _ in
        let limit = exchange[limit] ?? limitDefault
        let secret = service.node.sharedCursorSecret
        var last = ""
        if let cursor = exchange[cursor] {
            guard let name = name(ofCursor: cursor, secret) else {
                return exchange.respond(.badCursor, "The cursor does not come from this list.")
            }
            last = name
        }
        let rest = LoopBreakers.of(service.loop).all.drop { $0.status.name <= last }
        var json = JSONWriter(capacity: 1_024)
        json.object { json in
            json.array("items") { json in
                for breaker in rest.prefix(limit) { BreakerDocument(breaker, service.loop).write(to: &json) }
            }
            json.key("next")
            if rest.count > limit, let last = rest.prefix(limit).last {
                json.string(BreakerList.cursor(after: last.status.name, secret))
            } else {
                json.null()
            }
        }
        exchange.answer(json: json.span)
    }

    /// The name and a keyed check of it, in hexadecimal digits.
    static func cursor(after name: String, _ secret: HashSecret) -> String {
        let check = secret.hash(name.utf8.span)
        let bytes = Array(name.utf8) + (0..<8).map { UInt8(truncatingIfNeeded: check >> (8 * $0)) }
        return String(decoding: Hex.encode(bytes.span), as: UTF8.self)
    }

    static func name(ofCursor text: String, _ secret: HashSecret) -> String? {
        guard let bytes = Hex.decode(text.utf8.span)?.dropLast(8), !bytes.isEmpty else { return nil }
        guard let name = String(validating: bytes, as: UTF8.self), cursor(after: name, secret) == text else {
            return nil
        }
        return name
    }
}
