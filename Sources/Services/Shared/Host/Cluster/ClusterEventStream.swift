import Reactor

/// One client's stream of events. Used on its loop.
///
/// The stream begins with a `reset` event that carries the current state. A client that resumes an earlier stream of
/// this node (`Last-Event-ID`) gets the events that it missed instead. A client that leaves a mebibyte unread is
/// disconnected; it then reconnects and resumes.
final class ClusterEventStream {
    private let didEnd: (ClusterEventStream) -> Void
    private var stream: HTTPResponseStream?

    /// How long a client waits before it reconnects, in milliseconds.
    static let retryTime = 1_000

    init(didEnd: @escaping (ClusterEventStream) -> Void) { self.didEnd = didEnd }

    /// Starts the response to `exchange`. The stream ends when the client disconnects.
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
