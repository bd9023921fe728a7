import BreakerEngine
package import Host
package import Reactor
package import Settings
import Web

// Its rows of the tables of the node.
extension BreakerRegistry {
    package static let routes: [APIRoute] = [
        APIRoute(Route(.get, "/v1/breakers", .listBreakers, .anywhere(BreakerList.handle))),
        APIRoute(Route(.put, "/v1/breakers/{name}", .setBreaker, .anywhere(OperatorHandlers.set))),
        APIRoute(Route(.post, "/v1/breakers/{name}/reset", .resetBreaker, .anywhere(OperatorHandlers.reset))),
        APIRoute(Route(.post, "/v1/breakers/{name}/open", .openBreaker, .anywhere(OperatorHandlers.open))),
        APIRoute(Route(.post, "/v1/breakers/{name}/close", .closeBreaker, .anywhere(OperatorHandlers.close))),
        APIRoute(Route(.post, "/v1/breakers/{name}/disable", .disableBreaker, .anywhere(OperatorHandlers.disable))),
        APIRoute(Route(.post, "/v1/breakers/{name}/observe", .observeBreaker, .anywhere(OperatorHandlers.observe))),
        APIRoute(Route(.get, "/v1/breakers/stream", .streamBreakers, .anywhere(BreakerHandlers.stream))),
        APIRoute(Route(.get, "/api/admin/circuit-breakers", .getBreakerStates, .anywhere(OperatorHandlers.states))),
        APIRoute(Route(.post, "/api/admin/circuit-breakers", .actOnBreakers, .anywhere(OperatorHandlers.act))),
        APIRoute(Route(.get, "/v1/breakers/{name}", .getBreaker, .anywhere(BreakerHandlers.show))),
        APIRoute(Route(.post, "/v1/breakers/{name}/acquire", .acquireCall, .anywhere(BreakerHandlers.acquire))),
        APIRoute(Route(.post, "/v1/breakers/{name}/report", .reportCalls, .anywhere(BreakerHandlers.report))) { _ in
            reportBytesMax
        },
    ]

    private static let reportBytesMax = 1 << 20

    package static let settings: [Setting] = [
        Setting(
            "breakers.max", \.breakersMax, .number(1...1_000_000), .live,
            "Circuit breakers in the cluster. Beyond that, closed ones unused for longest are removed.")
    ]

    /// The states of all breakers, for documents of the whole node.
    package nonisolated func section(_ name: String, on loop: EventLoop) -> [UInt8]? {
        guard name == "circuitBreakers" else { return nil }
        var json = JSONWriter(capacity: 1_024)
        json.object { json in
            for breaker in LoopBreakers.of(loop).all {
                json.object(breaker.status.name) { json in
                    json.member("state", breaker.status.state.word.uppercased())
                    json.member("failures", Int(breaker.status.verdict.counts.failures))
                }
            }
        }
        return json.bytes
    }
}
