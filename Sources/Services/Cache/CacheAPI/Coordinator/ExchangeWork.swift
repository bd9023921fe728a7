import CacheEngine
import Cluster
import Host
import Reactor
import Replication
import Web

/// A single-key HTTP request from a client of this node, as work for the forwarder. Used on the loop of the key's
/// partition, which holds the exchange meanwhile.
///
/// A read that runs on this node responds straight to the client, and reports an empty outcome to the forwarder. The
/// response to a change is captured instead, and reaches the client once the change has been replicated.
final class ExchangeWork: Work, AnswerReceiver {
    private let request: PrimaryRequest
    private let exchange: HTTPExchange
    private let coordinator: Coordinator
    private var number = ForwardNumber(rawValue: 0)
    private var wasSent = false

    init(_ request: PrimaryRequest, _ exchange: HTTPExchange, on coordinator: Coordinator) {
        self.request = request
        self.exchange = exchange
        self.coordinator = coordinator
    }

    var traits: WorkTraits {
        WorkTraits(isChange: request.action.isChange, byteCount: exchange.footprint + (exchange.body?.count ?? 0))
    }

    var needsContents: Bool { request.action.needsContents(exchange) }

    func run(as number: ForwardNumber) {
        // Skip the request if its client has left, because the client may have retried it at another node.
        guard exchange.isAnswerable else { return coordinator.forwarder.handleOutcome(number, []) }
        self.number = number
        if request.action.isChange { exchange.capture(for: self) }
        let isAnswered = request.answer(exchange, by: coordinator)
        if !request.action.isChange {
            coordinator.forwarder.handleOutcome(number, isAnswered ? [] : ServedEntry.notFound)
        }
    }

    func captured(_ answer: [UInt8]) { coordinator.forwarder.handleOutcome(number, answer) }

    func prepareToSend() -> ForwardedWork.Kind? {
        guard let count = exchange.body?.count, count > ForwardCodec.bodyMax / 2 else { return .exchange }
        var head = WireWriter()
        ForwardedHead.write(of: exchange, on: coordinator.loop, to: &head)
        return 12 + head.bytes.count + count <= ForwardCodec.bodyMax ? .exchange : nil
    }

    func write(to writer: inout WireWriter) {
        wasSent = true
        guard !request.isPlainGet else {
            exchange.withKey { ForwardedExchange.write(key: $0, isProbe: request.isProbe, to: &writer) }
            return
        }
        if request.action == .put, PlainPut.write(exchange, to: &writer) { return }
        writer.append(LongPoll.left(of: exchange))
        writer.append(sized: { ForwardedHead.write(of: exchange, on: coordinator.loop, to: &$0) })
        writer.append(UInt32(exchange.body?.count ?? 0))
        if let body = exchange.body { writer.append(span: body.span) }
    }

    func finish(_ ending: Forwarder.Ending) {
        guard case .answered(.done(let outcome)) = ending else {
            if case .unanswered = ending, wasSent { returnLateLease() }
            if exchange.isAnswerable { exchange.respond(Problem(ending)) }
            return
        }
        // An empty outcome means that the handler responds to the client itself. The exchange may already have left
        // this loop, so don't touch it.
        guard !outcome.bytes.isEmpty else { return }
        guard !request.isPlainGet else { return respond(entry: outcome.bytes) }
        let answer = CapturedAnswer(outcome.bytes)
        // The request's own timeout can end before the forwarder's.
        if exchange.isClientLeaving || !exchange.isAnswerable, let token = answer?.value(of: "X-Tribe-Refresh") {
            leaseReturn.giveUp(token)
        }
        guard exchange.isAnswerable else { return }
        guard let answer else { return respond(plainPut: outcome) }
        // The key's primary changed while the request waited at the old primary, so route the request again.
        guard answer.status != .misdirected else { return request.runOrForward(exchange, by: coordinator) }
        exchange.respond(answer) { response in
            if request.action.isChange, !answer.status.isError { outcome.writeFields(to: response) }
        }
    }

    private func respond(plainPut outcome: WorkOutcome) {
        let bytes = outcome.bytes
        do throws(WireError) {
            try PlainPut.answer(exchange, bytes.span) { outcome.writeFields(to: $0) }
        } catch {
            exchange.respond(Problem(.answered(.refused(.unreadable))))
        }
    }

    private func respond(entry bytes: [UInt8]) {
        guard exchange.isAnswerable else { return }
        do throws(WireError) {
            var reader = WireReader(bytes.span)
            if try reader.flag() {
                CacheHandlers.answer(exchange, try ServedEntry(&reader), isShared: !request.isProbe, token: nil)
            } else if request.isProbe {
                request.whole.runOrForward(exchange, by: coordinator)
            } else {
                CacheHandlers.answerMiss(exchange, token: nil)
            }
        } catch {
            exchange.respond(Problem(.answered(.refused(.unreadable))))
        }
    }

    private var leaseReturn: LeaseReturn {
        let head = exchange.head
        return LeaseReturn(path: Array(span: head.path), partition: request.partition, coordinator: coordinator)
    }

    /// A primary that has stalled may still grant the lease for which the client now gets an error.
    private func returnLateLease() {
        guard request.action == .get, !request.isPlainGet else { return }
        let head = exchange.head
        guard let name = head[.xTribeRefresh] else { return }
        leaseReturn.giveUp(named: Array(span: name))
    }
}

/// A single-key HTTP request that another node has forwarded. Its wire format, with sizes in bytes, is
///
///     milliseconds left to wait 4 | length 4, head | length 4, body
///
/// A GET without a query has an empty head, and its key as the body. Its outcome is a hit flag and a `ServedEntry`,
/// from which the client's node builds the response. If the time left to wait is zero, the GET is the first try of a
/// `?refresh=` request: it only checks for a fresh value, and a miss is not counted. A `PlainPut` also starts with an
/// empty head and its key. The outcome of any other request is a `CapturedAnswer`.
final class ForwardedExchange: Work, AnswerReceiver {
    private let coordinator: Coordinator
    private let bytes: [UInt8]
    private let body: Range<Int>
    private let put: PlainPut?
    private let waitLeft: UInt32
    /// The parsed HTTP request. Nil for a plain GET or PUT, which is forwarded without a head.
    private let request: (exchange: HTTPExchange, action: KeyedAction)?
    private var number = ForwardNumber(rawValue: 0)
    /// For a request that comes from this node.
    var onAnswer: ((CapturedAnswer) -> Void)?

    init(_ bytes: Span<UInt8>, of partition: PartitionID, on coordinator: Coordinator) throws(WireError) {
        var reader = WireReader(bytes)
        let (waitLeft, headPlace, body) = try Self.parts(&reader)
        let head = bytes.extracting(headPlace)
        self.waitLeft = waitLeft
        put = head.isEmpty && reader.remaining > 0 ? try PlainPut(&reader) : nil
        try reader.finish()
        if head.isEmpty {
            let key = bytes.extracting(body)
            guard !key.isEmpty, CacheKey.fits(key), coordinator.shard.partition(of: key) == partition else {
                throw .invalid
            }
            request = nil
        } else {
            guard let exchange = try? HTTPExchange.standalone(on: coordinator.loop, head: head),
                let action = coordinator.node.api.keyedAction(of: exchange),
                exchange.hasKey({ coordinator.shard.partition(of: $0) == partition })
            else { throw .invalid }
            LongPoll.setLeft(waitLeft, of: exchange)
            request = (exchange, action)
        }
        self.coordinator = coordinator
        self.bytes = Array(span: bytes)
        self.body = body
    }

    private static func parts(
        _ reader: inout WireReader
    ) throws(WireError) -> (waitLeft: UInt32, head: Range<Int>, body: Range<Int>) {
        (try reader.number(), try reader.rangeOfData(), try reader.rangeOfData())
    }

    /// Returns the fast path for a forwarded GET without a query, or nil if the bytes are any other request.
    static func plainRead(_ bytes: Span<UInt8>) -> PlainRead? {
        var reader = WireReader(bytes)
        guard let (waitLeft, head, key) = try? parts(&reader), head.isEmpty, reader.remaining == 0
        else { return nil }
        return PlainRead(.exchange, keyStart: key.lowerBound, countsMiss: waitLeft != 0)
    }

    /// Creates a request that comes from this node rather than from a client, such as giving back an unused lease.
    convenience init(head: [UInt8], of partition: PartitionID, on coordinator: Coordinator) throws(WireError) {
        var writer = WireWriter()
        writer.append(LongPoll.unsaid)
        writer.append(data: head)
        writer.append(data: [])
        let bytes = writer.bytes
        try self.init(bytes.span, of: partition, on: coordinator)
    }

    static func write(key: Span<UInt8>, isProbe: Bool = false, to writer: inout WireWriter) {
        let count = UInt32(key.count)
        writer.appendNumbers {
            $0.append(isProbe ? 0 : LongPoll.unsaid)
            $0.append(UInt32(0))
            $0.append(count)
        }
        writer.append(span: key)
    }

    var traits: WorkTraits {
        WorkTraits(
            isChange: request?.action.isChange ?? (put != nil),
            byteCount: bytes.count + (request?.exchange.footprint ?? 0))
    }

    func run(as number: ForwardNumber) {
        let shard = coordinator.shard
        let node = coordinator.node
        let bytes = bytes
        let body = body
        if let put {
            let outcome = shard.assumeIsolated { put.run(bytes.span.extracting(body), in: bytes.span, on: $0) }
            return coordinator.forwarder.handleOutcome(number, outcome)
        }
        guard let (exchange, action) = request else {
            var outcome = WireWriter()
            ServedEntry.write(
                bytes.span.extracting(body), of: coordinator.keyspace, countsMiss: waitLeft != 0, to: &outcome)
            return coordinator.forwarder.handleOutcome(number, outcome.bytes)
        }
        self.number = number
        exchange.capture(for: self)
        shard.assumeIsolated { shard in
            exchange.withKey { action.answer(exchange, $0, bytes.span.extracting(body), on: shard, node) }
            return
        }
    }

    func captured(_ answer: [UInt8]) { coordinator.forwarder.handleOutcome(number, answer) }

    var needsContents: Bool { request.map { $0.action.needsContents($0.exchange) } ?? false }

    func withdraw() { request?.exchange.withdraw() }

    func prepareToSend() -> ForwardedWork.Kind? { .exchange }

    func write(to writer: inout WireWriter) {
        writer.append(request.map { LongPoll.left(of: $0.exchange) } ?? waitLeft)
        let bytes = bytes
        writer.append(span: bytes.span.extracting(4...))
    }

    func finish(_ ending: Forwarder.Ending) {
        guard let onAnswer, case .answered(.done(let outcome)) = ending else { return }
        if let answer = CapturedAnswer(outcome.bytes) { onAnswer(answer) }
    }
}

/// Carries a long poll's timeout between nodes. The nodes' clocks differ, so the time left is sent, not a deadline.
enum LongPoll {
    static let unsaid = UInt32.max

    static func left(of exchange: HTTPExchange) -> UInt32 {
        let now = MonotonicClock.now
        return exchange.waitsUntil == .zero
            ? unsaid : UInt32(clamping: exchange.waitsUntil.since(now).milliseconds)
    }

    static func setLeft(_ left: UInt32, of exchange: HTTPExchange) {
        guard left != unsaid else { return }
        exchange.waitsUntil = MonotonicClock.now + min(.milliseconds(UInt64(left)), CacheQuery.waitMax)
    }
}

/// The head of a forwarded request, with only the headers that the key handlers read. Access is already checked, so no
/// credentials leave the node.
enum ForwardedHead {
    private static let fields: [(name: HTTPFieldName, start: String)] = [
        HTTPFieldName.contentType, .contentEncoding, .ifMatch, .ifNoneMatch, .xTribeRefresh,
    ].map { ($0, "\r\n\($0.spelling): ") }

    /// HEAD is forwarded as GET. The client's node leaves out the body.
    static func write(of exchange: HTTPExchange, on loop: EventLoop, to writer: inout WireWriter) {
        let head = exchange.head
        let output = loop.takeOutput()
        defer { loop.recycle(output) }
        output.append(method(head.method))
        // Send only the path, because an absolute target would name the host that the client called.
        output.append(head.path)
        if !head.query.isEmpty {
            output.append("?")
            output.append(head.query)
        }
        output.append(" HTTP/1.1\r\nHost: localhost\r\nX-Request-Id: ")
        exchange.requestID.append(to: output)
        for (name, start) in fields {
            var position = head.position(of: name)
            while let found = position {
                output.append(start)
                output.append(head.value(at: found))
                position = head.position(of: name, from: found + 1)
            }
        }
        output.append("\r\n\r\n")
        writer.append(contentsOf: output)
    }

    private static func method(_ method: HTTPMethod) -> StaticString {
        switch method {
        case .get, .head, .options: "GET "
        case .post: "POST "
        case .put: "PUT "
        case .delete: "DELETE "
        case .patch: "PATCH "
        }
    }
}
