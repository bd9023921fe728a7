package import Cluster
package import Reactor
package import Web

/// One loop's metrics, read on that loop during a scrape.
package struct LoopReading: Sendable {
    package let loop: LoopStatistics
    package let connections: Int
    package let requests: RequestMetrics
    /// The links to other nodes. Empty except on the first loop.
    package let links: [(peer: NodeID, kind: LinkKind, statistics: LinkStatistics)]

    // Services add the rest. A node's figure is the sum over its loops.

    package var keys = 0
    /// Bytes.
    package var memoryUsed = 0
    package var memoryBudget = 0
    /// Connections to the ports of services.
    package var clients = 0
    /// Metrics that always describe this node alone, even when other metrics cover the whole cluster.
    package var families: [MetricFamily] = []

    init(of loop: EventLoop) {
        let parts = LoopParts.of(loop)
        self.loop = loop.statistics
        connections = loop.connectionCount
        requests = parts.api.metrics
        links = loop.index == 0 ? parts.nodeCluster.linkStatistics : []
        for part in parts.services { part.add(to: &self) }
    }

    /// Reads every loop.
    package static func gather(_ node: NodeContext) async -> [LoopReading] {
        await node.loopSet.gather { LoopReading(of: $0) }
    }
}

// Families that both the node and its services have samples in.
extension MetricFamily {
    package static let conditions = MetricFamily(
        MetricName.condition, .gauge, "1 while this condition needs attention.", merging: .highest)
    package static let droppedClients = MetricFamily(
        "tribe_clients_dropped_total", .counter, "Clients disconnected because they did not read their output.")
}
