import MetricsEngine
import Web

/// Turns application reports into metrics for `/metrics`, alerts and health, for one node or the whole cluster.
struct ApplicationFamilies {
    private let figures: ApplicationFigures
    private let series: [SeriesFigures]

    init(_ figures: ApplicationFigures, _ series: [SeriesFigures]) {
        self.figures = figures
        self.series = series
    }

    var all: [MetricFamily] {
        lastMinute + queries
            + calls(.request, "tribe_app_request", label: "route", "requests that applications served")
            + calls(.operation, "tribe_app_operation", label: "operation", "calls to other services")
            + named
    }

    private var lastMinute: [MetricFamily] {
        func gauge(_ name: String, _ help: String, _ value: Double) -> MetricFamily {
            MetricFamily(name, .gauge, help, value, merging: .highest)
        }
        var percentiles = MetricFamily(
            MetricName.appResponseSeconds, .summary, "Response time of the last minute, by percentile.",
            merging: .highest)
        for (name, share) in [("0.5", 0.5), ("0.95", 0.95), ("0.99", 0.99)] {
            percentiles.add(figures.durations.percentile(share) / 1e6, ("quantile", name))
        }
        return [
            gauge(MetricName.appRequestsPerMinute, "Requests in the last minute.", Double(figures.requests.count)),
            gauge(
                MetricName.appErrorsPerMinute,
                "Failed requests or reported errors in the last minute, whichever are more.",
                Double(figures.errorsPerMinute)),
            gauge(
                "tribe_app_error_ratio", "Share of requests that failed in the last minute, 0 to 1.",
                figures.errorRate),
            gauge(
                MetricName.appResponseAverageSeconds, "Average response time of the last minute.",
                figures.requests.average / 1e6),
            percentiles,
            gauge(
                "tribe_app_active_users", "Distinct users in the last five minutes.", figures.users.estimate.rounded()),
        ]
    }

    private var queries: [MetricFamily] {
        let queries = figures.totals.queries
        return [
            MetricFamily("tribe_app_queries_total", .counter, "Database queries of applications.", queries.count),
            MetricFamily(
                "tribe_app_slow_queries_total", .counter, "Database queries that took a second or more.", queries.errors
            ),
            MetricFamily(
                "tribe_app_query_seconds_total", .counter, "Total duration of database queries.", queries.sum / 1e6),
            MetricFamily(
                "tribe_app_errors_total", .counter, "Errors that applications reported.", figures.totals.errors),
        ]
    }

    private func calls(_ kind: SeriesKey.Kind, _ name: String, label: String, _ what: String) -> [MetricFamily] {
        var all = MetricFamily(name + "s_total", .counter, "The \(what).")
        var errors = MetricFamily(name + "_errors_total", .counter, "Failed \(what).")
        var seconds = MetricFamily(name + "_seconds_total", .counter, "Time taken by \(what).")
        for series in series where series.key.kind == kind {
            all.add(series.total.count, (label, series.key.name))
            errors.add(series.total.errors, (label, series.key.name))
            seconds.add(series.total.sum / 1e6, (label, series.key.name))
        }
        return all.samples.isEmpty ? [] : [all, errors, seconds]
    }

    /// Metrics that applications made up: what they are called is a label, so that no name is lost or stands for two.
    private var named: [MetricFamily] {
        var counters = MetricFamily("tribe_app_counter_total", .counter, "Counters of applications.")
        var gauges = MetricFamily("tribe_app_gauge", .gauge, "Gauges of applications: the value reported last.")
        var timings = MetricFamily("tribe_app_timings_total", .counter, "Timings of applications.")
        var seconds = MetricFamily("tribe_app_timing_seconds_total", .counter, "Total duration of custom timings.")
        for series in series {
            let labels = [(Self.nameLabel, series.key.name)] + series.key.labels.map { ($0.name, $0.value) }
            func add(_ value: MetricFamily.Value, to family: inout MetricFamily) {
                family.samples.append(MetricFamily.Sample(labels: labels, value: value))
            }
            switch series.key.kind {
            case .counter: add(.real(series.total.sum), to: &counters)
            case .gauge: add(.real(series.value), to: &gauges)
            case .timing:
                add(.integer(Int(clamping: series.total.count)), to: &timings)
                add(.real(series.total.sum / 1e6), to: &seconds)
            case .request, .operation: break
            }
        }
        return [counters, gauges, timings, seconds].filter { !$0.samples.isEmpty }
    }

    /// Labels of applications have other names.
    static let nameLabel = "metric"
}
