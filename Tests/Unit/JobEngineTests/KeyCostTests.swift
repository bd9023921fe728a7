import Reactor
import TestSupport
import Testing

@testable import JobEngine

/// What starts spend of a key's rate (job rules: costs, refunds).
struct KeyCostTests {
    private let jobs: UpgradedMachine
    /// A start counts for its period and up to a 32nd more.
    private let period: Interval = 1_040

    init() throws { jobs = try UpgradedMachine(version: 13) }

    @Test func cheapJobsWaitBehindOneThatDoesNotFit() throws {
        let ids = try jobs.enqueue([30, 30, 90, 1, 1].map { .costing($0) })
        #expect(try jobs.leasedIDs() == Array(ids[0...1]))
        guard case .rate(let until) = try jobs.key("k")?.hold else { throw DatabaseError(.other, "not held") }
        #expect(until > jobs.time + 1_000 && until <= jobs.time + period)
        try jobs.pass(period)
        #expect(try jobs.leasedIDs() == Array(ids[2...]))
    }

    @Test func readyJobsReserveTheirCost() throws {
        try jobs.enqueue([.costing(60)])
        try jobs.enqueue([.costing(0), .costing(40), .costing(1)])
        #expect(jobs.count(.ready) == 3)
    }

    @Test func aJobAboveTheRateInForceRunsAloneInAnEmptyWindow() throws {
        let ids = try jobs.enqueue([1, 80, 1].map { .costing($0) })
        try jobs.override("k", rate: JobRate(count: 10, per: 1_000))
        for id in ids {
            #expect(try jobs.leasedIDs() == [id])
            try jobs.pass(period)
        }
    }

    @Test func cheapReadyJobsMakeWayForAnUrgentCostlyOne() throws {
        try jobs.enqueue(Array(repeating: .costing(10), count: 30))
        let urgent = try jobs.enqueue([.costing(95, priority: 9)])
        #expect(try jobs.leasedIDs() == urgent)
    }

    @Test func aRefundReturnsTheWholeCostToTheKeyAndTheStartToTheQueue() throws {
        try jobs.setRules { $0.limit.rate = JobRate(count: 1, per: 1_000) }
        let ids = try jobs.enqueue([.costing(100)])
        let job = try #require(try jobs.lease().first)
        #expect(job.terms.hasOffers)
        for _ in 0..<2 { try jobs.settle(job, .release(after: 5, refunds: true)) }
        try jobs.pass(5)
        #expect(try jobs.leasedIDs() == ids)
        #expect(try jobs.key("k")?.spent == 100)
    }

    @Test func aRunThatHasSavedAStepGetsNoRefund() throws {
        try jobs.enqueue([.costing(100)])
        let job = try #require(try jobs.lease().first)
        try jobs.step(job, "ask", .save(job.token, result: nil))
        try jobs.settle(job, .release(after: 5, refunds: true))
        #expect(try jobs.key("k")?.spent == 100)
    }

    @Test func aJobThatPollsDoesNotStarveACostlyOne() throws {
        let ids = try jobs.enqueue([.costing(10), .costing(95)])
        var started: [JobID] = []
        for _ in 0..<JobLimits.returnsMax + 3 {
            for job in try jobs.lease() {
                started.append(job.id)
                try jobs.settle(job, .release(after: 500))
            }
            try jobs.pass(500)
        }
        #expect(started.firstIndex(of: ids[1]) == JobLimits.returnsMax)
    }

    @Test func aStartFromBeforeTheRateGetsNoRefund() throws {
        try jobs.enqueue(2, of: "k", JobLimit(concurrency: 2))
        let early = try #require(try jobs.lease(1).first)
        try jobs.pass(1)
        try jobs.override("k", rate: JobRate(count: 1, per: 60_000))
        #expect(try jobs.lease().count == 1)
        try jobs.settle(early, .release(after: 5, refunds: true))
        #expect(try jobs.key("k")?.spent == 1)
    }

    @Test func aRefundAfterItsPeriodCancelsNoLaterStart() throws {
        try jobs.enqueue([.costing(100), .costing(100)])
        let slow = try #require(try jobs.lease().first)
        try jobs.pass(period)
        #expect(try jobs.lease().count == 1)
        try jobs.settle(slow, .release(after: 5, refunds: true))
        #expect(try jobs.key("k")?.spent == 100)
    }

    @Test(arguments: 1...12 as ClosedRange<UInt64>) func noPeriodHasMoreThanTheRateAndEveryJobRuns(seed: UInt64) throws
    {
        var random = SeededRandom(seed: seed)
        var costs: [JobID: Int] = [:]
        var starts: [(time: WallTime, cost: Int)] = []
        var isPaused = false
        for step in 0..<2_000 where step < 150 || !costs.isEmpty {
            if step < 150, Bool.random(using: &random) {
                let cost = [0, 1, 7, 40, 100].randomElement(using: &random)!
                costs[try jobs.enqueue([.costing(cost, priority: .random(in: 4...6, using: &random))])[0]] = cost
            }
            if step % 10 == 0 {
                isPaused = step < 150 && Int.random(in: 0..<4, using: &random) == 0
                try jobs.override("k", concurrency: .random(in: 1...6, using: &random), isPaused: isPaused)
            }

            for job in try jobs.lease(.random(in: 1...3, using: &random)) {
                #expect(!isPaused)
                let outcome = try settle(job, &random)
                if outcome != .release(after: 20, refunds: true) { starts.append((jobs.time, costs[job.id] ?? 0)) }
                if outcome == .complete(result: nil) { costs[job.id] = nil }
            }
            #expect(starts.filter { $0.time + 1_000 > jobs.time }.reduce(0) { $0 + $1.cost } <= 100)
            try jobs.pass(.milliseconds(.random(in: 0...300, using: &random)))
        }
        #expect(costs.isEmpty && jobs.isSound)
    }

    private func settle(_ job: LeasedJob, _ random: inout SeededRandom) throws -> Settlement.Outcome {
        var outcome = Settlement.Outcome.complete(result: nil)
        switch Int.random(in: 0..<10, using: &random) {
        case 0: outcome = .failure(retryIn: 50)
        case 1: outcome = .release(after: 20, refunds: true)
        case 2:
            try jobs.step(job, "\(job.token.rawValue)", .save(job.token, result: nil))
            outcome = .release(after: nil)
        default: break
        }
        try jobs.settle(job, outcome)
        return outcome
    }
}
