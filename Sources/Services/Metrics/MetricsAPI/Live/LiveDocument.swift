import Cluster
import Host
import Reactor
import Replication
import Settings
import Web

/// The state of the whole cluster as JSON, as the dashboard gets it every second.
///
/// `metrics` has the same members as in `GET /api/admin/metrics`. Members that end in `Total` count since the nodes
/// started; clients subtract two documents to get a rate.
struct LiveDocument {
    let figures: ClusterFigures
    let health: Health
    let concerns: [Concern]
    let view: ClusterView
    let registry: RegistryView
    let time: WallTime

    func write(to json: inout JSONWriter) {
        json.object { json in
            json.member("time", time: time)
            json.member("node", view.snapshot.own.id.text)
            json.member("cluster", view.snapshot.roster.cluster)
            json.member("version", TribeVersion.text)
            json.object("health", writeHealth)
            concerns.write(to: &json)
            json.object("metrics", MetricsSummary(figures, breakers: nil).writeMetrics)
            json.object("cache", writeCache)
            json.array("databases", writeDatabases)
            json.array("queues", writeQueues)
            json.member("queuesComplete", figures.hasAllQueues)
            json.array("breakers", writeBreakers)
            json.array("members") { json in for member in view.snapshot.members { write(member, to: &json) } }
            json.member("moving", view.partitions.partitionCounts?.moving ?? 0)
            if let time = registry.lastBackup { json.member("lastBackupAt", time: time) }
            json.array("alerts") { AlertDocument.writeAlerts(registry, forAdmin: false, to: &$0) }
        }
    }

    private func writeHealth(to json: inout JSONWriter) {
        health.writeVerdict(to: &json)
        json.array("issues") { json in
            for check in health.checks {
                for issue in check.issues {
                    json.object { json in
                        json.member("check", check.name)
                        json.member("state", check.state.rawValue)
                        json.member("text", issue.text)
                        json.member("severity", issue.severity.rawValue)
                        if let rule = issue.rule { json.member("rule", rule) }
                        if let subject = issue.subject { json.member("subject", subject) }
                    }
                }
            }
        }
    }

    private func write(_ member: Member, to json: inout JSONWriter) {
        json.object { json in
            json.member("id", member.id.text)
            json.member("state", member.state.word)
            json.member("answers", figures.nodes[member.id] != nil)
            guard let vitals = figures.nodes[member.id] else { return }
            json.member("memoryUsed", vitals.residentBytes)
            json.member("memoryLimit", vitals.memoryLimit)
            let label = ("member", member.id.text)
            if let end = MetricFamily.value(MetricName.certificateEndTimeSeconds, label, in: figures.families) {
                json.member("certificateEndsAt", time: WallTime(milliseconds: UInt64(exactly: end * 1_000) ?? 0))
            }
            guard let disk = vitals.disk else { return }
            json.member("diskFree", disk.free)
            json.member("diskTotal", disk.total)
        }
    }

    private func writeCache(to json: inout JSONWriter) {
        json.member("readsPerMinute", figures.cacheReads)
        json.member("replicas", view.snapshot.roster.replicas)
        for (name, family) in [
            ("entries", MetricName.cacheEntries), ("memoryUsed", MetricName.cacheMemoryUsedBytes),
            ("memoryBudget", MetricName.cacheMemoryBudgetBytes), ("hits", MetricName.cacheHits),
            ("misses", MetricName.cacheMisses), ("evictions", MetricName.cacheEvictions),
            ("expirations", MetricName.cacheExpirations), ("invalidations", MetricName.cacheInvalidations),
            ("keptMax", MetricName.cacheKeptMaxBytes),
        ] {
            let values = figures.families.samples(of: family).map(\.value.number)
            json.member(name, Int(values.reduce(0, +)))
        }
    }

    private func writeDatabases(to json: inout JSONWriter) {
        json.object { json in
            json.member("name", MetricName.httpCacheLabel)
            json.member("durable", false)
        }
        for database in DatabaseNumber.all { write(database, to: &json) }
    }

    /// Writes nothing if it is not in use.
    private func write(_ database: DatabaseNumber, to json: inout JSONWriter) {
        let number = database.description
        func value(_ name: String) -> Int {
            Int(MetricFamily.value(name, ("database", number), in: figures.families) ?? 0)
        }
        let reports = figures.families.samples(of: MetricName.durablePrimary).filter { $0.firstLabel == number }
        let isDurable = !reports.isEmpty || value(MetricName.durableDown) > 0 || value(MetricName.durableKeys) > 0
        guard isDurable || value(MetricName.databaseEntries) > 0 else { return }
        json.object { json in
            json.member("number", database.index)
            json.member("durable", isDurable)
            guard isDurable else { return }
            let primary = reports.first { $0.value.number > 0 }?.labels.last?.1
            json.member("primary", orNull: primary)
            guard primary != nil else { return json.member("served", false) }
            json.member("served", true)
            json.member("keys", value(MetricName.durableKeys))
            json.member("bytes", value(MetricName.durableBytes))
        }
    }

    private func writeQueues(to json: inout JSONWriter) {
        var table = FigureTable()
        for sample in figures.families.samples(of: MetricName.jobs) where sample.labels.count == 2 {
            table.set(sample.labels[1].1, of: sample.labels[0].1, to: sample.value)
        }
        for (name, family) in [
            ("oldestSeconds", MetricName.jobsOldestReadySeconds), ("deadRecently", MetricName.jobsDeadRecently),
            ("enqueuedTotal", MetricName.jobsEnqueued), ("completedTotal", MetricName.jobsCompleted),
            ("failedTotal", MetricName.jobsFailed), ("waitingWorkers", MetricName.jobsWaitingWorkers),
        ] {
            table.add(figures.families.samples(of: family), as: name)
        }
        table.write(to: &json)
    }

    private func writeBreakers(to json: inout JSONWriter) {
        var table = FigureTable()
        for sample in figures.families.samples(of: MetricName.breakerState) where sample.labels.count == 2 {
            table.set(word: sample.labels[1].1, of: sample.labels[0].1, as: "state")
        }
        for (name, family) in [
            ("callsTotal", MetricName.breakerCalls), ("failuresTotal", MetricName.breakerFailures),
            ("deniedTotal", MetricName.breakerDenied), ("openedTotal", MetricName.breakerOpened),
        ] {
            table.add(figures.families.samples(of: family), as: name)
        }
        table.write(to: &json)
    }
}

/// Several metrics that share a label, joined into one row per label value.
private struct FigureTable {
    private var rows: [String: [String: Cell]] = [:]

    private enum Cell {
        case value(MetricFamily.Value)
        case word(String)
    }

    mutating func set(_ column: String, of row: String, to value: MetricFamily.Value) {
        rows[row, default: [:]][column] = .value(value)
    }

    mutating func set(word: String, of row: String, as column: String) {
        rows[row, default: [:]][column] = .word(word)
    }

    /// Ignores samples whose first label names no existing row.
    mutating func add(_ samples: [MetricFamily.Sample], as column: String) {
        for sample in samples {
            guard let row = sample.labels.first?.1 else { continue }
            rows[row]?[column] = .value(sample.value)
        }
    }

    func write(to json: inout JSONWriter) {
        for (name, row) in rows.sorted(by: { $0.key < $1.key }) {
            json.object { json in
                json.member("name", name)
                for (column, cell) in row.sorted(by: { $0.key < $1.key }) {
                    json.key(column)
                    switch cell {
                    case .word(let word): json.string(word)
                    case .value(.integer(let number)): json.integer(number)
                    case .value(.real(let number)): json.double(number)
                    }
                }
            }
        }
    }
}
