import Cluster
import MetricsEngine
import Testing
import Web

@testable import MetricsAPI

struct HealthTests {
    private static let one = NodeID("n1")!
    private static let other = NodeID("n2")!

    private static func figures(
        memory: Double = 0.5, missing: [NodeID] = [], requests: Tally = Tally(), _ families: [MetricFamily] = []
    ) -> ClusterFigures {
        var figures = ClusterFigures(conditions: [])
        figures.nodes = [one: NodeVitals(residentBytes: Int(memory * 1_000), memoryLimit: 1_000)]
        figures.missing = missing
        figures.application.requests = requests
        figures.families = families
        return figures
    }

    private static func gauge(_ name: String, _ value: Int, _ label: (String, String)) -> MetricFamily {
        var family = MetricFamily(name, .gauge, "")
        family.add(value, label)
        return family
    }

    @Test func withNothingWrongTheScoreIsAHundred() {
        let health = Health(Self.figures())
        #expect(health.score == 100 && health.status == .healthy && health.issues.isEmpty)
    }

    @Test func eachThingThatIsWrongHasAPenaltyAndAnIssue() {
        let breaker = Self.gauge("tribe_breaker_open", 1, ("name", "stripe"))
        let queue = Self.gauge("tribe_jobs_oldest_ready_seconds", 1_020, ("queue", "mail"))
        let slow = Tally(count: 100, errors: 10, sum: 200e6)
        let health = Health(Self.figures(memory: 0.92, missing: [Self.other], requests: slow, [breaker, queue]))
        #expect(
            health.issues == [
                "n2 does not answer", "n1 uses 92% of its memory", "10% of all requests fail",
                "requests take 2.0 s on average", "the circuit breaker stripe is open",
                "a job of the queue mail has been waiting for 17 minutes",
            ])
        #expect(health.score == 100 - 15 - 15 - 20 - 15 - 10 - 15)
        #expect(health.status == .unhealthy)
    }

    @Test(arguments: [[4_000, 1_020], [1_020, 4_000]]) func aWarningDoesNotLowerThePenaltyOfAFailure(ages: [Int]) {
        var family = MetricFamily("tribe_jobs_oldest_ready_seconds", .gauge, "")
        for age in ages { family.add(age, ("queue", "q\(age)")) }
        #expect(Health(Self.figures([family])).checks.first { $0.name == "jobs" }?.penalty == 40)
    }

    @Test(arguments: [(1, "1 job partition has stopped"), (2, "2 job partitions have stopped")])
    func anIssueAgreesInNumber(count: Int, text: String) {
        let stopped = MetricFamily(MetricName.jobsPartitionsWithoutQuorum, .gauge, "", count)
        #expect(Health(Self.figures([stopped])).issues.map { $0.hasPrefix(text) } == [true])
    }

    @Test func aQueueThatCronEmptiesOrThatIsPausedCostsNothing() {
        let age = { Self.gauge("tribe_jobs_oldest_ready_seconds", $0, ("queue", "mail")) }
        #expect(Health(Self.figures([age(610)])).score == 100)
        #expect(Health(Self.figures([age(9_000), Self.gauge("tribe_jobs_paused", 1, ("queue", "mail"))])).score == 100)
    }

    @Test(arguments: [([50.0], 100), ([50, 0.1, 0.1, 0.2], 100), ([3, 3, 3], 85)])
    func oneLongRequestAmongFewIsNoSlowShop(seconds: [Double], score: Int) {
        var figures = Self.figures(requests: Tally(count: UInt64(seconds.count), sum: seconds.reduce(0, +) * 1e6))
        for time in seconds { figures.application.durations.record(microseconds: UInt64(time * 1e6)) }
        #expect(Health(figures).score == score)
    }

    @Test func aFailingCheckCapsTheScoreAtSixty() {
        let health = Health(Self.figures(memory: 0.98))
        #expect(health.score == 60 && health.status == .degraded)
    }

    @Test func ofAFewRequestsFailuresSayNothing() {
        #expect(Health(Self.figures(requests: Tally(count: 19, errors: 19))).score == 100)
        #expect(Health(Self.figures(requests: Tally(count: 20, errors: 20))).status == .unhealthy)
    }
}
