import Host
import Reactor

/// Streams the state of the cluster to open dashboards. Each document is written once for all clients of all loops, and
/// none is written while there are no clients.
final class LiveStreams: @unchecked Sendable {
    // Used on the first loop only; each of `streams` on its own loop.

    private var oneLoop = OneLoop()
    private let loops: [EventLoop]
    private let streams: [EventStreams]
    /// Indexes of loops with clients. One whose last client has left is removed with the next event.
    private var watched: Set<Int> = []
    /// Events so far.
    private var count: UInt64 = 0

    /// `start`: names this start of the node.
    init(_ group: LoopGroup, start: UInt64) {
        loops = group.loops
        // A client that reconnects needs the latest state, not the events it missed.
        streams = group.loops.map { EventStreams(loop: $0, start: start, keeping: 1) }
    }

    var isWatched: Bool { !watched.isEmpty }

    func send(_ text: String) {
        oneLoop.assertSame()
        count += 1
        let event = ClusterEventLog.Entry(number: count, name: "figures", data: text)
        for (index, loop) in loops.enumerated() {
            loop.executeHereOrThere { [self] in
                streams[index].send(event)
                guard streams[index].isEmpty else { return }
                loops[0].executeHereOrThere { [self] in watched.remove(index) }
            }
        }
    }

    /// Call on the loop of `exchange`. `text`: the latest document.
    func answer(_ exchange: HTTPExchange, isDraining: Bool, _ text: String) {
        let index = exchange.loop.index
        streams[index].answer(exchange, isDraining: isDraining, snapshot: text)
        loops[0].executeHereOrThere { [self] in watched.insert(index) }
    }

    /// Ends all streams, because the node stops.
    func end() {
        for (index, loop) in loops.enumerated() { loop.executeHereOrThere { [self] in streams[index].end() } }
    }
}

extension LiveStreams {
    /// `GET /v1/metrics/figures`: a single document.
    static let once: APIRoute.Handler = { service, exchange, _ in
        let home = service.loop
        MetricsService.of(service.node).liveDocument { text in
            home.executeHereOrThere {
                guard exchange.isAnswerable else { return }
                MetricsHandlers.answer(exchange, text.utf8.span)
            }
        }
    }

    /// `GET /v1/metrics/stream`
    static let handle: APIRoute.Handler = { service, exchange, _ in
        let (node, home) = (service.node, service.loop)
        let metrics = MetricsService.of(node)
        metrics.liveDocument { text in
            home.executeHereOrThere {
                guard exchange.isAnswerable else { return }
                metrics.live.answer(exchange, isDraining: node.isDraining, text)
            }
        }
    }
}
