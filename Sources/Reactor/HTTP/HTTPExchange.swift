import Synchronization

/// One request and its answer.
///
/// The loop reuses exchanges, so a request that is answered at once allocates nothing. A handler that answers later
/// keeps the exchange as its token. If the data lives on another loop, the exchange is lent to that loop, which writes
/// the answer into a buffer of its own and returns both in a message. Answers are always sent in request order.
package final class HTTPExchange: @unchecked Sendable {
    // Each stored property belongs to the connection's loop, or to the loop that holds the exchange; lending and giving
    // back pass through the loops' inboxes, whose mutex orders the accesses.

    enum State {
        case free
        /// The request is arriving or being handled, and the answer has not begun.
        case open
        /// The answer's head is written, but its body is not complete.
        case answering
        case answered
    }

    /// The loop of the connection.
    package let loop: EventLoop
    private let drainFlag: DrainFlag

    // MARK: State owned by the holder

    /// The loop that may use the exchange now: `loop`, or the one it was lent to.
    private(set) var holder: EventLoop
    package let head: HTTPRequestHead
    var collectedBody: Blob?
    private var foundMatch: RouteMatch?
    private var knownCaller: (any AnyObject & Sendable)?
    var id = RequestID()
    var state = State.free
    /// The answer waits here while earlier requests of the connection have none, or while the exchange is lent.
    var detached: OutputBuffer?
    var status = HTTPStatus.ok
    /// No further request had begun to arrive at the last check. During a drain, that makes this request the last.
    private var isLastKnown = false
    /// The answer is the last of its connection.
    var closesConnection = false
    /// The end of a long poll, or `.zero` if not set.
    package var waitsUntil = MonotonicTime.zero
    /// Receives the next answer instead of the client (see `capture`).
    var answerReceiver: (any AnswerReceiver)?
    var capturedFieldsEnd = 0

    // MARK: State owned by the connection's loop

    /// Set to nil when the exchange is finished, which breaks the reference cycle.
    var connection: HTTPConnection?
    /// Another loop holds the exchange.
    private(set) var isLent = false
    /// The handler returned without sending an answer, so the exchange is in the connection's queue.
    var isPending = false
    /// The client is gone, or was told that the deadline has passed. The answer is discarded.
    package var isAbandoned: Bool { abandoned.load(ordering: .relaxed) }
    /// Whether the client has half-closed or disconnected. It sends no more requests, but may still read.
    package var isClientLeaving: Bool { leaving.load(ordering: .relaxed) || isAbandoned }
    // Set on the connection's loop, read by the holder too.
    private let abandoned = Atomic<Bool>(false)
    private let leaving = Atomic<Bool>(false)
    /// When the request's head arrived, on the clock of `EventLoop.nanoseconds`.
    package internal(set) var startedAt: UInt64 = 0
    /// The written bytes that wait for earlier answers, as counted by the connection.
    var heldBytes = 0
    /// Called once when the client half-closes or disconnects.
    private var onClientLeaving: (() -> Void)?
    /// After this time, a pending request is answered with `deadline`.
    package internal(set) var deadline = MonotonicTime.never

    init(loop: EventLoop, head: HTTPRequestHead, drainFlag: DrainFlag) {
        self.drainFlag = drainFlag
        self.loop = loop
        self.head = head
        holder = loop
    }

    /// Prepares the exchange for reuse.
    func reset() {
        state = .free
        connection = nil
        collectedBody = nil
        detached = nil
        heldBytes = 0
        isPending = false
        abandoned.store(false, ordering: .relaxed)
        leaving.store(false, ordering: .relaxed)
        deadline = .never
        closesConnection = false
        onClientLeaving = nil
        foundMatch = nil
        knownCaller = nil
        answerReceiver = nil
        waitsUntil = .zero
    }
}

// MARK: - Accessors

extension HTTPExchange {
    /// The body, if it was collected into a block of its own instead of being handed over as a span.
    package var body: Blob? { collectedBody }

    /// The route that the service's router matched.
    package var match: RouteMatch? {
        get { foundMatch }
        set { foundMatch = newValue }
    }

    /// The caller, as authenticated by the service.
    package var caller: (any AnyObject & Sendable)? {
        get { knownCaller }
        set { knownCaller = newValue }
    }

    /// State that the service keeps between the requests of a connection. Use it on the connection's loop.
    package var memory: AnyObject? {
        get { connection?.memory }
        set { connection?.memory = newValue }
    }

    /// The service that got the request. Nil while the exchange is lent, and once it is finished or abandoned.
    package var service: (any HTTPService)? { holder === loop ? connection?.server.service : nil }

    /// The client's address. Nil once the exchange is finished or abandoned. Use it on the connection's loop.
    package var peerAddress: SocketAddress? { connection?.connection.peerAddress }

    /// The bytes that an unanswered exchange holds, except for the body, which is charged separately.
    package var footprint: Int { Self.objectBytes + head.footprint }
    /// The size of the exchange and head objects, without the head's buffers.
    private static let objectBytes = 640

    /// Identifies the request in answers and logs. Taken from the client's `X-Request-Id`, or generated.
    package var requestID: RequestID { id }
}

// MARK: - Answering

extension HTTPExchange {
    /// False once the answer has begun or the client has gone. Use it on the holder.
    package var isAnswerable: Bool {
        holder.assertInLoop()
        switch state {
        case .open: return !isAbandoned
        case .free, .answering, .answered: return false
        }
    }

    /// Begins the answer. End it with one of the result's `finish` methods. Call it on the holder. If the exchange has
    /// been abandoned, the answer is discarded.
    package func respond(_ status: HTTPStatus) -> HTTPResponse {
        holder.assertInLoop()
        precondition(state == .open, "a request is answered once")
        if holder === loop { isLastKnown = connection?.hasMoreInput == false }
        if isLastKnown, drainFlag.isSet { closesConnection = true }
        return HTTPResponse(exchange: self, status: status)
    }

    /// Moves the deadline of a pending request to `interval` from now. On the connection's loop.
    package func expire(after interval: Interval) {
        deadline = loop.monotonicNow + interval
    }

    /// Puts the deadline off, for a handler that has a deadline and a better answer of its own. On the connection's
    /// loop.
    package func expireLater(by interval: Interval) {
        deadline += interval
    }

    var output: OutputBuffer {
        if let detached { return detached }
        if holder === loop, let connection { return connection.output(for: self) }
        let buffer = holder.outputPool.acquireBuffer()
        detached = buffer
        return buffer
    }

    /// Prepares an answer that lasts until the client leaves, and calls `run` once when the client half-closes or
    /// disconnects. Later requests on the connection are ignored. Call it before `respond`, on the connection's loop.
    package func endWithClient(_ run: @escaping () -> Void) {
        loop.assertInLoop()
        precondition(state == .open && !isLent, "only an open exchange can be made to last")
        onClientLeaving = run
        closesConnection = true
        connection?.readNoFurtherRequest()
    }

    /// Calls `run` once, on the connection's loop, if the client half-closes or disconnects before the answer. Call it
    /// on the holder.
    package func whenClientLeaves(_ run: @escaping @Sendable () -> Void) {
        holder.assertInLoop()
        guard holder !== loop else { return watchLeaving(run) }
        // This reaches the connection's loop before the answer does, so the exchange cannot have been reused.
        loop.execute { self.watchLeaving(run) }
    }

    private func watchLeaving(_ run: @escaping @Sendable () -> Void) {
        guard !isClientLeaving else { return run() }
        onClientLeaving = run
        connection?.watchClient()
    }

    var watchesClient: Bool { onClientLeaving != nil }

    /// Marks the answer as complete. It is sent after all earlier ones.
    func complete() {
        if let answerReceiver { return handOver(to: answerReceiver) }
        state = .answered
        if holder === loop {
            onClientLeaving = nil
            connection?.didAnswer(self)
        } else {
            loop.execute { self.returnToConnectionLoop() }
        }
    }

    func noteClientLeaving() {
        leaving.store(true, ordering: .relaxed)
        runLeavingHandler()
    }

    private func runLeavingHandler() {
        guard let run = onClientLeaving else { return }
        onClientLeaving = nil
        run()
    }

    func abandon() {
        guard !isAbandoned, isLent || state != .answered else { return }
        abandoned.store(true, ordering: .relaxed)
        connection = nil
        runLeavingHandler()
    }
}

// MARK: - Lending

extension HTTPExchange {
    /// Lends the exchange to `other`. `run` is called there, with the body in `self.body`, and must answer on that
    /// loop, at once or later. Answering returns the exchange. If there is no memory for the body, the request is
    /// refused instead. Call it on the connection's loop, which must not touch the holder's state until the exchange is
    /// back.
    package func lendToLoop(
        to other: EventLoop, body span: Span<UInt8>, run: @escaping @Sendable (HTTPExchange) -> Void
    ) {
        loop.assertInLoop()
        precondition(!isLent && state == .open && other !== loop, "only an open exchange can be lent, and once")
        guard keepBody(span) else { return }
        isLent = true
        isLastKnown = connection?.hasMoreInput == false
        holder = other
        other.execute { run(self) }
    }

    /// Saves the body in `body` for a handler that answers later. If there is no memory for it, responds and returns
    /// false. Call it on the connection's loop.
    package func keepBody(_ span: Span<UInt8>) -> Bool {
        loop.assertInLoop()
        guard collectedBody == nil, !span.isEmpty else { return true }
        return connection?.collect(span, of: self) ?? false
    }

    private func returnToConnectionLoop() {
        loop.assertInLoop()
        isLent = false
        holder = loop
        onClientLeaving = nil
        if isAbandoned {
            detached = nil
        } else {
            connection?.didAnswer(self)
        }
    }
}

/// A request id: 128 random bits formatted as a UUID (RFC 9562, version 4), or the id that the client sent.
package struct RequestID: Sendable {
    private var high: UInt64 = 0
    private var low: UInt64 = 0
    /// The client's own `X-Request-Id`, echoed instead.
    private var given: [UInt8]?

    package init() {}

    package static let givenMax = 128

    /// Uses the client's id if it is printable and not too long, and the random bits otherwise.
    init(given: Span<UInt8>?, high: UInt64, low: UInt64) {
        self.high = high
        self.low = low
        guard let given, !given.isEmpty, given.count <= Self.givenMax else { return }
        for index in given.indices where given[index] < 0x21 || given[index] > 0x7E { return }
        self.given = Array(span: given)
    }

    package var text: String {
        given.map { String(decoding: $0, as: UTF8.self) } ?? UUIDText.v4(high, low).text
    }

    package func append(to output: OutputBuffer) {
        if let given { output.append(given) } else { output.append(uuidV4: high, low) }
    }
}
