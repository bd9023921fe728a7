import CLibuv

/// An outgoing connection while it is being made. Used on its loop.
package final class TCPDial {
    private let loop: EventLoop
    private let deadline: MonotonicTime
    private var untried: ArraySlice<SocketAddress>
    /// Nil once it has been called or the dial was cancelled.
    private var completion: ((Result<TCPConnection, UVError>) -> Void)?
    private var attempt: TCPAttempt?
    private var failure: UVError?

    /// Connects to the first of `addresses` that accepts, giving each an equal share of the time that is left.
    /// `completion` gets the connection, which is not reading yet, or an error within `time`. It is never called before
    /// this returns.
    package init(
        loop: EventLoop, to addresses: [SocketAddress], time: Interval,
        completion: @escaping (Result<TCPConnection, UVError>) -> Void
    ) {
        loop.assertInLoop()
        self.loop = loop
        self.completion = completion
        untried = addresses[...]
        deadline = loop.monotonicNow + time
        tryNext()
    }

    /// Gives up; `completion` is not called.
    package func cancel() {
        completion = nil
        attempt.take()?.cancel()
    }

    private func tryNext() {
        let share = deadline.since(loop.monotonicNow) / UInt64(untried.count)
        attempt = TCPAttempt(loop: loop, to: untried.removeFirst(), time: share) { [self] result in
            attempt = nil
            guard case .failure(let error) = result else { return completion.take()?(result) ?? () }
            // A refusal shows that nothing is listening, unless another address timed out.
            let telling = [failure, error].compactMap(\.self)
            let worst = telling.first(where: \.isTimedOut) ?? telling.first(where: \.isRefused) ?? error
            failure = worst
            if untried.isEmpty { completion.take()?(.failure(worst)) } else { tryNext() }
        }
    }
}

/// The connection to one address.
@safe
private final class TCPAttempt {
    private let connection: TCPConnection
    private let address: SocketAddress
    /// Nil once it has been called or the attempt was cancelled.
    private var completion: ((Result<TCPConnection, UVError>) -> Void)?
    private var timer: LoopTimer?

    init(
        loop: EventLoop, to address: SocketAddress, time: Interval,
        completion: @escaping (Result<TCPConnection, UVError>) -> Void
    ) {
        self.address = address
        self.completion = completion
        connection = TCPConnection(unconnectedOf: loop)
        var outcome = UV_ETIMEDOUT.rawValue
        timer = LoopTimer(loop: loop) { [self] in finish(outcome) }
        let request = UnsafeMutablePointer<uv_connect_t>.allocate(capacity: 1)
        unsafe request.pointee.data = unsafe Unmanaged.passRetained(self).toOpaque()
        let handle = unsafe connection.handle
        let status = unsafe address.withPointer { target in
            unsafe uv_tcp_connect(request, handle, target) { request, status in
                let dial = unsafe Unmanaged<TCPAttempt>.fromOpaque(request!.pointee.data).takeRetainedValue()
                unsafe request!.deallocate()
                dial.finish(status)
            }
        }
        if status == 0 {
            timer?.start(after: time)
        } else {
            unsafe Unmanaged<TCPAttempt>.fromOpaque(request.pointee.data).release()
            unsafe request.deallocate()
            outcome = status
            timer?.start(after: .zero)
        }
    }

    func cancel() {
        guard completion != nil else { return }
        stop()
        connection.closeHandle()
    }

    private func finish(_ status: Int32) {
        guard let completion else { return }
        stop()
        guard status == 0 else {
            connection.closeHandle()
            return completion(.failure(UVError(operation: "cannot connect to \(address)", code: status)))
        }
        connection.noteConnected()
        completion(.success(connection))
    }

    private func stop() {
        completion = nil
        timer?.close()
        timer = nil
    }
}

extension UVError {
    package var isRefused: Bool { code == UV_ECONNREFUSED.rawValue }
    package var isTimedOut: Bool { code == UV_ETIMEDOUT.rawValue }
}
