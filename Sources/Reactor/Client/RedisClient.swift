/// One connection to a Redis server, for command-line tools: each call blocks its thread while a loop does the I/O.
/// It never reconnects, so after a fault every call throws that fault.
package final class RedisClient: @unchecked Sendable {
    // All mutable state belongs to the loop. The calling thread only waits for a `WaitBox`.

    package struct Failure: Error, CustomStringConvertible {
        package let description: String
    }

    private let loop: EventLoop
    /// How long the server may go without reading or answering.
    private let silenceMax: Interval
    private var connection: TCPConnection?
    private var timer: LoopTimer?
    private var sentCount: UInt64 = 0
    private var failure: Failure?

    private var decoder = RedisReplyDecoder()
    private var waiter: WaitBox<[RedisReply], Failure>?
    private var expectedCount = 0
    private var replies: [RedisReply] = []
    private var receivedBytes = 0

    /// The size limit for all replies to one `send`: twice the size of the largest Redis string.
    private static let receivedBytesMax = 1 << 30

    /// Connects. With `tls`, the server's certificate must be valid for `name`.
    package init(
        loop: EventLoop, addresses: [SocketAddress], tls: TLSContext?, name: String, silenceMax: Interval
    ) throws(Failure) {
        self.loop = loop
        self.silenceMax = silenceMax
        _ = try wait { [self] in
            _ = TCPDial(loop: loop, to: addresses, time: silenceMax) { [self] result in
                switch result {
                case .success(let connection): start(connection, tls: tls, name: name)
                case .failure(let error): fail(error.description)
                }
            }
        }
    }

    /// Sends the commands as one pipeline and returns a reply for each. Error replies are values.
    package func send(_ commands: [[[UInt8]]]) throws(Failure) -> [RedisReply] {
        guard !commands.isEmpty else { return [] }
        return try wait { [self] in
            guard let connection else { return wake() }
            let writer = RESPWriter(connection.output, .two)
            for command in commands {
                writer.array(command.count)
                for word in command { writer.bulk(word.span) }
            }
            expectedCount = commands.count
            timer?.start(after: silenceMax)
            connection.flushAtEndOfTurn()
        }
    }

    private func wait(_ begin: @escaping @Sendable () -> Void) throws(Failure) -> [RedisReply] {
        precondition(!loop.isInLoop, "a loop cannot wait for itself")
        let box = WaitBox<[RedisReply], Failure>()
        loop.execute { [self] in
            waiter = box
            begin()
        }
        box.done.wait()
        return try box.result!.get()
    }

    private func start(_ connection: TCPConnection, tls: TLSContext?, name: String) {
        self.connection = connection
        timer = LoopTimer(loop: loop) { [self] in checkSilence() }
        connection.handler = self
        if let tls { connection.secure(tls, time: silenceMax, serverName: name) }
        connection.startReading()
        wake()
    }

    private func checkSilence() {
        guard let connection, connection.backlog > 0, connection.sentCount > sentCount else {
            return fail("no reply within \(DurationText.approximate(milliseconds: silenceMax.milliseconds))")
        }
        sentCount = connection.sentCount
        timer?.start(after: silenceMax)
    }

    private func wake() {
        guard let box = waiter else { return }
        timer?.stop()
        box.result = failure.map { .failure($0) } ?? .success(replies)
        waiter = nil
        replies = []
        expectedCount = 0
        receivedBytes = 0
        box.done.signal()
    }

    private func fail(_ reason: String) {
        guard failure == nil else { return }
        failure = Failure(description: reason)
        connection?.close()
        timer?.close()
        connection = nil
        timer = nil
        wake()
    }
}

extension RedisClient: ConnectionHandler {
    package func handleInput(_ bytes: Span<UInt8>) {
        receivedBytes += bytes.count
        guard receivedBytes <= Self.receivedBytesMax else { return fail("a reply is too large") }
        guard decoder.read(bytes, into: &replies) else { return fail("the reply is not in the Redis protocol") }
        guard replies.count <= expectedCount else { return fail("the server sent a reply that answers no command") }
        if replies.count == expectedCount { wake() } else { timer?.start(after: silenceMax) }
    }

    package func handleInputEnd() { handleClosed() }

    package func handleClosed() {
        if case .failed(let failure)? = connection?.layer?.engine.state { return fail("TLS failed: \(failure)") }
        // A server that hangs up on a command says why first.
        if case .error(let text)? = replies.last { return fail("the connection was closed after '\(text)'") }
        fail("the connection was closed")
    }

    package func handleWritable() {}

    package func checkDeadlines(now: MonotonicTime) {}
}
