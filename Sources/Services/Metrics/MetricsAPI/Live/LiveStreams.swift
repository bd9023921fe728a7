import Host
import Reactor
import Web

/// The open dashboards of one loop. `Metrics` writes each document once for all loops, and none while no loop has a
/// client.
final class LiveStreams: LoopPart {
    private let loop: EventLoop
    private let metrics: Metrics
    private let streams: EventStreams

    /// `start`: names this start of the node.
    init(_ loop: EventLoop, metrics: Metrics, start: UInt64) {
        self.loop = loop
        self.metrics = metrics
        // A client that reconnects needs the latest state, not the events it missed.
        streams = EventStreams(loop: loop, start: start, keeping: 1)
    }

    static func of(_ loop: EventLoop) -> LiveStreams { LoopParts.of(loop)[LiveStreams.self] }

    func send(_ event: ClusterEventLog.Entry) {
        streams.send(event)
        if streams.isEmpty { metrics.tell { [loop] in $0.watchedLoops.remove(loop.index) } }
    }

    /// Ends all streams, because the node stops.
    func end() { streams.end() }

    /// `text`: the latest document.
    private func answer(_ exchange: HTTPExchange, isDraining: Bool, _ text: String) {
        streams.answer(exchange, isDraining: isDraining, snapshot: text)
        metrics.tell { [loop] in $0.watchedLoops.insert(loop.index) }
    }
}

extension LiveStreams {
    /// `GET /v1/metrics/figures`: a single document.
    static let once: APIRoute.Handler = { service, exchange, _ in
        service.loop.run { [node = service.node] in
            let text = await Metrics.of(node).liveDocument()
            if exchange.isAnswerable { exchange.answer(json: text.utf8.span) }
        }
    }

    /// `GET /v1/metrics/stream`
    static let handle: APIRoute.Handler = { service, exchange, _ in
        service.loop.run { [node = service.node] in
            let text = await Metrics.of(node).liveDocument()
            if exchange.isAnswerable { of(exchange.loop).answer(exchange, isDraining: node.isDraining, text) }
        }
    }
}
