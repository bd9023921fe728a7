import Synchronization

/// The limits of an HTTP server (`limits` in docs/settings.md).
package struct HTTPServerLimits: Sendable {
    /// Limits on a head's size in bytes, its number of fields, and its target's size in bytes.
    package var headerMax = 16 << 10
    package var fieldsMax = 100
    package var uriMax = 8 << 10
    /// The node-wide connection limit. Further connections get a 503.
    package var connections = 10_000
    /// How many connections per loop may be getting that 503 at once. Any more are closed silently, so that the
    /// responses cannot be used to overload the node.
    package var turnedAway = 512
    /// The time allowed for a head, from its first byte or from the connect.
    package var headerTime = Interval.seconds(10)
    /// The minimum rate, in bytes per second, at which a client must send a body or read its output.
    package var bodyRateMin = 1_024
    /// How long a client may idle between requests, or go without reading its answer.
    package var idleTime = Interval.seconds(75)
    /// The time allowed between a complete request and its answer.
    package var requestTime = Interval.seconds(5)
    /// The most unanswered requests per connection.
    package var pipelineMax = 1_024
    /// How long an idle connection stays open for another request during a drain.
    package var drainIdleTime = Interval.milliseconds(500)
    /// How long a drain waits for requests in flight.
    package var drainTime = Interval.seconds(30)

    package init() {}

    var output: OutputLimits { OutputLimits(rateMin: bodyRateMin, stillTime: idleTime) }

    var gate: HTTPLimits { HTTPLimits(headerMax: headerMax, fieldsMax: fieldsMax, uriMax: uriMax) }
}

/// An HTTP/1.1 server on every loop of a group, listening on one port.
package final class HTTPServer: Sendable {
    package let address: SocketAddress
    /// The limits at startup.
    package let limits: HTTPServerLimits
    private let loopSet: LoopSet
    private let loopServers: [HTTPLoopServer]
    private let drainFlag: DrainFlag

    /// Listens on the address of `claim`, with a separate service on each loop. Do not call it on a loop.
    package init(
        loopSet: LoopSet, claim: PortClaim, limits: HTTPServerLimits, tls: TLSContext? = nil, budget: any MemoryBudget,
        service: @escaping @Sendable (EventLoop) -> any HTTPService
    ) throws {
        let connections = SharedCount()
        let drainFlag = DrainFlag()
        self.drainFlag = drainFlag
        address = claim.address
        self.limits = limits
        self.loopSet = loopSet
        var servers: [HTTPLoopServer] = []
        do {
            for loop in loopSet.loops {
                let server = try loop.wait {
                    try HTTPLoopServer(
                        loop: loop, claim: claim, limits: limits, tls: tls, budget: budget, connections: connections,
                        drainFlag: drainFlag, service: service(loop))
                }
                servers.append(server)
            }
        } catch {
            for server in servers { server.loop.wait { server.drain { _ in } } }
            throw error
        }
        loopServers = servers
    }

    /// Makes answers close their connections from now on, while the server keeps running. Thread-safe.
    package func announceDrain() { drainFlag.set() }

    /// Sends new limits to every loop. Thread-safe.
    package func adopt(_ limits: HTTPServerLimits) {
        for server in loopServers {
            server.loop.execute { server.adopt(limits) }
        }
    }

    /// Sets the TLS context for new connections, or plaintext if nil. Thread-safe.
    package func setTLSContext(_ context: TLSContext?) {
        for server in loopServers { server.loop.execute { server.tls = context } }
    }

    /// Stops accepting, lets requests in flight finish, and calls `completion` on the first loop when every connection
    /// is closed, or when `limits.drainTime` has passed and the rest were cut. Thread-safe.
    package func drain(completion: @escaping @Sendable (_ cut: Int) -> Void) {
        let first = loopSet.loops[0]
        let servers = loopServers
        announceDrain()
        let pending = Collected<Int>(from: servers.count) { completion($0.reduce(0, +)) }
        for server in servers {
            server.loop.execute {
                server.drain { cut in
                    first.execute { pending.add([cut]) }
                }
            }
        }
    }
}

/// Tells all loops that the server is draining or is about to.
final class DrainFlag: Sendable {
    private let flag = Atomic<Bool>(false)

    var isSet: Bool { flag.load(ordering: .relaxed) }

    func set() { flag.store(true, ordering: .relaxed) }
}
