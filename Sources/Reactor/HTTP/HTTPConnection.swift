import DequeModule

/// HTTP/1.1 on one connection: decodes requests, hands them to the service, and keeps the answers in order.
///
/// A request that is answered at once goes straight from the read callback through the service to the output. One that
/// is answered later is queued in `pending`. Safe requests behind it are still handled, and their answers wait. A
/// request that is unsafe or has a body waits until all earlier ones are answered (RFC 9112 §9.3.2), so pipelining
/// never reorders effects.
final class HTTPConnection: ConnectionHandler {
    /// The progress of the current request.
    enum Phase {
        /// Waiting for the first byte of a request. The first request has a shorter timeout.
        case idle(since: MonotonicTime, isFirst: Bool)
        case head(since: MonotonicTime)
        case body(HTTPBodyReceiver)
        /// The head is complete, but the request must wait for earlier ones.
        case held(HTTPExchange)
        /// No more requests are read.
        case ended
    }

    let connection: TCPConnection
    let server: HTTPLoopServer
    var phase: Phase
    private var decoder: HTTPRequestDecoder
    /// Input that has not been decoded yet.
    private var input: [UInt8] = []
    /// Requests that were not answered at once, and those behind them, in order.
    private var pending = Deque<HTTPExchange>()
    /// Caches `!pending.isEmpty`, which every request checks although few are pending.
    private var hasPending = false
    /// The bytes of complete or partial answers that wait for earlier ones.
    private(set) var heldBytes = 0
    private var isDecoding = false
    /// Bytes of another request have arrived after the one being handled.
    private(set) var hasMoreInput = false
    /// An answer lasts until the client leaves, so reading continues only to detect the disconnect.
    private var awaitsEnd = false
    private let isCounted: Bool
    /// The service's state for this connection.
    var memory: AnyObject?

    /// `isCounted` says whether the connection counts against the connection limit.
    init(connection: TCPConnection, server: HTTPLoopServer, isCounted: Bool) {
        self.connection = connection
        self.server = server
        self.isCounted = isCounted
        decoder = HTTPRequestDecoder(limits: server.limits.gate, isSecure: connection.isSecure)
        phase = .idle(since: connection.loop.monotonicNow, isFirst: true)
    }
}

// MARK: - Input

extension HTTPConnection {
    func handleInput(_ bytes: Span<UInt8>) {
        if input.isEmpty {
            let consumed = decode(bytes)
            if consumed < bytes.count { bufferInput(bytes.extracting(consumed...)) }
        } else {
            bufferInput(bytes)
            decodeBufferedInput()
        }
    }

    private func bufferInput(_ bytes: Span<UInt8>) {
        if case .ended = phase { return }
        input.append(span: bytes)
    }

    private func decodeBufferedInput() {
        guard !isDecoding, !input.isEmpty else { return }
        var taken: [UInt8] = []
        swap(&taken, &input)
        let consumed = decode(taken.span)
        if case .ended = phase { return }
        if consumed < taken.count {
            taken.removeFirst(consumed)
            input = taken
        }
    }

    /// Decodes and handles the requests in `bytes`. Returns the number of bytes consumed.
    private func decode(_ bytes: Span<UInt8>) -> Int {
        isDecoding = true
        defer { isDecoding = false }
        var consumed = 0
        // A body that is entirely within `bytes` is passed on without a copy.
        var whole: Range<Int>?
        while mayDecode {
            let rest = bytes.extracting(consumed...)
            let receiver = receiver
            guard !rest.isEmpty || receiver != nil else { return consumed }
            // The decoder fills the exchange only once the head is complete, so an idle or slow connection holds none.
            let exchange = receiver?.exchange ?? server.takeExchange()
            do {
                let (event, count) = try decoder.next(rest, into: exchange.head)
                consumed += count
                hasMoreInput = consumed < bytes.count
                switch event {
                case .incomplete:
                    if receiver == nil { waitForHead(insteadOf: exchange) }
                    return consumed
                case .head: openExchange(exchange)
                case .body(let range):
                    if isWholeBody(range.count) {
                        whole = consumed - count + range.lowerBound..<consumed - count + range.upperBound
                    } else {
                        receiveBody(rest.extracting(range))
                    }
                case .end:
                    if let range = whole { handleWholeBody(bytes.extracting(range)) } else { endBody() }
                    whole = nil
                }
            } catch {
                if receiver == nil { server.recycle(exchange) }
                refuse(.fault(error))
                return bytes.count
            }
        }
        if case .ended = phase { return bytes.count }
        // Stopping and starting cost a system call each, and most clients send nothing until they have their answer.
        let unread = bytes.count - consumed
        if unread == 0, connection.mayTakeMore { return consumed }
        if !watchesClient || unread > Self.unreadMax { connection.stopReading() }
        return consumed
    }

    /// A pending request wants to know when its client leaves. Reading continues for that purpose, although no more
    /// requests are decoded yet.
    private var watchesClient: Bool { hasPending && pending.contains { $0.watchesClient } }

    /// The most bytes of later requests that are buffered while watching the client.
    private static let unreadMax = 64 << 10

    /// Starts watching for a disconnect on behalf of a pending request.
    func watchClient() { if !isDecoding, connection.isOpen { connection.startReading() } }

    /// Whether to decode the next event. Decoding pauses while a request blocks the pipeline, while the client is not
    /// reading, and once the connection has used its share of the turn.
    private var mayDecode: Bool {
        switch phase {
        case .held, .ended: return false
        case .body: return connection.mayTakeMore
        case .idle, .head:
            guard hasPending, connection.mayTakeMore else { return connection.mayTakeMore }
            guard pending.count < server.limits.pipelineMax, heldBytes <= TCPConnection.congestedMin else {
                return false
            }
            return pending.last.map { $0.head.method.isSafe } ?? true
        }
    }

    private var receiver: HTTPBodyReceiver? {
        if case .body(let receiver) = phase { receiver } else { nil }
    }

    private func waitForHead(insteadOf exchange: HTTPExchange) {
        server.recycle(exchange)
        if case .idle = phase { phase = .head(since: connection.loop.monotonicNow) }
    }

    func handleInputEnd() {
        // Over TLS, the input can end while requests are still buffered. Handle those first.
        let isHeldUp = !input.isEmpty && !mayDecode
        switch phase {
        case .idle where isHeldUp, .head where isHeldUp, .body where isHeldUp: break
        case .idle, .head, .body:
            // A partial request can no longer be completed.
            abandonBody()
            phase = .ended
            for exchange in pending { exchange.noteClientLeaving() }
            if !hasPending { connection.finish() }
        case .ended:
            for exchange in pending { exchange.noteClientLeaving() }
        case .held:
            break
        }
    }

    /// Resumes decoding after an answer, or after the client has read its output.
    private func resumeDecoding() {
        guard !isDecoding else { return }
        if case .held(let exchange) = phase, !hasPending {
            dispatchExchange(exchange)
        }
        decodeBufferedInput()
        if connection.isInputEnded {
            handleInputEnd()
        } else if mayDecode || awaitsEnd || (watchesClient && input.count <= Self.unreadMax) {
            connection.startReading()
        } else if connection.isOpen {
            // If the backlog is the cause, this records it, so that reading resumes once it drains.
            connection.stopReading()
        }
    }

    func handleWritable() { resumeDecoding() }
}

// MARK: - Requests

extension HTTPConnection {
    private func openExchange(_ exchange: HTTPExchange) {
        exchange.state = .open
        exchange.connection = self
        exchange.startedAt = connection.loop.arrivalNanoseconds
        let head = exchange.head
        exchange.id = connection.loop.makeRequestID(given: head[.xRequestID])
        if !hasPending || (exchange.head.method.isSafe && exchange.head.body == .none) {
            dispatchExchange(exchange)
        } else {
            phase = .held(exchange)
        }
    }

    private func dispatchExchange(_ exchange: HTTPExchange) {
        switch exchange.head.body {
        case .none:
            phase = .idle(since: connection.loop.monotonicNow, isFirst: false)
            handle(exchange, body: Span())
        case .length, .chunked:
            admitBody(of: exchange)
        }
    }

    /// Gives a complete request to the service.
    private func handle(_ exchange: HTTPExchange, body: Span<UInt8>) {
        exchange.closesConnection = !exchange.head.keepAlive
        exchange.expire(after: server.limits.requestTime)
        server.service.respond(to: exchange, body: body)
        if !exchange.isLent, exchange.state == .answered, !hasPending {
            retire(exchange)
        } else {
            keepExchange(exchange)
            // A stream may have dropped its client within this call.
            if connection.isClosing { abandonPending() }
        }
    }

    private func keepExchange(_ exchange: HTTPExchange) {
        exchange.isPending = true
        pending.append(exchange)
        hasPending = true
        countHeldBytes(exchange)
    }

    private func admitBody(of exchange: HTTPExchange) {
        phase = .idle(since: connection.loop.monotonicNow, isFirst: false)
        // An answer before the body is complete closes the connection, because the rest of the body is not skipped.
        exchange.closesConnection = true
        let plan = server.service.admit(exchange)
        guard exchange.state == .open else { return retire(exchange) }
        switch HTTPBodyReceiver.make(exchange, plan: plan, server: server, now: connection.loop.monotonicNow) {
        case .success(let receiver):
            phase = .body(receiver)
            if exchange.head.expectsContinue { connection.output.append("HTTP/1.1 100 Continue\r\n\r\n") }
        case .failure(let refusal):
            refuse(exchange, refusal)
        }
    }

    /// Copies the body of `exchange`, which is otherwise valid only until the service returns. If there is no memory
    /// for it, responds and returns false.
    func collect(_ body: Span<UInt8>, of exchange: HTTPExchange) -> Bool {
        guard let blob = Blob.reserving(capacity: body.count, from: server.budget) else {
            server.service.refuse(exchange, .overloaded)
            return false
        }
        blob.append(body)
        exchange.collectedBody = blob
        return true
    }

    private func receiveBody(_ bytes: Span<UInt8>) {
        guard case .body(let receiver) = phase else { preconditionFailure("body bytes outside a body") }
        if let refusal = receiver.receive(bytes) { refuse(receiver.exchange, refusal) }
    }

    private func isWholeBody(_ count: Int) -> Bool {
        guard case .body(let receiver) = phase else { return false }
        return receiver.isWhole(count)
    }

    private func handleWholeBody(_ body: Span<UInt8>) {
        guard case .body(let receiver) = phase else { preconditionFailure("the end of no body") }
        phase = .idle(since: connection.loop.monotonicNow, isFirst: false)
        handle(receiver.exchange, body: body)
    }

    private func endBody() {
        guard case .body(let receiver) = phase else { preconditionFailure("the end of no body") }
        phase = .idle(since: connection.loop.monotonicNow, isFirst: false)
        receiver.finish { exchange, body in handle(exchange, body: body) }
    }

    private func abandonBody() {
        guard case .body(let receiver) = phase else { return }
        receiver.exchange.abandon()
        server.recycle(receiver.exchange)
    }
}

// MARK: - Answers

extension HTTPConnection {
    /// The buffer for an answer: the connection's output if `exchange` is next in order, otherwise a separate one.
    func output(for exchange: HTTPExchange) -> OutputBuffer {
        guard hasPending, pending.first !== exchange else { return connection.output }
        let buffer = connection.loop.outputPool.acquireBuffer()
        exchange.detached = buffer
        return buffer
    }

    func didAnswer(_ exchange: HTTPExchange) {
        let now = EventLoop.nanoseconds
        server.service.recordAnswer(exchange, status: exchange.status, nanoseconds: now &- exchange.startedAt)
        let workTime = server.noteAnswer(at: now)
        guard exchange.isPending else { return connection.charge(nanoseconds: workTime) }
        // The wait for this answer was no idle time.
        if case .idle = phase { phase = .idle(since: connection.loop.monotonicNow, isFirst: false) }
        countHeldBytes(exchange)
        releaseAnswers()
        // Defer this, because the caller may be in the middle of work that the next request would disturb.
        connection.resumeAtEndOfTurn()
    }

    /// Counts the bytes that `exchange` has written but cannot send yet. Skipped while another loop is writing them.
    func countHeldBytes(_ exchange: HTTPExchange) {
        guard exchange.isPending, !exchange.isLent, let buffer = exchange.detached else { return }
        heldBytes += buffer.remaining - exchange.heldBytes
        exchange.heldBytes = buffer.remaining
    }

    /// Sends the complete answers at the front of the queue, and the part of the next one written so far.
    private func releaseAnswers() {
        while let first = pending.first, !first.isLent {
            if let buffer = first.detached {
                heldBytes -= first.heldBytes
                first.heldBytes = 0
                first.detached = nil
                connection.output.append(contentsOf: buffer)
                connection.loop.outputPool.recycle(buffer)
            }
            guard first.state == .answered else { return }
            pending.removeFirst()
            hasPending = !pending.isEmpty
            retire(first)
        }
        if !hasPending, case .ended = phase { connection.finish() }
    }

    /// Releases an exchange whose answer is in the output.
    private func retire(_ exchange: HTTPExchange) {
        if exchange.closesConnection { end() }
        server.recycle(exchange)
    }

    /// Discards all further input, and watches for its end.
    func readNoFurtherRequest() {
        phase = .ended
        input = []
        awaitsEnd = true
        connection.startReading()
    }

    func flushLater() { connection.flushAtEndOfTurn() }

    /// Stops reading requests, abandons the pending ones, and closes once the output is written.
    private func end() {
        phase = .ended
        input = []
        abandonPending()
        connection.finish()
    }

    private func abandonPending() {
        for exchange in pending { exchange.abandon() }
        pending.removeAll()
        hasPending = false
        heldBytes = 0
    }
}

// MARK: - Refusals and deadlines

extension HTTPConnection {
    /// Responds to input that could not be decoded. Earlier requests still get their answers.
    func refuse(_ refusal: HTTPRefusal) {
        if case .body(let receiver) = phase { return refuse(receiver.exchange, refusal) }
        let exchange = server.takeExchange()
        exchange.head.reset()
        exchange.state = .open
        exchange.connection = self
        exchange.startedAt = connection.loop.arrivalNanoseconds
        exchange.id = connection.loop.makeRequestID(given: nil)
        refuse(exchange, refusal)
    }

    private func refuse(_ exchange: HTTPExchange, _ refusal: HTTPRefusal) {
        phase = .ended
        input = []
        exchange.closesConnection = true
        guard !hasPending else {
            keepExchange(exchange)
            server.service.refuse(exchange, refusal)
            return
        }
        server.service.refuse(exchange, refusal)
        precondition(exchange.state == .answered, "a refusal is answered at once")
        retire(exchange)
    }

    func handlePlainText() {
        // A connection that was turned away already has its answer.
        if case .ended = phase { return }
        refuse(.plainText)
    }

    func checkDeadlines(now: MonotonicTime) {
        let limits = server.limits
        switch phase {
        case .idle(_, let isFirst) where !isClientsTurn || !input.isEmpty:
            phase = .idle(since: now, isFirst: isFirst)
            expirePending(now: now)
        case .head where !isClientsTurn:
            phase = .head(since: now)
            expirePending(now: now)
        case .body(let receiver) where !isClientsTurn:
            receiver.beginWindow(now: now)
        case .idle(let since, let isFirst):
            guard !hasPending else { return expirePending(now: now) }
            if now > since + HTTPFieldMemo.idleTime { decoder.forgetFields() }
            let time = server.isDraining ? limits.drainIdleTime : isFirst ? limits.headerTime : limits.idleTime
            if now > since + time { end() }
        case .head(let since):
            if now > since + limits.headerTime { refuse(.headerTooSlow) } else { expirePending(now: now) }
        case .body(let receiver):
            if receiver.isTooSlow(now: now, rateMin: limits.bodyRateMin) { refuse(.bodyTooSlow) }
        case .held, .ended:
            expirePending(now: now)
        }
    }

    /// Whether the server is waiting for the client to send. False while output is pending or reading is paused.
    private var isClientsTurn: Bool { connection.isAwaited }

    private func expirePending(now: MonotonicTime) {
        let expired = pending.filter { now > $0.deadline }
        for exchange in expired {
            // An earlier answer may have ended the connection and abandoned all waiting requests.
            guard let index = pending.firstIndex(where: { $0 === exchange }) else { continue }
            if exchange.isLent {
                server.service.expire(replaceLentExchange(at: index))
            } else if exchange.state == .open {
                server.service.expire(exchange)
            }
        }
    }

    /// Replaces an exchange that another loop still holds, so that its client gets an answer in time.
    private func replaceLentExchange(at index: Int) -> HTTPExchange {
        let lent = pending[index]
        let exchange = server.takeExchange()
        exchange.head.reset(keeping: lent.head.method)
        exchange.state = .open
        exchange.connection = self
        exchange.isPending = true
        exchange.startedAt = lent.startedAt
        exchange.id = lent.id
        exchange.match = lent.match
        exchange.caller = lent.caller
        exchange.closesConnection = true
        pending[index] = exchange
        lent.abandon()
        return exchange
    }

    /// Whether any pending request has a caller that matches `isMeant`.
    func hasRequest(of isMeant: (AnyObject) -> Bool) -> Bool {
        pending.contains { exchange in exchange.caller.map { isMeant($0) } ?? false }
    }

    func handleClosed() {
        abandonBody()
        if case .held(let exchange) = phase { exchange.abandon() }
        phase = .ended
        abandonPending()
        server.didClose(isCounted: isCounted)
    }
}
