import CLibuv

/// A listening socket of one loop. Used on that loop.
///
/// All loops of a node listen on one port by SO_REUSEPORT, so the kernel spreads connections and no loop hands a socket
/// to another.
@safe
package final class TCPListener {
    private let loop: EventLoop
    private let accepted: (TCPConnection) -> Void
    /// Keeps the port claimed while listening. Nil once closed.
    private var claim: PortClaim?
    /// Nil while the listener is paused or closed.
    private var handle: UnsafeMutablePointer<uv_tcp_t>?
    private var restTimer: LoopTimer?
    /// The listeners for the claim's other addresses.
    private var others: [TCPListener] = []

    private static let backlog: Int32 = 4_096
    /// How long to stop listening when the process runs out of descriptors.
    private static let restTime = Interval.milliseconds(100)

    /// Listens on the addresses of `claim` and gives each new connection, not yet reading, to `accepted`.
    package init(loop: EventLoop, claim: PortClaim, accepted: @escaping (TCPConnection) -> Void) throws {
        loop.assertInLoop()
        self.loop = loop
        self.claim = claim
        self.accepted = accepted
        try listen(on: claim)
        do {
            for other in claim.others { others.append(try TCPListener(loop: loop, claim: other, accepted: accepted)) }
        } catch {
            close()
            throw error
        }
    }

    private func listen(on claim: PortClaim) throws {
        let address = claim.address
        let flags = PortClaim.bindFlags(isIPv6Only: claim.isIPv6Only)
        let handle = UnsafeMutablePointer<uv_tcp_t>.allocate(capacity: 1)
        do {
            try UV.check(
                unsafe uv_tcp_init_ex(loop.uv, handle, UInt32(address.storage.ss_family)), "cannot create a socket")
        } catch {
            unsafe handle.deallocate()
            throw error
        }
        unsafe handle.pointee.data = unsafe Unmanaged.passRetained(self).toOpaque()
        unsafe self.handle = handle
        do {
            try UV.check(unsafe tribe_set_reuse_port(handle), "cannot share port \(address.port)")
            unsafe try UV.check(address.withPointer { unsafe uv_tcp_bind(handle, $0, flags) }, "cannot bind \(address)")
            let status = unsafe uv_listen(tribe_stream_of_tcp(handle), Self.backlog) { stream, status in
                let listener = unsafe Unmanaged<TCPListener>.fromOpaque(stream!.pointee.data).takeUnretainedValue()
                listener.didAccept(status)
            }
            try UV.check(status, "cannot listen on \(address)")
        } catch {
            closeHandle()
            throw error
        }
    }

    private func didAccept(_ status: Int32) {
        guard status == 0 else {
            if UVError.isExhaustion(status) { rest() }
            return
        }
        guard let handle = unsafe handle, let connection = unsafe try? TCPConnection(accepting: handle, loop: loop)
        else { return }
        accepted(connection)
    }

    /// Pauses listening. libuv would otherwise retry in a busy loop, so no connection of this loop could close and free
    /// a descriptor. Connections in the accept queue are reset.
    private func rest() {
        closeHandle()
        let timer = LoopTimer(loop: loop) { [self] in listenAgain() }
        restTimer = timer
        timer.start(after: Self.restTime, every: Self.restTime)
    }

    private func listenAgain() {
        guard let claim, (try? listen(on: claim)) != nil else { return }
        endRest()
    }

    private func endRest() {
        restTimer?.close()
        restTimer = nil
    }

    private func closeHandle() {
        guard let handle = unsafe handle else { return }
        unsafe self.handle = nil
        unsafe uv_close(tribe_handle_of_tcp(handle)) { handle in
            let tcp = unsafe UnsafeMutableRawPointer(handle!).assumingMemoryBound(to: uv_tcp_t.self)
            unsafe Unmanaged<TCPListener>.fromOpaque(tcp.pointee.data).release()
            unsafe tcp.deallocate()
        }
    }

    /// Whether a connection that this listener has accepted must not go on without TLS.
    package func needsTLS(_ connection: TCPConnection) -> Bool {
        claim?.guardsPublic == true && connection.localAddress?.isPublic == true
    }

    /// Stops listening. Connections in the accept queue are reset.
    package func close() {
        endRest()
        closeHandle()
        claim = nil
        while let other = others.popLast() { other.close() }
    }
}
