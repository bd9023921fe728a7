import Cluster
import Reactor

extension SettingsTable {
    static let limits: [Setting] = [
        Setting(
            "limits.connections", \.limits.connections, .number(1...1_000_000), .live,
            "Open connections, for HTTP and Redis each. "
                + "One takes a descriptor, and 1 to 2 KiB while idle, or 20 with TLS."),
        Setting(
            "limits.headerMax", \.limits.headerMax, .size(1_024...65_535), .live,
            "Size of the head of a request, for new connections."),
        Setting(
            "limits.fieldsMax", \.limits.fieldsMax, .number(1...254), .live,
            "Number of header fields, for new connections."),
        Setting(
            "limits.uriMax", \.limits.uriMax, .size(64...65_535), .live,
            "Length of the URL, for new connections; at most `headerMax`."),
        Setting(
            "limits.headerTimeout", \.limits.headerTime, .time(), .live,
            "Time for a client to send the head of a request. A slow one occupies a connection for that long."),
        Setting(
            "limits.bodyRateMin", \.limits.bodyRateMin, .size(1...1 << 40), .live,
            "Slowest speed per second at which a client may send a body or read a response."),
        Setting(
            "limits.idleTimeout", \.limits.idleTime, .time(), .live,
            "How long a connection may stay idle, or a response unread. A longer time saves reconnects."
        ),
        Setting(
            "limits.requestTimeout", \.limits.requestTime, .time(), .live,
            "Time to answer a complete request. Clients can ask for less."),
        Setting(
            "limits.pipelineMax", \.limits.pipelineMax, .number(1...1_000_000), .live,
            "Unanswered requests per connection. The node reads no more until some are answered."),
        Setting(
            "limits.outputMax", \.outputMax, .size(64 << 10...1 << 40), .live,
            "Unread messages per subscriber, or replies per Redis pipeline. All together may hold twice that."),
        Setting(
            "limits.drainDelay", \.drainDelay, .time(.zero ... .hours(1)), .live,
            "How long a stopping node keeps serving, so that load balancers notice. Restarts take that much longer."),
        Setting(
            "limits.drainTimeout", \.limits.drainTime, .time(), .live,
            "How long a stopping node waits for other nodes to take over, and then for open requests."),
        Setting(
            "limits.upstashBodyMax", \.upstashBodyMax, .size(1...NodeSettings.valueMaxCeiling), .live,
            "Size of a request with Redis commands over HTTP."),
    ]

    static let membership: [Setting] = [
        Setting(
            "membership", \.membership.profile, .anyWord, .live,
            """
            Timing of failure detection: `lan`, or `local` for nodes on one machine, which is faster. An object with \
            the settings below changes single values of `lan`.
            """),
        Setting(
            "membership.heartbeat", \.membership.heartbeat, .time(.milliseconds(10) ... .seconds(10)), .live,
            default: "250ms; `local`: 100ms",
            "Interval of heartbeats. Shorter intervals detect failures sooner and cost more traffic."),
        Setting(
            "membership.suspectAfter", \.membership.suspectAfter, .time(.milliseconds(20) ... .minutes(10)), .live,
            default: "4 × heartbeat",
            "Silence after which a node is suspect. A shorter time also suspects slow nodes."),
        Setting(
            "membership.unreachableMin", \.membership.unreachableMin, .time(.milliseconds(30) ... .minutes(10)), .live,
            default: "10 × heartbeat", "Silence after which a node is unreachable if several others confirm it."),
        Setting(
            "membership.unreachableMax", \.membership.unreachableMax, .time(.milliseconds(30) ... .minutes(10)), .live,
            default: "16 × heartbeat", "Silence after which a node is unreachable if no other confirms it."),
        Setting(
            "membership.stallMax", \.membership.stallMax, .time(.milliseconds(10) ... .minutes(1)), .live,
            default: "2 × heartbeat", "A node whose own loop was blocked for longer does not accuse others."),
        Setting(
            "membership.exchange", \.membership.exchangeInterval, .time(.seconds(1) ... .minutes(10)), .live,
            "How often nodes compare everything they know about members."),
        Setting(
            "membership.indirectProbes", \.membership.indirectProbes, .number(0...16), .live,
            "Nodes that are asked to reach a silent one."),
        Setting(
            "membership.allPairsMax", \.membership.allPairsMax, .number(1...1_000), .live,
            "Up to this many nodes, all pairs exchange heartbeats. Larger clusters probe at random."),
    ]
}
