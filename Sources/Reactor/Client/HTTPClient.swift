import CCURL

/// A non-blocking HTTP client for one loop. Used only on that loop.
///
/// It uses libcurl's multi interface: libcurl names the sockets and the timeout that it waits for, and the loop calls
/// it back. Each request has an overall deadline and a response size limit, and the server's certificate is verified.
/// Redirects are not followed, because a server could otherwise send the node anywhere.
@safe
package final class HTTPClient {
    package typealias Outcome = Result<HTTPTransfer.Response, HTTPTransfer.Failure>

    /// Identifies a request until its completion is called.
    package struct Ticket: Sendable {
        fileprivate let key: UInt
    }

    private struct Item {
        let transfer: CurlTransfer
        let completion: (Outcome) -> Void
    }

    private let loop: EventLoop
    private let requestsMax: Int
    private let multi: UnsafeMutableRawPointer
    private var items: [UInt: Item] = [:]
    private var polls: [Int32: LoopPoll] = [:]
    /// Nil once the client is closed.
    private var timer: LoopTimer?

    /// The caller must close the client. `requestsMax` limits the requests in flight.
    package init(loop: EventLoop, requestsMax: Int = 64) {
        loop.assertInLoop()
        self.loop = loop
        self.requestsMax = requestsMax
        guard let multi = unsafe curl_multi_init() else { preconditionFailure("libcurl has no memory") }
        unsafe self.multi = multi
        unsafe tribe_curl_keep_connections(multi, requestsMax)
        unsafe tribe_curl_exit_quickly(multi)
        timer = LoopTimer(loop: loop) { [unowned self] in handleSocketEvents(on: CURL_SOCKET_BAD, events: 0) }
        unsafe tribe_curl_multi_watch(
            multi,
            { _, socket, interest, context, _ in
                guard let context = unsafe context else { return 0 }
                unsafe Unmanaged<HTTPClient>.fromOpaque(context).takeUnretainedValue().watch(socket, for: interest)
                return 0
            },
            { _, delay, context in
                guard let context = unsafe context else { return 0 }
                unsafe Unmanaged<HTTPClient>.fromOpaque(context).takeUnretainedValue().wake(after: delay)
                return 0
            }, unsafe Unmanaged.passUnretained(self).toOpaque())
    }

    deinit { precondition(timer == nil, "an HTTP client was let go that is still open") }

    /// The number of requests in flight.
    package var count: Int { items.count }

    /// Calls `completion` later in this turn, or in another one.
    @discardableResult
    package func send(_ request: HTTPTransfer.Request, completion: @escaping (Outcome) -> Void) -> Ticket? {
        loop.assertInLoop()
        guard timer != nil else { return fail(.cancelled, completion) }
        guard items.count < requestsMax else { return fail(.tooManyRequests(max: requestsMax), completion) }
        do throws(HTTPTransfer.Failure) {
            let transfer = try CurlTransfer(request)
            let key = unsafe Self.key(transfer.handle)
            items[key] = Item(transfer: transfer, completion: completion)
            unsafe curl_multi_add_handle(multi, transfer.handle)
            return Ticket(key: key)
        } catch {
            return fail(error, completion)
        }
    }

    /// Ends a request without calling its completion.
    package func abort(_ ticket: Ticket) {
        guard let item = items.removeValue(forKey: ticket.key) else { return }
        unsafe curl_multi_remove_handle(multi, item.transfer.handle)
    }

    private func fail(_ failure: HTTPTransfer.Failure, _ completion: @escaping (Outcome) -> Void) -> Ticket? {
        loop.atEndOfTurn { completion(.failure(failure)) }
        return nil
    }

    /// Fails all requests in flight with `.cancelled`.
    package func close() {
        guard let timer else { return }
        self.timer = nil
        let cancelled = items.values
        items = [:]
        for item in cancelled { unsafe curl_multi_remove_handle(multi, item.transfer.handle) }
        unsafe curl_multi_cleanup(multi)
        for poll in polls.values { poll.close() }
        polls = [:]
        timer.close()
        for item in cancelled { item.completion(.failure(.cancelled)) }
    }

    // MARK: Callbacks from libcurl

    private func watch(_ socket: Int32, for interest: Int32) {
        guard interest != CURL_POLL_REMOVE else {
            polls.removeValue(forKey: socket)?.close()
            return
        }
        let poll =
            polls[socket]
            ?? LoopPoll(loop: loop, descriptor: socket) { [unowned self] readiness in
                var events: Int32 = 0
                if readiness.contains(.readable) { events |= CURL_CSELECT_IN }
                if readiness.contains(.writable) { events |= CURL_CSELECT_OUT }
                // With ERR alone, libcurl gives up without the read that makes it retry on a fresh connection.
                if readiness.contains(.failed) { events |= CURL_CSELECT_ERR | CURL_CSELECT_IN | CURL_CSELECT_OUT }
                handleSocketEvents(on: socket, events: events)
            }
        polls[socket] = poll
        var wanted: LoopPoll.Readiness = []
        if interest & CURL_POLL_IN != 0 { wanted.insert(.readable) }
        if interest & CURL_POLL_OUT != 0 { wanted.insert(.writable) }
        poll.start(wanted)
    }

    /// `delay` is in milliseconds. A negative value stops the timer.
    private func wake(after delay: Int) {
        if delay < 0 { timer?.stop() } else { timer?.start(after: .milliseconds(UInt64(delay))) }
    }

    // MARK: Calls into libcurl

    private func handleSocketEvents(on socket: Int32, events: Int32) {
        var inFlight: Int32 = 0
        unsafe curl_multi_socket_action(multi, socket, events, &inFlight)
        var finished: [(item: Item, code: CURLcode)] = []
        var queued: Int32 = 0
        while let message = unsafe curl_multi_info_read(multi, &queued) {
            guard unsafe message.pointee.msg == CURLMSG_DONE, let handle = unsafe message.pointee.easy_handle,
                let item = items.removeValue(forKey: unsafe Self.key(handle))
            else { continue }
            let code = unsafe message.pointee.data.result
            unsafe curl_multi_remove_handle(multi, handle)
            finished.append((item, code))
        }
        for (item, code) in finished {
            item.completion(Result { () throws(HTTPTransfer.Failure) in try item.transfer.response(code) })
        }
    }

    private static func key(_ handle: UnsafeMutableRawPointer) -> UInt { UInt(bitPattern: handle) }
}
