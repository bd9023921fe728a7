import Reactor

/// One connection of `PeerLinks`. Decodes bytes into frames, and has a bounded queue for when the socket is full.
final class PeerConnection: ConnectionHandler {
    enum Stage {
        /// Dialled; the handshake is under way.
        case dialling
        /// Accepted, but no frame has arrived. Only the handshake is sent.
        case unauthenticated
        /// Known to the core.
        case open
        /// Flushing its last writes. The core has forgotten it.
        case ending
        case closed
    }

    let id: ConnectionID
    let connection: TCPConnection
    /// When the current stage times out. Nil if it has no timeout.
    var deadline: MonotonicTime?
    private(set) var stage: Stage
    private unowned let links: PeerLinks
    private var decoder = FrameDecoder()
    private var queue = OutboundQueue()

    init(_ id: ConnectionID, _ connection: TCPConnection, of links: PeerLinks, stage: Stage, deadline: MonotonicTime) {
        self.id = id
        self.connection = connection
        self.links = links
        self.stage = stage
        self.deadline = deadline
    }

    /// The total bytes waiting for the socket.
    var backlog: Int { queue.bytes + connection.backlog }

    func open() {
        stage = .open
        deadline = nil
        connection.isHeldToPace = false
    }

    // MARK: Input

    func handleInput(_ bytes: Span<UInt8>) {
        switch stage {
        case .unauthenticated, .open: break
        case .dialling, .ending, .closed: return
        }
        decoder.append(bytes)
        do throws(FrameError) {
            while let frame = try decoder.next() {
                if case .unauthenticated = stage { links.introduced(self) }
                guard case .open = stage else { return }
                links.handleFrame(frame, on: self)
                guard case .open = stage else { return }
            }
        } catch {
            links.handleConnectionEnd(self, .fault(error))
        }
    }

    func handleSecured() {
        if case .dialling = stage { links.connected(self) }
    }

    func handleInputEnd() { links.handleConnectionEnd(self, .ended) }

    /// The sender is some other program on the wrong port, or a node without a secret.
    func handlePlainText() { connection.close() }

    func checkDeadlines(now: MonotonicTime) {}

    func handleClosed() { links.handleConnectionEnd(self, .reset) }

    // MARK: Output

    func write(_ frame: Frame, _ frameClass: FrameClass) -> OutboundQueue.Outcome {
        guard !queue.isEmpty || frame.isLong || connection.isCongested else {
            FrameCodec.append(frame, to: connection.output)
            connection.flushAtEndOfTurn()
            return .taken
        }
        let outcome = queue.append(frame, frameClass)
        pump()
        return outcome
    }

    /// Moves frames to the socket's output until it is congested. All frames of a turn go out in one write.
    private func pump() {
        while !connection.isCongested, let frame = queue.next() {
            FrameCodec.append(frame, to: connection.output)
        }
        if queue.isEmpty { connection.flushAtEndOfTurn() } else { connection.resumeAtEndOfTurn() }
    }

    func handleWritable() {
        pump()
        if case .ending = stage, queue.isEmpty { connection.finish() }
    }

    // MARK: End

    /// Flushes pending frames and then closes, by `deadline` at the latest.
    func end(by deadline: MonotonicTime) {
        stage = .ending
        self.deadline = deadline
        if queue.isEmpty { connection.finish() }
    }

    func close() {
        stage = .closed
        connection.close()
    }
}
