import CLibuv

extension TCPConnection {
    /// Sends TCP keepalive probes after `seconds` of silence. A dead peer is detected after as long again, as in Redis.
    package func keepAlive(seconds: Int32) {
        unsafe tribe_keep_alive(handle, seconds, max(1, seconds / 3), 3)
    }

    /// Whether the peer has closed the connection with this `descriptor`. No event reports that while reading is
    /// paused. Any thread may ask, but the answer means nothing once this end has closed too.
    package static func hasPeerEnded(descriptor: Int32) -> Bool { tribe_has_peer_ended(descriptor) != 0 }

    /// Whether the socket or the TLS layer holds bytes that the handler has not seen. It costs a system call.
    package var hasUnreadInput: Bool { unsafe tribe_unread(handle) > 0 || layer?.engine.hasUnreadInput == true }

    /// The socket's file descriptor, or -1 if it has none.
    package var descriptor: Int32 {
        var number: Int32 = -1
        return unsafe uv_fileno(tribe_handle_of_tcp(handle), &number) == 0 ? number : -1
    }
}
