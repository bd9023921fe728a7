import Cluster
import MetricsEngine
import Reactor

/// `GET /api/admin/metrics`: how the applications and the cluster have been for the last minute. Times are in
/// milliseconds, rates 0 to 1; what nothing was reported of is 0.
struct MetricsSummary {
    let figures: ClusterFigures
    /// JSON of the circuit breakers; nil: there are none.
    let breakers: [UInt8]?

    init(_ figures: ClusterFigures, breakers: [UInt8]?) {
        self.figures = figures
        self.breakers = breakers
    }

    func write(to json: inout JSONWriter) {
        json.object { json in
            json.object("metrics", writeMetrics)
            json.object("health") { json in
                let health = Health(figures)
                health.writeVerdict(to: &json)
                health.writeIssues(to: &json)
            }
            json.key("circuitBreakers")
            let breakers = breakers ?? Array("{}".utf8)
            json.raw(breakers.span)
            json.array("nodes") { json in
                for (id, vitals) in figures.nodes.sorted(by: { $0.key < $1.key }) {
                    json.object { json in
                        json.member("id", id.text)
                        json.member("memoryUsage", rate: vitals.memoryUsage)
                    }
                }
            }
            json.array("missing") { json in for id in figures.missing { json.string(id.text) } }
        }
    }

    func writeMetrics(to json: inout JSONWriter) {
        let application = figures.application
        json.member("activeUsers", Int(application.users.estimate.rounded()))
        json.member("requestsPerMinute", Int(application.requests.count))
        json.member("avgResponseTime", microseconds: application.requests.average)
        json.member("p95ResponseTime", microseconds: application.durations.percentile(0.95))
        json.member("p99ResponseTime", microseconds: application.durations.percentile(0.99))
        json.member("errorRate", rate: application.errorRate)
        json.member("errorsPerMinute", Int(application.errorsPerMinute))
        json.member("cacheHitRate", rate: figures.cacheHitRate)
        json.member("memoryUsage", rate: figures.memoryUsage)
        json.object("database") { json in
            json.member("queries", Int(application.queries.count))
            json.member("avgTime", microseconds: application.queries.average)
            json.member("slow", Int(application.queries.errors))
        }
        json.object("operations") { json in
            for operation in application.operations {
                json.object(operation.name) { json in
                    json.member("calls", Int(operation.tally.count))
                    json.member("errors", Int(operation.tally.errors))
                    json.member("avgTime", microseconds: operation.tally.average)
                }
            }
        }
    }
}

extension ClusterFigures {
    /// The highest memory usage of any node.
    var memoryUsage: Double { nodes.values.map(\.memoryUsage).max() ?? 0 }

    /// In the last minute.
    var cacheReads: Int { nodes.values.reduce(0) { $0 + $1.cacheHits + $1.cacheMisses } }

    /// The hit rate over the last minute.
    var cacheHitRate: Double {
        cacheReads == 0 ? 0 : Double(nodes.values.reduce(0) { $0 + $1.cacheHits }) / Double(cacheReads)
    }
}

extension JSONWriter {
    /// In milliseconds, to the microsecond.
    fileprivate mutating func member(_ name: String, microseconds: Double) {
        key(name)
        double(microseconds.rounded() / 1_000)
    }

    /// To a hundredth of a percent.
    fileprivate mutating func member(_ name: String, rate: Double) {
        key(name)
        double((rate * 10_000).rounded() / 10_000)
    }
}
