import DequeModule

/// One loop's part of an HTTP server: its listener, its service, and how many connections it has. Used on its loop.
final class HTTPLoopServer: @unchecked Sendable {
    // Used on its loop only; other threads at most carry the reference back to it.

    let loop: EventLoop
    private(set) var limits: HTTPServerLimits
    let budget: any MemoryBudget
    let service: any HTTPService
    /// The TLS context for new connections. Nil for plaintext.
    var tls: TLSContext?
    private let connections: SharedCount
    private var listener: TCPListener?

    private let drainFlag: DrainFlag
    private(set) var isDraining = false
    private var onDrained: ((_ cut: Int) -> Void)?
    private var drainTimer: LoopTimer?
    /// The number of connections closed because the drain timed out.
    private var cutCount = 0
    /// How long a drain keeps accepting: a few turns of the loop.
    private static let acceptTime = Interval.milliseconds(50)

    /// Connections that count against the limit, and those that were only told that there are too many.
    private var servedCount = 0
    private var turnedAwayCount = 0

    /// The pool of free exchanges. `spareExchange` is the fast path.
    private var spareExchange: HTTPExchange?
    private var freeExchanges: [HTTPExchange] = []
    /// Exchanges that were answered later, oldest first. Their handlers may still hold them.
    private var keptExchanges: Deque<HTTPExchange> = []
    private static let keptFootprintMax = 4 << 10
    private static let freeExchangesMax = 64
    /// When the latest answer was complete, on the clock of `EventLoop.nanoseconds`.
    private var answeredAt: UInt64 = 0

    init(
        loop: EventLoop, claim: PortClaim, limits: HTTPServerLimits, tls: TLSContext?, budget: any MemoryBudget,
        connections: SharedCount, drainFlag: DrainFlag, service: any HTTPService
    ) throws {
        loop.assertInLoop()
        self.loop = loop
        self.limits = limits
        self.tls = tls
        self.budget = budget
        self.connections = connections
        self.drainFlag = drainFlag
        self.service = service
        listener = try TCPListener(loop: loop, claim: claim) { [self] in accept($0) }
        adopt(limits)
    }
}

// MARK: - Limits

extension HTTPLoopServer {
    /// Applies new limits. The limits on heads affect only new connections; the others affect all.
    func adopt(_ limits: HTTPServerLimits) {
        self.limits = limits
        loop.watchDeadlines(limits.output)
        // Without it Node.js closes an idle connection after 4 s.
        loop.keepAliveField = Array("Keep-Alive: timeout=\(limits.idleTime.wholeSeconds)\r\n".utf8)
    }
}

// MARK: - Connections

extension HTTPLoopServer {
    private func accept(_ connection: TCPConnection) {
        let isExposed = tls == nil && listener?.needsTLS(connection) == true
        if !isExposed, connections.add(max: limits.connections) {
            servedCount += 1
            secure(connection)
            connection.handler = HTTPConnection(connection: connection, server: self, isCounted: true)
            connection.startReading()
        } else if turnedAwayCount < limits.turnedAway {
            turnedAwayCount += 1
            secure(connection)
            let handler = HTTPConnection(connection: connection, server: self, isCounted: false)
            connection.handler = handler
            handler.refuse(isExposed ? .publicAddress : .tooManyConnections(max: limits.connections))
        } else {
            connection.close()
        }
    }

    private func secure(_ connection: TCPConnection) {
        if let tls { connection.secure(tls, protocol: .http1, time: limits.headerTime) }
    }

    func didClose(isCounted: Bool) {
        guard isCounted else {
            turnedAwayCount -= 1
            return
        }
        servedCount -= 1
        connections.remove()
        endDrainIfDone()
    }
}

extension EventLoop {
    /// Closes this loop's HTTP connections that have a pending request from a matching caller. Call it on the loop.
    package func closeWaitingRequests(of isMeant: (AnyObject) -> Bool) {
        assertInLoop()
        for connection in connections.all {
            guard let handler = connection.handler as? HTTPConnection else { continue }
            if handler.hasRequest(of: isMeant) { connection.close() }
        }
    }
}

// MARK: - Exchanges

extension HTTPLoopServer {
    func takeExchange() -> HTTPExchange {
        if let exchange = spareExchange {
            spareExchange = nil
            return exchange
        }
        while var exchange = keptExchanges.popFirst() {
            guard isKnownUniquelyReferenced(&exchange) else { continue }
            exchange.reset()
            return exchange
        }
        return freeExchanges.popLast() ?? HTTPExchange(loop: loop, head: HTTPRequestHead(), drainFlag: drainFlag)
    }

    /// Only an exchange that no handler holds is used again: a late answer must not reach the next request.
    func recycle(_ exchange: HTTPExchange) {
        exchange.connection = nil
        guard !exchange.isPending else {
            // A body is charged to the cache's memory for as long as its exchange lasts.
            let isSmall = exchange.body == nil && exchange.footprint <= Self.keptFootprintMax
            if isSmall, keptExchanges.count < Self.freeExchangesMax { keptExchanges.append(exchange) }
            return
        }
        exchange.reset()
        if spareExchange == nil {
            spareExchange = exchange
        } else if freeExchanges.count < Self.freeExchangesMax {
            freeExchanges.append(exchange)
        }
    }

    /// Records an answer, and returns the nanoseconds since the previous one or since this turn's input arrived. That
    /// measures the request's work without reading the clock at its start.
    func noteAnswer(at now: UInt64) -> UInt64 {
        defer { answeredAt = now }
        return now &- max(answeredAt, loop.arrivalNanoseconds)
    }
}

// MARK: - Drain

extension HTTPLoopServer {
    /// Stops accepting, and calls `completion` once, when the last connection has closed or the drain has timed out.
    ///
    /// Connections in the kernel's accept queue are accepted first. Closing the listener would reset them and lose the
    /// requests that their clients have already sent.
    func drain(completion: @escaping (_ cut: Int) -> Void) {
        guard !isDraining else { return }
        isDraining = true
        onDrained = completion
        var isAccepting = true
        let timer = LoopTimer(loop: loop) { [self] in
            if isAccepting {
                isAccepting = false
                stopAccepting()
            } else {
                cutConnections()
            }
        }
        drainTimer = timer
        timer.start(after: Self.acceptTime)
    }

    private func stopAccepting() {
        listener?.close()
        listener = nil
        drainTimer?.start(after: limits.drainTime)
        endDrainIfDone()
    }

    private func cutConnections() {
        cutCount = servedCount
        // Closing the last one ends the drain.
        for connection in loop.connections.all where connection.handler is HTTPConnection { connection.close() }
    }

    private func endDrainIfDone() {
        if isDraining, listener == nil, servedCount == 0 { endDrain() }
    }

    private func endDrain() {
        drainTimer?.close()
        drainTimer = nil
        let completion = onDrained
        onDrained = nil
        completion?(cutCount)
    }
}
