import Reactor

/// One client that hears of events. Used on its loop.
///
/// It begins with `reset` and how things are, or, if the client names where another stream of this node ended
/// (`Last-Event-ID`), with what happened since. A client that leaves a mebibyte unread is disconnected; it comes back
/// and resumes.
final class ClusterEventStream {
    private let didEnd: (ClusterEventStream) -> Void
    private var stream: HTTPResponseStream?

    /// How long a client waits before it reconnects, in milliseconds.
    static let retryTime = 1_000

    init(didEnd: @escaping (ClusterEventStream) -> Void) { self.didEnd = didEnd }

    /// Begins the answer to `exchange`, which ends with its client.
    func open(_ exchange: HTTPExchange, log: ClusterEventLog, snapshot: @autoclosure () -> String) {
        exchange.endWithClient { [self] in end() }
        let head = exchange.head
        var missed: ArraySlice<ClusterEventLog.Entry>?
        if let id = head[.lastEventID] { missed = log.entries(after: id) }
        let response = exchange.respond(.ok)
        response.headers("Content-Type: text/event-stream\r\nCache-Control: no-store\r\n")
        response.headers("X-Content-Type-Options: nosniff\r\nX-Accel-Buffering: no\r\n")
        let stream = response.stream()
        self.stream = stream
        stream.send("retry: \(Self.retryTime)\n\n".utf8.span)
        if let missed {
            for entry in missed {
                stream.sendEvent(name: entry.name, id: log.id(entry.number), data: entry.data)
            }
        } else {
            stream.sendEvent(name: "reset", id: log.latestID, data: snapshot())
        }
    }

    /// `event`: already formatted.
    func send(_ event: Span<UInt8>) { stream?.send(event) }

    func sendHeartbeat() { stream?.sendHeartbeat() }

    /// The client is gone, or is to be sent nothing more.
    func end() {
        guard let stream else { return }
        self.stream = nil
        didEnd(self)
        stream.finish()
    }
}
