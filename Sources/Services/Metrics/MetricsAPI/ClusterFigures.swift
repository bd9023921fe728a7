import Cluster
import Host
import MetricsEngine
import Reactor
import Settings
import Web

/// The figures of all nodes together. Any node gives the same.
struct ClusterFigures: Sendable {
    /// The vitals of the nodes that answered, including this one.
    var nodes: [NodeID: NodeVitals] = [:]
    /// Members that did not answer in time, or are not there; in the order of their ids.
    var missing: [NodeID] = []
    /// Those of `missing` that the cluster has given up on, rather than being slow or stopped on purpose.
    var unreachable: [NodeID] = []
    /// Alerts that fire and are not silenced.
    var alerts: [Alert] = []
    /// Job partitions in the settings.
    var jobPartitions = 0
    /// Those of them whose queues are among `families`.
    var jobPartitionsReported = 0
    /// The last minute of all applications.
    var application = ApplicationFigures()
    /// Empty unless the nodes were asked for their series.
    var series: [SeriesFigures] = []
    /// The values of each metric, merged as its family says. Those of applications are among them.
    var families: [MetricFamily] = []
    var details: [AlertDetail] = []
    /// The cluster problems that this node sees, with their descriptions.
    let conditions: [(ClusterCondition, String)]

    /// How long members have to answer.
    static let answerTime = Interval.milliseconds(300)

    /// Only the leader of a job partition reports its queues. Without one, sums over queues are too low.
    var hasAllQueues: Bool {
        func value(_ name: String) -> Double { MetricFamily.value(name, in: families) ?? 0 }
        guard value(MetricName.jobsPartitionsWithoutQuorum) == 0 else { return false }
        let haveJobsBegun = value(MetricName.jobsPartitionsLed) > 0 || value(MetricName.jobsPartitionsAtRisk) > 0
        return haveJobsBegun ? jobPartitionsReported >= jobPartitions : missing.isEmpty
    }

    /// Counts different job partitions: while leaders change, one may be reported twice and another not at all.
    static func jobPartitions(reportedIn nodes: [[MetricFamily]]) -> Int {
        let reported = nodes.compactMap { $0.first { $0.name == MetricName.jobsPartitionReported } }
        return Set(reported.flatMap(\.samples).map(\.firstLabel)).count
    }

    /// A node's memory usage. Merging keeps the highest.
    static func memory(_ usage: Double) -> MetricFamily {
        MetricFamily(
            MetricName.memoryUsageRatio, .gauge,
            "Memory use relative to the limit of the machine or container, 0 to 1.",
            usage,
            merging: .highest)
    }

    /// Has no value for a node without a data directory.
    static func disks(_ nodes: [NodeID: NodeVitals]) -> MetricFamily {
        var family = MetricFamily(
            MetricName.diskUsageRatio, .gauge, "How full the disk of a node's data directory is, 0 to 1.",
            merging: .highest)
        for (id, vitals) in nodes.sorted(by: { $0.key < $1.key }) {
            guard let disk = vitals.disk, disk.total > 0 else { continue }
            family.add(1 - Double(disk.free) / Double(disk.total), ("member", id.text))
        }
        return family
    }
}

extension ClusterFigures {
    init(of snapshot: ClusterSnapshot, own: NodeReport, others: [NodeID: NodeReport], now: WallTime) {
        conditions = snapshot.conditions
        var reports = others
        reports[snapshot.own.id] = own
        missing = snapshot.members.map(\.id).filter { reports[$0] == nil }.sorted()
        unreachable = snapshot.members.filter { $0.state == .unreachable && reports[$0.id] == nil }.map(\.id)
        nodes = reports.mapValues(\.vitals)
        // In the order of their ids, so that sums are the same at every node to the last digit.
        let ordered = reports.sorted { $0.key < $1.key }.map(\.value)
        for report in ordered { application += report.application }
        jobPartitionsReported = Self.jobPartitions(reportedIn: ordered.map(\.families))
        families = MetricFamily.merged(ordered.map(\.families))
        details = families.filter { !$0.isShown }.flatMap(\.samples)
            .sorted { $0.value.number > $1.value.number }.compactMap { AlertDetail($0) }
        families = families.filter(\.isShown)
        series = SeriesFigures.merged(ordered.map(\.series))
        families += ApplicationFamilies(application, series).all
        // A node that sends no runs may have the successes.
        if ordered.allSatisfy(\.hasRuns) { families.append(ApplicationFailures.flags(of: series, at: now)) }
        families.append(OutboxLateness.flags(of: series))
        families.append(Self.memory(nodes.values.map(\.memoryUsage).max() ?? 0))
        families.append(Self.disks(nodes))
        families.append(
            MetricFamily("tribe_members_missing", .gauge, "Members whose metrics are missing.", missing.count))
    }
}

extension MetricFamily {
    /// The metrics of several nodes as one, in the order in which they first come.
    static func merged(_ all: [[MetricFamily]]) -> [MetricFamily] {
        var merged: [MetricFamily] = []
        var indexes: [String: Int] = [:]
        var samples: [[[String]: Int]] = []
        for family in all.joined() {
            guard let familyIndex = indexes[family.name] else {
                indexes[family.name] = merged.count
                merged.append(family)
                let keys = family.samples.enumerated().map { ($1.key, $0) }
                samples.append(Dictionary(keys) { first, _ in first })
                continue
            }
            for sample in family.samples {
                if let index = samples[familyIndex][sample.key] {
                    merged[familyIndex].samples[index].merge(sample, family.merging)
                } else {
                    samples[familyIndex][sample.key] = merged[familyIndex].samples.count
                    merged[familyIndex].samples.append(sample)
                }
            }
        }
        return merged
    }

    /// The first value of the metric `name` with these labels among others.
    static func value(_ name: String, _ labels: (String, String)..., in families: [MetricFamily]) -> Double? {
        families.samples(of: name).first { sample in
            labels.allSatisfy { label in sample.labels.contains { $0 == label } }
        }?.value.number
    }
}

extension MetricFamily.Sample {
    fileprivate var key: [String] { labels.flatMap { [$0.0, $0.1] } }

    fileprivate mutating func merge(_ other: Self, _ merging: MetricFamily.Merging) {
        value = value.merged(with: other.value, merging)
    }
}

extension MetricFamily.Value {
    fileprivate func merged(with other: Self, _ merging: MetricFamily.Merging) -> Self {
        switch (self, other, merging) {
        case (.integer(let left), .integer(let right), .sum): .integer(left &+ right)
        case (.integer(let left), .integer(let right), .highest): .integer(max(left, right))
        case (_, _, .sum): .real(number + other.number)
        case (_, _, .highest): .real(max(number, other.number))
        }
    }
}
