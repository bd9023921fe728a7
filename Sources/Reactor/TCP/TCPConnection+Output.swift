import CLibuv

extension TCPConnection {
    /// The buffer for new output. It is flushed at the end of the read callback, or of the turn.
    package var output: OutputBuffer {
        if let gathering { return gathering }
        let buffer = loop.outputPool.acquireBuffer()
        gathering = buffer
        return buffer
    }

    /// The output bytes that the kernel is not yet known to have accepted.
    package var backlog: Int { (sending?.remaining ?? 0) + (gathering?.remaining ?? 0) + (layer?.backlog ?? 0) }

    /// The bytes copied into output buffers. A buffer counts in full until all of it is written.
    package var copiedBacklog: Int {
        (sending?.copiedBytes ?? 0) + (gathering?.copiedBytes ?? 0) + (layer?.backlog ?? 0)
    }

    /// The kernel has no room for output.
    package var isStuck: Bool { writingCount > 0 }

    /// Bytes that the kernel has taken since the connection began.
    package var sentCount: UInt64 { acceptedCount }

    package var isCongested: Bool { backlog > Self.congestedMin &+ extraBacklog }

    /// Whether another request may be handled. False while the client reads too little, or once the connection has used
    /// its share of the turn. A handler that then stops reading gets `handleWritable` when it may continue.
    package var mayTakeMore: Bool { !share.isUsedUp && !isCongested }

    /// Counts handling time against the connection's share of the turn.
    package func charge(nanoseconds: UInt64) {
        share.add(nanoseconds: nanoseconds)
    }

    /// Asks for one flush at the end of the turn, for output made outside the connection's own callbacks.
    package func flushAtEndOfTurn() {
        guard !isFlushScheduled else { return }
        isFlushScheduled = true
        loop.flushAtEndOfTurn(self)
    }

    /// Within `handleInput`: leaves the output for the next flush, to save a write. `checkDeadlines` makes one within
    /// 100 ms.
    package func skipFlushAfterInput() { wantsFlushAfterInput = false }

    /// Asks for `handleWritable` at the end of this turn, or later if there is then too much output to write.
    package func resumeAtEndOfTurn() {
        isHeldUp = true
        flushAtEndOfTurn()
    }

    /// Writes pending output immediately, ignoring the connection's share of the turn and without calling
    /// `handleWritable`. The connection may be closed when this returns.
    package func writeNow() {
        while let buffer = nextToSend, write(buffer) {}
    }

    /// Writes pending output and resumes a paused handler, within this turn's share. A handler that was paused only by
    /// its share resumes even if the peer is not reading.
    func flush() {
        isFlushScheduled = false
        beginTurn()
        writeOut()
        while isHeldUp {
            if isStuck, isCongested { handler?.handleBlockedOutput() }
            guard !isCongested else { break }
            guard !share.isUsedUp else { return flushInNextTurn() }
            isHeldUp = false
            handler?.handleWritable()
            writeOut()
        }
        if isAllWritten { didWriteAll() }
    }

    /// Resets the share if a new turn has begun. Call it before any other work on this connection.
    func beginTurn() {
        if !share.isOf(turn: loop.turn) { share = TurnShare(turn: loop.turn) }
    }

    private func flushInNextTurn() {
        guard !isGoingOn else { return }
        isGoingOn = true
        loop.execute { [self] in
            isGoingOn = false
            flush()
        }
    }

    private func writeOut() {
        while let buffer = nextToSend {
            guard !share.isUsedUp else { return flushInNextTurn() }
            guard write(buffer) else { return }
        }
    }

    private var isAllWritten: Bool { sending == nil && gathering?.isEmpty ?? true && (layer?.backlog ?? 0) == 0 }

    /// The next buffer to write. Nil if there is none, or if writing must wait.
    private var nextToSend: OutputBuffer? {
        guard writingCount == 0, canWrite else { return nil }
        guard sending == nil else { return sending }
        if let layer {
            var plain = gathering
            sending = layer.takeOutput(from: &plain)
            gathering = plain
        } else if let buffer = gathering, !buffer.isEmpty {
            sending = buffer
            gathering = nil
        }
        return sending
    }

    private var canWrite: Bool {
        switch lifecycle {
        case .open, .finishing: true
        case .lingering, .closing: false
        }
    }

    /// Tries one write from `sending`, and queues with libuv the part that the kernel does not accept at once. Returns
    /// false if nothing more can be written now.
    private func write(_ buffer: OutputBuffer) -> Bool {
        unsafe withUnsafeTemporaryAllocation(of: uv_buf_t.self, capacity: OutputBuffer.vectorsMax) { vectors in
            let offer = unsafe buffer.gather(into: vectors, bytesMax: Self.writeMax)
            let stream = unsafe tribe_stream_of_tcp(handle)
            let written = unsafe Int(uv_try_write(stream, vectors.baseAddress, UInt32(offer.vectors)))
            if written < 0, written != Int(UV_EAGAIN.rawValue) {
                close()
                return false
            }
            didSend(max(written, 0))
            if written == offer.bytes { return true }
            unsafe leaveToLibuv(buffer, offer.bytes - max(written, 0), vectors: vectors)
            return false
        }
    }

    /// Has libuv write the next `count` bytes when the kernel has room.
    private func leaveToLibuv(_ buffer: OutputBuffer, _ count: Int, vectors: UnsafeMutableBufferPointer<uv_buf_t>) {
        let rest = unsafe buffer.gather(into: vectors, bytesMax: count)
        let request = UnsafeMutablePointer<uv_write_t>.allocate(capacity: 1)
        unsafe request.pointee.data = unsafe Unmanaged.passRetained(self).toOpaque()
        let stream = unsafe tribe_stream_of_tcp(handle)
        let status = unsafe uv_write(request, stream, vectors.baseAddress, UInt32(rest.vectors)) { request, status in
            let connection = unsafe Unmanaged<TCPConnection>.fromOpaque(request!.pointee.data).takeRetainedValue()
            unsafe request!.deallocate()
            connection.didWrite(status: status)
        }
        guard status == 0 else {
            unsafe Unmanaged<TCPConnection>.fromOpaque(request.pointee.data).release()
            unsafe request.deallocate()
            return close()
        }
        writingCount = rest.bytes
        handler?.handleUnreadOutput()
    }

    private func didWrite(status: Int32) {
        let count = writingCount
        writingCount = 0
        guard status == 0 else {
            sending = nil
            return close()
        }
        beginTurn()
        didSend(count)
        flush()
    }

    /// Records that the kernel accepted the next `count` bytes of `sending`. Sent bytes are counted only here.
    private func didSend(_ count: Int) {
        guard let buffer = sending else { preconditionFailure("\(count) bytes of nothing were sent") }
        buffer.noteSent(count)
        share.addWritten(count)
        acceptedCount &+= UInt64(count)
        if buffer.isEmpty {
            sending = nil
            loop.outputPool.recycle(buffer)
        }
    }

    private func didWriteAll() {
        guard case .finishing = lifecycle else { return }
        if let layer, layer.endOutput() { return flush() }
        if isInputEnded { return close() }
        shutDownOutput()
    }
}

// MARK: - End

extension TCPConnection {
    /// Closes gracefully after writing all pending output. Further input is read and discarded, because closing with
    /// unread input would reset the connection and destroy the answer.
    package func finish() {
        guard isOpen else { return }
        lifecycle = .finishing
        startReading()
        flushAtEndOfTurn()
    }

    private func shutDownOutput() {
        lifecycle = .lingering(deadline: loop.monotonicNow + Self.lingerTime)
        let request = UnsafeMutablePointer<uv_shutdown_t>.allocate(capacity: 1)
        let status = unsafe uv_shutdown(request, tribe_stream_of_tcp(handle)) { request, _ in
            unsafe request!.deallocate()
        }
        if status < 0 {
            unsafe request.deallocate()
            close()
        }
    }

    /// Closes at once, discarding unsent output.
    package func close() {
        if case .closing = lifecycle { return }
        lifecycle = .closing
        loop.connections.remove(self)
        stopReading()
        if let gathering { loop.outputPool.recycle(gathering) }
        gathering = nil
        layer?.discard()
        // A buffer that libuv is still writing is released in the write callback.
        if writingCount == 0, let sending {
            loop.outputPool.recycle(sending)
            self.sending = nil
        }
        closeHandle()
        handler?.handleClosed()
        handler = nil
    }

    func closeHandle() {
        unsafe uv_close(tribe_handle_of_tcp(handle)) { handle in
            let tcp = unsafe UnsafeMutableRawPointer(handle!).assumingMemoryBound(to: uv_tcp_t.self)
            unsafe Unmanaged<TCPConnection>.fromOpaque(tcp.pointee.data).release()
            unsafe tcp.deallocate()
        }
    }

    /// Enforces the linger, handshake and slow-reader deadlines, then lets the handler check its own.
    func checkDeadlines(now: MonotonicTime, limits: OutputLimits) {
        switch lifecycle {
        case .closing:
            return
        case .lingering(let deadline):
            if now >= deadline { close() }
        case .open, .finishing:
            if let layer, layer.isOverdue(now: now) {
                layer.count(.failed)
                return close()
            }
            // Output that was kept back would look like that of a client which does not read.
            if !exchange(&wantsFlushAfterInput, with: true) { return flush() }
            guard !isHeldToPace || !isReadTooSlowly(now: now, limits: limits) else {
                loop.countSlowReader()
                return close()
            }
            handler?.checkDeadlines(now: now)
        }
    }

    private func isReadTooSlowly(now: MonotonicTime, limits: OutputLimits) -> Bool {
        guard backlog > 0 else {
            pace.rest(taken: acceptedCount + paceCredit)
            return false
        }
        return pace.isTooSlow(now: now, taken: acknowledgedCount + paceCredit, limits: limits)
    }

    /// Bytes that the peer's TCP has acknowledged since the connection began.
    private var acknowledgedCount: UInt64 {
        let left = unsafe uv_stream_get_write_queue_size(tribe_stream_of_tcp(handle))
        let accepted = Int(acceptedCount) + max(0, writingCount - left)
        return UInt64(max(0, accepted - Int(unsafe tribe_unacknowledged(handle))))
    }
}
