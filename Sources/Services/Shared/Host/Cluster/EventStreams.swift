package import Reactor
import Web

/// One loop's subscribers to server-sent events, and a log of the latest events. Used on its loop.
package final class EventStreams {
    private let loop: EventLoop
    private var log: ClusterEventLog
    private var streams: [ObjectIdentifier: ClusterEventStream] = [:]
    private var heartbeat: LoopTimer?

    /// The maximum number of streams per loop.
    static let countMax = 1_000
    private static let heartbeatInterval = Interval.seconds(15)

    /// `start` identifies this run of the node. `keeping` is how many events a client can catch up on.
    package init(loop: EventLoop, start: UInt64, keeping: Int = ClusterEventLog.entriesMax) {
        self.loop = loop
        log = ClusterEventLog(start: start, entriesMax: keeping)
    }

    package var isEmpty: Bool { streams.isEmpty }

    package func send(_ event: ClusterEventLog.Entry) {
        log.append(event)
        guard !streams.isEmpty else { return }
        // Formatted once for all clients. The data is JSON without line breaks.
        let text = Array("event: \(event.name)\nid: \(log.id(event.number))\ndata: \(event.data)\n\n".utf8)
        for stream in Array(streams.values) { stream.send(text.span) }
    }

    /// Streams events until the client leaves. `snapshot` is the current state, for clients that cannot resume.
    package func answer(_ exchange: HTTPExchange, isDraining: Bool, snapshot: @autoclosure () -> String) {
        guard !isDraining else { return exchange.respond(.draining, "The node is stopping.") }
        guard exchange.head.method != .head else {
            let response = exchange.respond(.ok)
            response.headers("Content-Type: text/event-stream\r\nCache-Control: no-store\r\n")
            return response.finish(body: "")
        }
        guard streams.count < Self.countMax else {
            return exchange.respond(
                .overloaded, "Too many event streams are open: the limit is \(Self.countMax) per loop.")
        }

        let stream = ClusterEventStream { [unowned self] in didEnd($0) }
        streams[ObjectIdentifier(stream)] = stream
        startHeartbeat()
        stream.open(exchange, log: log, snapshot: snapshot())
    }

    /// Ends all streams, which would otherwise keep a stopping node waiting.
    package func end() { for stream in Array(streams.values) { stream.end() } }

    private func didEnd(_ stream: ClusterEventStream) {
        streams[ObjectIdentifier(stream)] = nil
        guard streams.isEmpty else { return }
        heartbeat?.close()
        heartbeat = nil
    }

    private func startHeartbeat() {
        guard heartbeat == nil else { return }
        let timer = LoopTimer(loop: loop) { [unowned self] in
            for stream in Array(streams.values) { stream.sendHeartbeat() }
        }
        timer.start(after: Self.heartbeatInterval, every: Self.heartbeatInterval)
        heartbeat = timer
    }
}
