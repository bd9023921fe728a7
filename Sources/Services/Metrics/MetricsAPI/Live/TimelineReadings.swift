import Cluster
import MetricsEngine
import Reactor
import Web

/// Selects the values that the timeline records at each look.
///
/// Nodes, queues and breakers have lines of their own, such as `memory:n1`, `queue:mail` and `breaker:stripe`. Each
/// kind is limited, so that none of them crowds out the others.
struct TimelineReadings {
    private var jobRates = JobRates.totals
    private var expiryRates = JobRates.expiries
    private var redisRates = RedisRates()

    private static let nodesMax = 20
    private static let queuesMax = 25
    private static let breakersMax = 35

    mutating func makeReadings(_ figures: ClusterFigures, _ health: Health, at wall: WallTime) -> [Timeline.Reading] {
        let traffic = figures.families.samples(of: MetricName.respTraffic)
        let redis = redisRates.readings(of: traffic, members: figures.nodes.keys.map(\.text), at: wall)
        let jobs = jobRates.readings(of: figures.families, hasAllQueues: figures.hasAllQueues, at: wall)
        let expiries = expiryRates.readings(of: figures.families, hasAllQueues: figures.hasAllQueues, at: wall)
        return Self.ofApplication(figures) + redis + Self.ofServices(figures) + Self.ofJobTimes(figures) + jobs
            + expiries
            + [Timeline.Reading("score", Double(health.score))]
    }

    private static func ofApplication(_ figures: ClusterFigures) -> [Timeline.Reading] {
        let application = figures.application
        var readings = [
            Timeline.Reading("requests", Double(application.requests.count)),
            Timeline.Reading("errors", Double(application.errorsPerMinute)),
        ]
        // Without requests there is no response time.
        if application.requests.count > 0 {
            readings.append(Timeline.Reading("responseTime", application.requests.average / 1e3))
            readings.append(Timeline.Reading("p95ResponseTime", application.durations.percentile(0.95) / 1e3))
        }
        return readings
    }

    private static func ofServices(_ figures: ClusterFigures) -> [Timeline.Reading] {
        func sum(_ samples: [MetricFamily.Sample]) -> Double { samples.reduce(0) { $0 + $1.value.number } }
        let jobs = figures.families.samples(of: MetricName.jobs)
        let ready = jobs.filter { $0.labels.last?.1 == "ready" }
        let held = jobs.filter { $0.labels.last?.1 == "held" }
        let dead = jobs.filter { $0.labels.last?.1 == "dead" }
        var readings = [
            Timeline.Reading("cacheReads", Double(figures.cacheReads)),
            Timeline.Reading("cacheEntries", sum(figures.families.samples(of: MetricName.cacheEntries))),
            Timeline.Reading("cacheMemory", sum(figures.families.samples(of: MetricName.cacheMemoryUsedBytes))),
        ]
        // A gap in the plot, rather than a drop that looks like relief.
        if figures.hasAllQueues {
            readings += [("jobsReady", ready), ("jobsHeld", held), ("jobsDead", dead)].map {
                Timeline.Reading($0, sum($1))
            }
        }
        if figures.cacheReads > 0 { readings.append(Timeline.Reading("cacheHitRate", figures.cacheHitRate)) }
        for (id, vitals) in figures.nodes.sorted(by: { $0.key < $1.key }).prefix(nodesMax) {
            readings.append(Timeline.Reading("memory:\(id)", vitals.memoryUsage))
        }
        for sample in ready.prefix(queuesMax) {
            readings.append(Timeline.Reading("queue:\(sample.labels[0].1)", sample.value.number))
        }
        for sample in held.prefix(queuesMax) {
            readings.append(Timeline.Reading("held:\(sample.labels[0].1)", sample.value.number))
        }
        for sample in jobs.filter({ $0.labels.last?.1 == "retrying" }).prefix(queuesMax) {
            readings.append(Timeline.Reading("retrying:\(sample.labels[0].1)", sample.value.number))
        }
        for sample in figures.families.samples(of: MetricName.breakerState).prefix(breakersMax)
        where sample.labels.count == 2 {
            let severity = severity(ofBreakerState: sample.labels[1].1)
            readings.append(Timeline.Reading("breaker:\(sample.labels[0].1)", severity, .highest))
        }
        return readings
    }

    /// Milliseconds, such as `runP95:mail`. Each queue has two quantiles of each.
    private static func ofJobTimes(_ figures: ClusterFigures) -> [Timeline.Reading] {
        [("wait", MetricName.jobRecentWaitSeconds), ("run", MetricName.jobRecentRunSeconds)].flatMap { kind, name in
            figures.families.samples(of: name).prefix(2 * queuesMax).map { sample in
                let quantile = sample.labels.last?.1 == "50" ? "Median" : "P95"
                return Timeline.Reading("\(kind)\(quantile):\(sample.firstLabel)", sample.value.number * 1e3)
            }
        }
    }

    /// 2: refuses calls, 1: lets a few through, 0: lets all through.
    private static func severity(ofBreakerState word: String) -> Double {
        switch word {
        case "open", "forced_open": 2
        case "half_open": 1
        default: 0
        }
    }
}
