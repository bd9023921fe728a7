/// The body of one request while it arrives.
final class HTTPBodyReceiver {
    private enum Target {
        /// The body is to be collected but has no block, because nothing has arrived or it arrives in one piece.
        case unused(max: Int)
        case blob(Blob, max: Int)
    }

    let exchange: HTTPExchange
    /// The length announced in the head. Nil for a chunked body.
    let length: Int?
    private var target: Target
    private let budget: any MemoryBudget
    private var window: ArrivalWindow

    private init(_ exchange: HTTPExchange, length: Int?, target: Target, budget: any MemoryBudget, now: MonotonicTime) {
        self.exchange = exchange
        self.length = length
        self.target = target
        self.budget = budget
        window = ArrivalWindow(now: now)
    }

    /// Rejects a body up front if the head shows that it can never fit. Nothing is charged for the announced length,
    /// which is only a claim.
    static func make(
        _ exchange: HTTPExchange, plan: HTTPBodyPlan, server: HTTPLoopServer, now: MonotonicTime
    ) -> Result<HTTPBodyReceiver, HTTPRefusal> {
        let length: Int?
        switch exchange.head.body {
        case .none: length = 0
        case .length(let count): length = Int(clamping: count)
        case .chunked: length = nil
        }
        switch plan {
        case .refused:
            preconditionFailure("a refused exchange receives no body")
        case .collect(let max):
            guard (length ?? 0) <= max else { return .failure(.bodyTooLarge(max: max)) }
            guard (length ?? 0) <= server.budget.bytesMax else { return .failure(.beyondMemory) }
            return .success(
                Self(exchange, length: length, target: .unused(max: max), budget: server.budget, now: now))
        }
    }

    /// Whether a first piece of `count` bytes is the whole body, which then needs no buffer.
    func isWhole(_ count: Int) -> Bool {
        if case .unused = target { count == length } else { false }
    }

    /// Accepts the next bytes, or returns the reason for refusing the request.
    func receive(_ bytes: Span<UInt8>) -> HTTPRefusal? {
        window.bytes += bytes.count
        switch target {
        case .unused(let max):
            guard bytes.count <= max else { return .bodyTooLarge(max: max) }
            guard let blob = Blob.arriving(bytes, expected: length ?? max, from: budget) else { return .overloaded }
            target = .blob(blob, max: max)
            return nil
        case .blob(let blob, let max):
            guard bytes.count <= max - blob.count else { return .bodyTooLarge(max: max) }
            return blob.appendArriving(bytes, expected: length ?? max) ? nil : .overloaded
        }
    }

    /// Passes the complete request to `handle`. A collected body is in `exchange.body`.
    func finish(handle: (HTTPExchange, Span<UInt8>) -> Void) {
        switch target {
        case .unused:
            handle(exchange, Span())
        case .blob(let blob, _):
            blob.noteArrived()
            exchange.collectedBody = blob
            handle(exchange, blob.span)
        }
    }

    /// Restarts the rate measurement, because the delay so far was not the client's fault.
    func beginWindow(now: MonotonicTime) { window.begin(now: now) }

    /// Whether fewer than `rateMin` bytes per second arrived in the last window.
    func isTooSlow(now: MonotonicTime, rateMin: Int) -> Bool { window.isTooSlow(now: now, rateMin: rateMin) }
}
