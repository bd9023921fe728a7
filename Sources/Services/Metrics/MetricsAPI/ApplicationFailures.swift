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
            family.add(figures.run.isFailing(at: now) ? 1 : 0, label(of: figures.key))
        }
        return family
    }

    /// One node's words for the rules `only-failing` and `errors`. `report` must have its series.
    static func details(of store: ApplicationMetrics, _ report: NodeReport, at now: Moment) -> MetricFamily {
        var details = MetricFamily.alertDetails
        let errors = store.errorGroups
        let byName = Dictionary(errors.map { ($0.route, $0) }) { newest, _ in newest }
        for figures in report.series where figures.key.hasRuns {
            guard let error = byName[figures.key.name], error.last > figures.run.succeededAt else { continue }
            details.add(
                detail: text(of: error), rank: Int(error.last.milliseconds), to: flagName, label(of: figures.key))
        }

        let worst = store.worstRoute(at: now)
        let route = worst.map { "most at \(ForeignText.line($0))" }
        let recent = errors.filter { $0.last + .minutes(1) > now.wall }
        let latest = (recent.first { $0.route == worst } ?? recent.first).map(text)
        let words = [route, latest].compactMap(\.self).joined(separator: ", ")
        let count = Int(clamping: report.application.errorsPerMinute)
        if !words.isEmpty { details.add(detail: words, rank: count, to: MetricName.appErrorsPerMinute) }
        return details
    }

    private static func label(of key: SeriesKey) -> (String, String) {
        (key.kind == .request ? "route" : "operation", key.name)
    }

    private static func text(of error: ErrorGroup) -> String {
        "latest error: " + ForeignText.error(error.kind, message: error.example)
    }
}
