import Cluster
import MetricsEngine
import Reactor
import Web

/// Tells alerts which routes and operations fail, and why.
enum ApplicationFailures {
    static let ruleName = "only-failing"
    static let flagName = MetricName.appFailing

    /// `series` must be those of the whole cluster, because a success at any node ends a run.
    static func flags(of series: [SeriesFigures], at now: WallTime) -> MetricFamily {
        var family = MetricFamily(flagName, .gauge, "1 while a route or an operation only fails.", merging: .highest)
        for figures in series where figures.key.hasRuns {
            family.add(figures.runs.isFailing(at: now) ? 1 : 0, label(of: figures.key))
        }
        return family
    }

    /// One node's words for the rules `only-failing` and `errors`. `report` must have its series.
    static func details(of store: ApplicationMetrics, _ report: NodeReport, at now: Moment) -> MetricFamily {
        var details = MetricFamily.alertDetails
        let errors = store.errorGroups
        let byName = Dictionary(errors.map { ($0.route, $0) }) { newest, _ in newest }
        for figures in report.series where figures.key.hasRuns {
            let (method, run) = figures.runs.latest
            let error = byName[figures.key.name].flatMap { $0.last > run.succeededAt ? $0 : nil }
            // Any node that knows the error outranks those that only know the method.
            let rank = error.map { Int($0.last.milliseconds) } ?? 1
            guard let (detail, brief) = words(method.map { "method \($0.rawValue)" }, error) else { continue }
            details.add(detail: detail, brief: brief, rank: rank, to: flagName, label(of: figures.key))
        }

        let worst = store.worstRoute(at: now)
        let route = worst.map { "most at \(ForeignText.line($0))" }
        let recent = errors.filter { $0.last + .minutes(1) > now.wall }
        let count = Int(clamping: report.application.errorsPerMinute)
        if let (detail, brief) = words(route, recent.first { $0.route == worst } ?? recent.first) {
            details.add(detail: detail, brief: brief, rank: count, to: MetricName.appErrorsPerMinute)
        }
        return details
    }

    private static func label(of key: SeriesKey) -> (String, String) {
        (key.kind == .request ? "route" : "operation", key.name)
    }

    /// Nil if there is nothing to say.
    private static func words(_ place: String?, _ error: ErrorGroup?) -> (detail: String, brief: String)? {
        guard let error else { return place.map { ($0, $0) } }
        let start = (place.map { $0 + ", " } ?? "") + "latest error: "
        return (
            start + ForeignText.error(error.kind, message: error.example),
            start + ForeignText.error(error.kind, message: "")
        )
    }
}
