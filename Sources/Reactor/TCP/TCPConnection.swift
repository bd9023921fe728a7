import CLibuv

/// Implements a protocol on a connection. All methods are called on the connection's loop.
package protocol ConnectionHandler: AnyObject {
    /// The peer sent `bytes`, which are valid only during this call.
    func handleInput(_ bytes: Span<UInt8>)
    /// The peer will send nothing more; it may still read.
    func handleInputEnd()
    /// The peer sent plaintext to a TLS port. Output written now is sent unencrypted, and then the connection closes.
    func handlePlainText()
    /// The kernel has no room for more output: the peer reads too little.
    func handleUnreadOutput()
    /// The handler is held up by output that the peer does not read. It may raise `TCPConnection.extraBacklog`.
    func handleBlockedOutput()
    /// The connection has room for output and time in this turn again, so paused work may resume.
    func handleWritable()
    /// The TLS handshake is complete: output is encrypted, and `peerProof` identifies the peer. Called before the first
    /// `handleInput`.
    func handleSecured()
    /// Called a few times a second. `now` is the loop's monotonic time.
    func checkDeadlines(now: MonotonicTime)
    /// The connection has closed. This is the last call.
    func handleClosed()
}

extension ConnectionHandler {
    package func handlePlainText() {}
    package func handleUnreadOutput() {}
    package func handleBlockedOutput() {}
    package func handleSecured() {}
}

/// One TCP connection of one loop, from accept or dial to close.
///
/// Its lifecycle is a state machine: open, then perhaps finishing (all output is written, then our end is shut and what
/// the peer still sends is thrown away, so that it reads our last answer instead of a reset), then closing, which ends
/// in libuv's close callback. Output collects in a buffer that is flushed at the end of the turn. While that buffer is
/// being sent, a second one collects new output. A connection that uses up its share of a turn (`TurnShare`) continues
/// in the next.
@safe
package final class TCPConnection: @unchecked Sendable {
    // Used on its loop only; other threads at most carry the reference back to it.

    enum Lifecycle {
        case open
        /// No more requests: write out, then shut our end.
        case finishing
        /// Our end is shut; the peer has until `deadline` to shut its own.
        case lingering(deadline: MonotonicTime)
        case closing
    }

    package let loop: EventLoop
    private var handlerInUse: (any ConnectionHandler)?
    let handle: UnsafeMutablePointer<uv_tcp_t>
    var lifecycle = Lifecycle.open
    private var isReading = false
    private var hasInputEnded = false
    /// Nil for a plaintext connection.
    var layer: TLSLayer?
    var isFlushScheduled = false
    var wantsFlushAfterInput = true
    /// The handler waits for `handleWritable`, until enough output is written or the turn ends.
    var isHeldUp = false
    /// The connection's usage in the latest turn in which it was active.
    var share = TurnShare(turn: 0)
    /// A flush is scheduled for the loop's next turn.
    var isGoingOn = false

    /// New output, from this turn and from later ones while `sending` is in progress.
    var gathering: OutputBuffer?
    /// The output being sent. Part of it has been written or is queued with libuv. Never empty.
    var sending: OutputBuffer?
    /// The number of bytes of `sending` that are queued with libuv, waiting for the kernel.
    var writingCount = 0
    /// The total bytes that the kernel is known to have accepted.
    var acceptedCount: UInt64 = 0
    var pace = OutputPace()
    /// Output that may wait beyond `congestedMin`, for a peer that sends all its requests before it reads.
    package var extraBacklog = 0
    /// Bytes of input that count towards the peer's pace, as if it had read as many.
    package var paceCredit: UInt64 = 0
    /// Whether to close the connection if the peer reads too slowly (`OutputLimits`). Node links have other checks.
    package var isHeldToPace = true
    /// The index in the loop's connection table.
    var slot = 0

    /// No more requests are handled while the output backlog exceeds this.
    package static let congestedMin = 1 << 20
    /// The most bytes per write call. With a fast reader, the kernel would otherwise accept any amount in one call.
    static let writeMax = TurnShare.writtenMax
    /// How long a peer has to close after we have shut our end.
    static let lingerTime = Interval.seconds(2)

    init(accepting listener: UnsafeMutablePointer<uv_tcp_t>, loop: EventLoop) throws {
        self.loop = loop
        unsafe handle = .allocate(capacity: 1)
        UV.must(unsafe uv_tcp_init(loop.uv, handle), "uv_tcp_init")
        unsafe handle.pointee.data = unsafe Unmanaged.passRetained(self).toOpaque()
        do {
            try UV.check(
                unsafe uv_accept(tribe_stream_of_tcp(listener), tribe_stream_of_tcp(handle)), "cannot accept")
            _ = unsafe uv_tcp_nodelay(handle, 1)
        } catch {
            closeHandle()
            throw error
        }
        loop.connections.add(self)
    }

    /// A socket that is not connected: `noteConnected` or `closeHandle` follows.
    init(unconnectedOf loop: EventLoop) {
        self.loop = loop
        unsafe handle = .allocate(capacity: 1)
        UV.must(unsafe uv_tcp_init(loop.uv, handle), "uv_tcp_init")
        unsafe handle.pointee.data = unsafe Unmanaged.passRetained(self).toOpaque()
    }

    func noteConnected() {
        _ = unsafe uv_tcp_nodelay(handle, 1)
        loop.connections.add(self)
    }

    /// The handler that receives the connection's input and events.
    package var handler: (any ConnectionHandler)? {
        get { handlerInUse }
        set { handlerInUse = newValue }
    }

    /// Whether the connection is waiting for the peer to send: no output is pending, and reading is enabled.
    package var isAwaited: Bool { backlog == 0 && isReading }

    /// The peer has sent its end of stream.
    package var isInputEnded: Bool { hasInputEnded }

    package var isOpen: Bool {
        if case .open = lifecycle { true } else { false }
    }

    var isClosing: Bool {
        if case .closing = lifecycle { true } else { false }
    }

    /// The peer's address, or nil once it has disconnected.
    package var peerAddress: SocketAddress? { unsafe address(from: uv_tcp_getpeername) }

    /// The address of this machine at which the connection has arrived.
    package var localAddress: SocketAddress? { unsafe address(from: uv_tcp_getsockname) }

    private func address(
        from query: (UnsafePointer<uv_tcp_t>?, UnsafeMutablePointer<sockaddr>?, UnsafeMutablePointer<Int32>?) -> Int32
    ) -> SocketAddress? {
        var storage = sockaddr_storage()
        let status = unsafe withUnsafeMutablePointer(to: &storage) { pointer in
            var length = Int32(MemoryLayout<sockaddr_storage>.size)
            let raw = UnsafeMutableRawPointer(pointer)
            return unsafe query(handle, raw.assumingMemoryBound(to: sockaddr.self), &length)
        }
        return status == 0 ? SocketAddress(storage: storage) : nil
    }
}

// MARK: - Reading

extension TCPConnection {
    package func startReading() {
        loop.assertInLoop()
        guard !isReading, !hasInputEnded, layer?.queuedInput == nil else { return }
        switch lifecycle {
        case .open, .finishing, .lingering: break
        case .closing: return
        }
        isReading = true
        let status = unsafe uv_read_start(
            tribe_stream_of_tcp(handle),
            { handle, _, buffer in
                let connection = unsafe Unmanaged<TCPConnection>.fromOpaque(handle!.pointee.data)
                unsafe connection.takeUnretainedValue().provide(buffer!)
            },
            { stream, count, _ in
                let connection = unsafe Unmanaged<TCPConnection>.fromOpaque(stream!.pointee.data)
                unsafe connection.takeUnretainedValue().didRead(count)
            })
        if status < 0 { close() }
    }

    /// Gives libuv the loop's read buffer. Once the share is used up it gets an empty one, and asks again next turn.
    private func provide(_ buffer: UnsafeMutablePointer<uv_buf_t>) {
        beginTurn()
        let shared = unsafe loop.readBuffer
        unsafe buffer.pointee = uv_buf_t(base: shared.baseAddress, len: share.mayRead ? shared.count : 0)
    }

    /// Applies backpressure: the receive window fills, and the peer has to wait.
    package func stopReading() {
        if !mayTakeMore { isHeldUp = true }
        guard isReading else { return }
        isReading = false
        unsafe uv_read_stop(tribe_stream_of_tcp(handle))
    }

    private func didRead(_ count: Int) {
        if count > 0 {
            loop.countInput()
            share.addRead(count)
            let start = unsafe UnsafeRawPointer(loop.readBuffer.baseAddress!).assumingMemoryBound(to: UInt8.self)
            let bytes = unsafe Span(_unsafeStart: start, count: count)
            if let layer { return didRead(bytes, through: layer) }
            guard isOpen else { return }
            wantsFlushAfterInput = true
            handlerInUse?.handleInput(bytes)
            if wantsFlushAfterInput { flush() }
        } else if count == Int(UV_EOF.rawValue) {
            didReadEnd()
        } else if count < 0, count != Int(UV_ENOBUFS.rawValue) {
            close()
        }
    }

    func didReadEnd() {
        hasInputEnded = true
        stopReading()
        // A partial handshake can no longer be completed.
        if let layer, layer.isHandshaking {
            if !layer.isUntouched { layer.count(.failed) }
            return close()
        }
        switch lifecycle {
        case .open:
            handler?.handleInputEnd()
            flush()
        case .finishing:
            break
        case .lingering:
            close()
        case .closing:
            break
        }
    }
}
