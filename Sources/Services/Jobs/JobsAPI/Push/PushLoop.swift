import JobEngine
import Reactor

/// Signs and sends pushes on an event loop of their own. A TLS handshake takes milliseconds of processor time, and a
/// burst of them on the first loop could cause an election.
final class PushLoop: @unchecked Sendable {
    // The client and the tickets are used on `loop` only.

    private let loop: EventLoop
    private let callsMax: Int
    private lazy var client = HTTPClient(loop: loop, requestsMax: callsMax)
    private var tickets: [UInt64: HTTPClient.Ticket] = [:]

    init(index: Int, callsMax: Int) throws {
        loop = try EventLoop(index: index)
        self.callsMax = callsMax
    }

    /// Calls `completion` on the push loop, unless the call is aborted.
    ///
    /// - Parameter now: the cluster's time, which may differ from this machine's.
    func send(
        _ number: UInt64, _ call: PushCall, _ keys: PushKeys, _ addresses: AddressGuard, at now: WallTime,
        completion: @escaping @Sendable (Settlement.Outcome) -> Void
    ) {
        loop.execute { [self] in
            guard var request = call.request(keys, at: now) else { return completion(.noTarget) }
            request.objection = { addresses.objection(to: $0) }
            let began = loop.monotonicNow
            transfer(number, request, redirectsLeft: call.redirectsMax) { [self] result in
                completion(call.outcome(of: result, at: now + loop.monotonicNow.since(began)))
            }
        }
    }

    /// The redirects share the request's timeout.
    private func transfer(
        _ number: UInt64, _ request: HTTPTransfer.Request, redirectsLeft: Int,
        completion: @escaping (HTTPClient.Outcome) -> Void
    ) {
        let began = loop.monotonicNow
        tickets[number] = client.send(request) { [self] result in
            tickets[number] = nil
            guard redirectsLeft > 0, case .success(let response) = result,
                let url = response.redirect(within: request.url)
            else { return completion(result) }
            var next = request
            next.url = url
            next.timeout = max(1, request.timeout - Int(loop.monotonicNow.since(began).milliseconds))
            transfer(number, next, redirectsLeft: redirectsLeft - 1, completion: completion)
        }
    }

    func abort(_ number: UInt64) {
        loop.execute { [self] in tickets.removeValue(forKey: number).map(client.abort) }
    }
}

extension Settlement.Outcome {
    fileprivate static let noTarget = fail(
        JobError(kind: "no_target", message: "Its queue is for QStash messages, and this job has no URL."),
        retryIn: nil, isFinal: true)
}
