import MetricsEngine
import Web

/// Tells alerts which outboxes are stuck. An outbox is a table of jobs in an application's own database, so a node
/// knows of it only through the gauges that its relays report.
enum OutboxLateness {
    private static let databaseLabel = "database"
    /// By gauge: the highest value of a sound outbox.
    private static let limits: [String: Double] = ["outbox_oldest_seconds": 60, "outbox_parked": 0]

    /// `series` must be those of the whole cluster, because one node's gauges may be outdated.
    static func flags(of series: [SeriesFigures]) -> MetricFamily {
        var isLate: [String: Bool] = [:]
        for figures in series where figures.key.kind == .gauge {
            guard let limit = limits[figures.key.name],
                let database = figures.key.labels.first(where: { $0.name == databaseLabel })?.value
            else { continue }
            isLate[database] = isLate[database] == true || figures.value > limit
        }

        var family = MetricFamily(
            MetricName.appOutboxLate, .gauge, "1 while an outbox has a parked row, or one that is over a minute old.",
            merging: .highest)
        for database in isLate.keys.sorted() { family.add(isLate[database] == true ? 1 : 0, (databaseLabel, database)) }
        return family
    }
}
