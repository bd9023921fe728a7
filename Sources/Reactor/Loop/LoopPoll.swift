import CLibuv

/// Tells when a socket that a library owns can be read from or written to. Used on its loop.
@safe
final class LoopPoll {
    struct Readiness: OptionSet {
        let rawValue: UInt8

        static let readable = Readiness(rawValue: 1)
        static let writable = Readiness(rawValue: 2)
        static let failed = Readiness(rawValue: 4)
    }

    private let handle: UnsafeMutablePointer<uv_poll_t>
    private let action: (Readiness) -> Void
    private var isClosed = false

    /// Calls `action` whenever the socket is ready for a requested event. The poll lives until `close`, which must be
    /// called before the socket is closed.
    init(loop: EventLoop, descriptor: Int32, action: @escaping (Readiness) -> Void) {
        loop.assertInLoop()
        self.action = action
        unsafe handle = .allocate(capacity: 1)
        UV.must(unsafe uv_poll_init(loop.uv, handle, descriptor), "uv_poll_init")
        unsafe handle.pointee.data = unsafe Unmanaged.passRetained(self).toOpaque()
    }

    /// Replaces the set of requested events.
    func start(_ wanted: Readiness) {
        precondition(!isClosed, "a closed poll cannot start")
        var events: UInt32 = 0
        if wanted.contains(.readable) { events |= UV_READABLE.rawValue }
        if wanted.contains(.writable) { events |= UV_WRITABLE.rawValue }
        let status = unsafe uv_poll_start(handle, Int32(events)) { handle, status, events in
            let poll = unsafe Unmanaged<LoopPoll>.fromOpaque(handle!.pointee.data).takeUnretainedValue()
            var readiness: Readiness = status < 0 ? .failed : []
            if UInt32(events) & UV_READABLE.rawValue != 0 { readiness.insert(.readable) }
            if UInt32(events) & UV_WRITABLE.rawValue != 0 { readiness.insert(.writable) }
            poll.action(readiness)
        }
        UV.must(status, "uv_poll_start")
    }

    func close() {
        guard !isClosed else { return }
        isClosed = true
        unsafe uv_close(tribe_handle_of_poll(handle)) { handle in
            let poll = unsafe UnsafeMutableRawPointer(handle!).assumingMemoryBound(to: uv_poll_t.self)
            unsafe Unmanaged<LoopPoll>.fromOpaque(poll.pointee.data).release()
            unsafe poll.deallocate()
        }
    }
}
