package import Host
import Reactor
package import Settings
import Web

// Its rows of the tables of the node.
extension Metrics {
    package static let routes: [APIRoute] = ownRoutes + PageFiles.routes

    private static let ownRoutes: [APIRoute] = [
        APIRoute(Route(.post, "/v1/metrics/events", .reportMetricEvents, .anywhere(MetricsHandlers.events))) { _ in
            MetricEvents.bodyMax
        },
        APIRoute(Route(.get, "/v1/metrics/application", .getApplicationActivity, .anywhere(ActivityReport.handle))),
        APIRoute(Route(.get, "/v1/metrics/errors", .listReportedErrors, .anywhere(ErrorReport.handle))),
        APIRoute(Route(.get, "/v1/metrics/history", .getMetricHistory, .anywhere(HistoryReport.handle))),
        APIRoute(Route(.get, "/v1/metrics/figures", .getFigures, .anywhere(LiveStreams.once))),
        APIRoute(Route(.get, "/v1/metrics/stream", .streamFigures, .anywhere(LiveStreams.handle))),
        APIRoute(Route(.get, "/v1/metrics/timeline", .getTimeline, .anywhere(TimelineHandlers.handle))),
        RedisSummary.route,
        APIRoute(Route(.get, "/api/admin/metrics", .getMetricsSummary, .anywhere(MetricsHandlers.summary))),
        APIRoute(Route(.get, "/api/health", .getHealth, .anywhere(HealthHandlers.health))),
        APIRoute(Route(.get, "/", .getPage, .anywhere(PlainPage.handle))),
        APIRoute(Route(.get, "/metrics", .getPrometheusMetrics, .anywhere(MetricsHandlers.page))),
    ]

    /// Series that a node has at most, whatever its settings say: 235 MiB.
    static let seriesCeiling = 10_000

    package static let settings: [Setting] = [
        Setting(
            "metrics.seriesMax", \.seriesMax, .number(1...10_000_000), .live,
            """
            Separate series of application metrics, 24 KiB each. Further ones are counted together as `other`. \
            Values above \(seriesCeiling) count as \(seriesCeiling).
            """)
    ]
}
