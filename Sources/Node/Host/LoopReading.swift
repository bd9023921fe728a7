import Cluster
import Reactor
import Services

/// What is read from one loop at a scrape, by a call on that loop.
struct LoopReading: Sendable {
    let loop: LoopStatistics
    let connections: Int
    let requests: RequestMetrics
    /// To other nodes; on the first loop.
    let links: [(peer: NodeID, kind: LinkKind, statistics: LinkStatistics)]

    // Services add the rest. A node's figure is the sum over its loops.

    var keys = 0
    /// Bytes.
    var memoryUsed = 0
    var memoryBudget = 0
    /// Connections to the ports of services.
    var clients = 0
    /// Metrics that describe this node alone, also where the others cover the cluster.
    var families: [MetricFamily] = []

    init(of loop: EventLoop) {
        let parts = LoopParts.of(loop)
        self.loop = loop.statistics
        connections = loop.connectionCount
        requests = parts.api.metrics
        links = loop.index == 0 ? parts.nodeCluster.linkStatistics : []
        for part in parts.services { part.add(to: &self) }
    }

    /// Reads every loop and calls `completion` on `loop`.
    static func gather(
        _ node: NodeContext, on loop: EventLoop, completion: @escaping @Sendable ([LoopReading]) -> Void
    ) {
        node.group.gather(on: loop, { LoopReading(of: $0) }, completion: completion)
    }
}

// Families that both the node and its services have samples in.
extension MetricFamily {
    static let conditions = MetricFamily("tribe_condition", .gauge, "1 while this condition needs attention.")
    static let droppedClients = MetricFamily(
        "tribe_clients_dropped_total", .counter, "Clients disconnected because they did not read their output.")
}
