import CacheEngine
import Cluster
import Host
import Reactor
import Replication
import Web

/// A request by HTTP about one key, of a client of this node.
///
/// What changes nothing is answered where it is done, into the client's connection; the outcome is then empty. The
/// answer of a change is captured: its outcome, which becomes the client's answer when it is safe.
struct ExchangeWork: CoordinatedWork {
    let exchange: HTTPExchange
    let action: KeyedAction

    var isChange: Bool { action.isChange }

    var byteCount: Int { exchange.footprint + (exchange.body?.count ?? 0) }

    func allKeys(satisfy isMet: (Span<UInt8>) -> Bool) -> Bool { exchange.hasKey(isMet) }

    func run(
        on shard: isolated CacheShard, _ node: NodeContext, completion: @escaping @Sendable ([UInt8]) -> Void
    ) {
        // Nobody has asked for the effect alone: who is gone may have asked another node by now.
        guard exchange.isAnswerable else { return completion([]) }
        if isChange { exchange.capture { completion(CapturedAnswerCodec.encode($0)) } }
        let body = exchange.body
        exchange.withKey { key in
            if let body {
                action.answer(exchange, key, body.span, on: shard, node)
            } else {
                action.answer(exchange, key, Span(), on: shard, node)
            }
        }
        if !isChange { completion([]) }
    }

    var forwarded: ForwardedWork {
        let head = ForwardedHead.bytes(of: exchange)
        let body = exchange.body
        var writer = WireWriter(capacity: head.count + (body?.count ?? 0) + 12)
        writer.append(LongPoll.left(of: exchange))
        writer.append(UInt32(head.count))
        writer.append(raw: head)
        writer.append(UInt32(body?.count ?? 0))
        if let body { writer.append(span: body.span) }
        return ForwardedWork(kind: .exchange, bytes: writer.bytes)
    }
}

/// The same, of a client of another node.
struct ForwardedExchange: CoordinatedWork {
    private let exchange: HTTPExchange
    private let action: KeyedAction
    private let head: [UInt8]
    private let body: [UInt8]

    init(_ reader: inout WireReader, on coordinator: Coordinator) throws(WireFault) {
        let waitLeft = try reader.number(UInt32.self)
        let head = try reader.raw(Int(try reader.number(UInt32.self)))
        let body = [UInt8](span: try reader.span(Int(try reader.number(UInt32.self))))
        guard let exchange = try? HTTPExchange.apart(on: coordinator.loop, head: head.span),
            let action = coordinator.node.api.keyedAction(of: exchange)
        else { throw .invalid }
        LongPoll.setLeft(waitLeft, of: exchange)
        self.exchange = exchange
        self.action = action
        self.head = head
        self.body = body
    }

    /// A request that this node makes by itself.
    init(_ head: [UInt8], on coordinator: Coordinator) throws(WireFault) {
        var writer = WireWriter(capacity: head.count + 12)
        writer.append(UInt32.max)
        writer.append(UInt32(head.count))
        writer.append(raw: head)
        writer.append(UInt32(0))
        var reader = WireReader(writer.bytes.span)
        try self.init(&reader, on: coordinator)
    }

    var isChange: Bool { action.isChange }

    var byteCount: Int { exchange.footprint + body.count }

    func allKeys(satisfy isMet: (Span<UInt8>) -> Bool) -> Bool { exchange.hasKey(isMet) }

    func run(
        on shard: isolated CacheShard, _ node: NodeContext, completion: @escaping @Sendable ([UInt8]) -> Void
    ) {
        exchange.capture { completion(CapturedAnswerCodec.encode($0)) }
        exchange.withKey { key in action.answer(exchange, key, body.span, on: shard, node) }
    }

    func withdraw() { exchange.withdraw() }

    var forwarded: ForwardedWork {
        var writer = WireWriter(capacity: head.count + body.count + 12)
        writer.append(LongPoll.left(of: exchange))
        writer.append(UInt32(head.count))
        writer.append(raw: head)
        writer.append(UInt32(body.count))
        writer.append(raw: body)
        return ForwardedWork(kind: .exchange, bytes: writer.bytes)
    }
}

/// How much longer a request waits that goes from node to node: its clocks differ, so the time travels that is left.
enum LongPoll {
    private static let unsaid = UInt32.max

    static func left(of exchange: HTTPExchange) -> UInt32 {
        let now = EventLoop.nanoseconds / 1_000_000
        return exchange.waitsUntil == 0
            ? unsaid : UInt32(clamping: exchange.waitsUntil - min(exchange.waitsUntil, now))
    }

    static func setLeft(_ left: UInt32, of exchange: HTTPExchange) {
        guard left != unsaid else { return }
        exchange.waitsUntil = EventLoop.nanoseconds / 1_000_000 + UInt64(min(left, UInt32(CacheQuery.waitMax)))
    }
}

/// The head of a request as it goes to another node: of its fields those that the handlers of keys read. Who asks was
/// looked at already, and no credentials leave the node.
enum ForwardedHead {
    private static let fields: [HTTPFieldName] = [
        .contentType, .contentEncoding, .ifMatch, .ifNoneMatch, .xTribeRefresh,
    ]

    /// HEAD is asked as GET: whoever has the client leaves out the body.
    static func bytes(of exchange: HTTPExchange) -> [UInt8] {
        let head = exchange.head
        var bytes: [UInt8] = []
        bytes.reserveCapacity(256 + head.target.count)
        bytes += method(head.method).utf8
        // Never an absolute target: it names the host that the client has asked.
        bytes.append(span: head.path)
        if !head.query.isEmpty {
            bytes.append(UInt8(ascii: "?"))
            bytes.append(span: head.query)
        }
        bytes += " HTTP/1.1\r\nHost: localhost\r\nX-Request-Id: \(exchange.requestID.text)\r\n".utf8
        for name in fields {
            var position = head.position(of: name)
            while let found = position {
                bytes += "\(name.spelling): ".utf8
                bytes.append(span: head.value(at: found))
                bytes += "\r\n".utf8
                position = head.position(of: name, from: found + 1)
            }
        }
        bytes += "\r\n".utf8
        return bytes
    }

    private static func method(_ method: HTTPMethod) -> String {
        switch method {
        case .get, .head, .options: "GET "
        case .post: "POST "
        case .put: "PUT "
        case .delete: "DELETE "
        case .patch: "PATCH "
        }
    }
}

enum CapturedAnswerCodec {
    static func encode(_ answer: CapturedAnswer) -> [UInt8] {
        var writer = WireWriter(capacity: answer.fields.count + answer.body.count + 10)
        writer.append(answer.status.code)
        writer.append(UInt32(answer.fields.count))
        writer.append(raw: answer.fields)
        writer.append(UInt32(answer.body.count))
        writer.append(raw: answer.body)
        return writer.bytes
    }

    static func decode(_ bytes: [UInt8]) throws(WireFault) -> CapturedAnswer {
        var reader = WireReader(bytes.span)
        guard let status = HTTPStatus(known: try reader.number()) else { throw .invalid }
        let fields = try reader.raw(Int(try reader.number(UInt32.self)))
        let body = [UInt8](span: try reader.span(Int(try reader.number(UInt32.self))))
        try reader.finish()
        guard fields.isEmpty || fields.suffix(2) == [0x0D, 0x0A] else { throw .invalid }
        return CapturedAnswer(status: status, fields: fields, body: body)
    }
}
