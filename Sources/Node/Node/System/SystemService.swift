import Host
import Reactor
import Web

/// The routes about the node and its cluster.
actor SystemService: NodeService {
    nonisolated let loop: EventLoop
    /// Nil if the node has nothing to reload.
    var settingsKeeper: SettingsKeeper?

    static let routes: [APIRoute] = ownRoutes + ClientFiles.routes

    private static let ownRoutes: [APIRoute] = [
        APIRoute(Route(.get, "/livez", .getLiveness, .anywhere(SystemHandlers.livez))),
        APIRoute(Route(.get, "/readyz", .getReadiness, .anywhere(SystemHandlers.readyz))),
        APIRoute(Route(.get, "/openapi.json", .getOpenAPIDocument, .anywhere(SystemHandlers.openAPI))),
        APIRoute(Route(.get, "/v1/cluster", .getCluster, .anywhere(ClusterHandlers.members))),
        APIRoute(Route(.get, "/v1/cluster/partitions", .getPartitions, .anywhere(ClusterHandlers.partitions))),
        APIRoute(Route(.get, "/v1/cluster/status", .getClusterStatus, .anywhere(ClusterHandlers.status))),
        APIRoute(Route(.get, "/v1/audit", .getAudit, .anywhere(AuditHandlers.list))),
        APIRoute(Route(.get, "/v1/events", .streamEvents, .anywhere(ClusterHandlers.events))),
        APIRoute(Route(.post, "/v1/cluster/reload", .reloadSettings, .anywhere(SystemHandlers.reload))),
        APIRoute(Route(.post, "/v1/nodes/{id}/drain", .drainNode, .anywhere(ClusterHandlers.drain))),
        APIRoute(Route(.post, "/v1/nodes/{id}/undrain", .undrainNode, .anywhere(ClusterHandlers.undrain))),
        APIRoute(Route(.get, "/v1/errors/{code}", .explainError, .anywhere(SystemHandlers.errorPage))),
    ]

    init(_ start: ServiceStart) { loop = start.loopSet.loops[0] }
}
