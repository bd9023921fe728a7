import Cluster
import MetricsEngine
import Reactor
import TestSupport
import Testing
import Web

@testable import MetricsAPI

/// Trouble, and figures that are missing, never pass for good news.
struct FalseGreenTests {
    private static let one = NodeID("n1")!
    private static let other = NodeID("n2")!

    private static func figures(_ alerts: Alert...) -> ClusterFigures {
        var figures = ClusterFigures(conditions: [])
        figures.nodes = [one: NodeVitals()]
        figures.alerts = alerts
        figures.jobPartitions = 16
        return figures
    }

    private static func alert(
        _ rule: String, _ severity: AlertRule.Severity, about value: String? = nil, by node: NodeID = one
    ) -> Alert {
        let key = Alert.Key(rule: rule, labels: value.map { [AlertLabel(name: "name", value: $0)] } ?? [], node: node)
        return Alert(key: key, summary: "Trouble", severity: severity, since: 0, value: 1)
    }

    @Test func aFiringAlertLimitsTheScoreAndIsAnIssue() {
        let warned = Health(Self.figures(Self.alert("dead-jobs", .warning, about: "mail")))
        #expect(warned.score == 95 && warned.status == .healthy && warned.issues == ["Trouble: mail"])
        let alarmed = Health(Self.figures(Self.alert("errors", .critical), Self.alert("own", .warning, about: "x")))
        #expect(alarmed.score == 85 && alarmed.status == .degraded && alarmed.issues == ["Trouble", "Trouble: x"])
    }

    @Test func anAlertOfWhatACheckFoundIsCountedOnceWithTheWorseSeverity() {
        var figures = Self.figures(Self.alert("errors", .critical))
        figures.application.requests = Tally(count: 100, errors: 20)
        let health = Health(figures)
        #expect(health.score == 80 && health.issues == ["20% of all requests fail"])
        #expect(health.checks.flatMap(\.issues).map(\.severity) == [.critical])
    }

    @Test func anAlertAboutAnotherNodeIsListedOnceEvenIfBothSidesOfASplitRaisedIt() {
        var figures = Self.figures(
            Self.alert("member-unreachable", .critical, about: "n3"),
            Self.alert("member-unreachable", .critical, about: "n3", by: Self.other))
        figures.missing = [Self.other]
        #expect(Health(figures).issues == ["n2 does not answer", "Trouble: n3"])
    }

    @Test func anUnreachableNodeIsCriticalBeforeItsAlertFires() {
        var figures = Self.figures()
        figures.missing = [Self.other]
        #expect(Health(figures).checks.flatMap(\.issues).map(\.severity) == [.warning])
        figures.unreachable = [Self.other]
        #expect(Health(figures).checks.flatMap(\.issues).map(\.severity) == [.critical])
        #expect(Health(figures).score == 85)
    }

    @Test(arguments: [
        (["led": 16], true, true), (["led": 11], false, false), (["without_quorum": 16], false, false),
        (["at_risk": 16], false, false), ([:], false, true), ([:], true, false),
    ])
    func jobsArePlottedOnlyIfAllPartitionsReport(partitions: [String: Int], isNodeMissing: Bool, isKnown: Bool) {
        var figures = Self.figures()
        figures.families = partitions.map { MetricFamily("tribe_jobs_partitions_\($0.key)", .gauge, "", $0.value) }
        figures.jobPartitionsReported = partitions["led"] ?? 0
        figures.missing = isNodeMissing ? [Self.other] : []
        var readings = TimelineReadings()
        #expect(figures.hasAllQueues == isKnown)
        #expect(readings.makeReadings(figures, Health(figures), at: 0).contains { $0.line == "jobsReady" } == isKnown)
    }

    @Test func aPartitionThatIsReportedTwiceDoesNotStandInForAMissingOne() {
        func node(leading count: Int, reporting partitions: [String]?) -> [MetricFamily] {
            let led = MetricFamily("tribe_jobs_partitions_led", .gauge, "", count)
            var reported = MetricFamily("tribe_jobs_partition_reported", .gauge, "")
            for partition in partitions ?? [] { reported.add(1, ("partition", partition)) }
            return partitions == nil ? [led] : [led, reported]
        }
        let first = node(leading: 2, reporting: ["0", "1"])
        #expect(ClusterFigures.jobPartitions(reportedIn: [first, node(leading: 2, reporting: ["1", "2"])]) == 3)
        #expect(ClusterFigures.jobPartitions(reportedIn: [first, node(leading: 2, reporting: [])]) == 2)
        #expect(ClusterFigures.jobPartitions(reportedIn: [first, node(leading: 2, reporting: nil)]) == 2)
    }

    @Test(arguments: [nil, DiskSpace(free: 3, total: 1 << 52)])
    func aDiskIsUnknownUnlessItsNodeReportsIt(disk: DiskSpace?) throws {
        var report = NodeReport()
        report.vitals.disk = disk
        #expect(try NodeReport(reading: report.bytes([])).vitals.disk == disk)
    }
}
