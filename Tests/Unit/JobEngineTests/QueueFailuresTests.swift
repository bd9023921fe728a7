import Cluster
import Reactor
import TestSupport
import Testing

@testable import JobEngine

struct QueueFailuresTests {
    private let jobs: UpgradedMachine
    private static let failure = Settlement.Outcome.failure(retryIn: 60_000)

    init() throws { jobs = try UpgradedMachine() }

    private var summary: String? { jobs.machine.failures.summary(of: "q") }

    /// Enqueues and leases a job, and saves so many steps of it.
    @discardableResult
    private func begin(_ type: String = "mail", steps: Int = 0) throws -> LeasedJob {
        try jobs.pass(1)
        try jobs.enqueue([.make { $0.type = type }])
        let job = try jobs.lease(1)[0]
        for number in 0..<steps { try step("\(number)", .save(job.token, result: nil), of: job) }
        return job
    }

    private func step(_ name: String, _ action: StepRequest.Action, of job: LeasedJob) throws {
        try jobs.apply(.step(StepRequest(id: job.id, name: name, action)))
    }

    @discardableResult
    private func fail(_ count: Int, _ type: String = "mail", steps: Int = 0) throws -> [JobID] {
        try (0..<count).map { _ in
            let job = try begin(type, steps: steps)
            try jobs.settle(job, Self.failure)
            return job.id
        }
    }

    private func failRetries() throws {
        try jobs.pass(60_000)
        for job in try jobs.lease() { try jobs.settle(job, Self.failure) }
    }

    private func restart() throws {
        jobs.machine.failures = QueueFailures()
        try jobs.machine.rebuildFailures()
    }

    @Test(arguments: [false, true], [false, true])
    func aScheduledJobSufficesFromItsThirdAttempt(restarts: Bool, hasSuccess: Bool) throws {
        try jobs.enqueue([.make { ($0.type, $0.tags, $0.attemptsMax) = ("mail", ["schedule:nightly"], 10) }])
        for attempt in 1...4 {
            try failRetries()
            if hasSuccess, attempt == 1 { try jobs.settle(try begin()) }
            if restarts { try restart() }
            #expect((summary != nil) == (attempt >= 3 && !hasSuccess))
        }
    }

    @Test(arguments: [false, true]) func onlyASuccessOfTheSameTypeEndsAStreak(restarts: Bool) throws {
        try fail(2)
        try jobs.settle(try begin("photo"))
        if restarts { try restart() }
        #expect(summary == "type mail, latest error: E")
        try jobs.settle(try begin())
        if restarts { try restart() }
        #expect(summary == nil)
    }

    @Test(arguments: [1, 50]) func oneJobOrEveryTenthMayAlwaysFail(count: Int) throws {
        for number in 0..<count {
            try jobs.settle(try begin(), number.isMultiple(of: 10) ? Self.failure : .complete(result: nil))
            #expect(summary == nil)
        }
        try failRetries()
        #expect(summary == nil && jobs.count(.retrying) == (count + 9) / 10)
        try restart()
        #expect(summary == nil)
    }

    @Test(arguments: [false, true]) func onlyProgressPastTheBrokenStepEndsItsStreak(waits: Bool) throws {
        try fail(2, steps: 1)
        let early = try begin()
        try step("paid", .notify(result: nil), of: early)
        try step("nap", .wait(early.token, until: .after(9_000)), of: early)
        let job = try begin(steps: 1)
        #expect(summary == "type mail after 1 step, latest error: E")
        try restart()
        #expect(summary == "type mail after 1 step, latest error: E")

        try step("next", waits ? .wait(job.token, until: .after(9_000)) : .save(job.token, result: nil), of: job)
        #expect(summary == nil && jobs.machine.waitCounts == ["q": waits ? 2 : 1])
        try restart()
        #expect(summary == nil)
    }

    @Test func aRestartKeepsAStreakWhoseRetriesAreReadyOrRunning() throws {
        try fail(2)
        try jobs.pass(60_000)
        _ = try jobs.lease(1)
        try restart()
        #expect(summary != nil && jobs.count(.retrying) == 0)
    }

    @Test func aStreakEndsWithTheLastOfItsEightLatestJobs() throws {
        for id in try fail(10).suffix(8) {
            #expect(summary != nil)
            try jobs.apply(.cancel(id))
        }
        #expect(summary == nil)
    }

    @Test func aPurgeEndsAStreak() throws {
        try fail(2)
        try jobs.apply(.purge(queue: "q", states: [.retrying]))
        #expect(jobs.machine.failures.isEmpty)
    }

    @Test func singleFailuresOfManyTypesDisplaceNoStreak() throws {
        try fail(2)
        for number in 0..<70 { try fail(1, "t\(number)") }
        #expect((0..<70).count { jobs.machine.failures.watches(type: "t\($0)", in: "q") } == 63)
        try fail(2, "bill")
        #expect(summary == "type bill and 1 more, latest error: E")
    }

    @Test func aPasswordIsRemovedBeforeTheErrorIsCut() throws {
        let error = JobError(message: String(repeating: "x", count: 180) + " db://a:secretsecretsecret@host")
        for _ in 0..<2 { try jobs.settle(try begin(), .fail(error, retryIn: 9_000, isFinal: false)) }
        #expect(summary?.hasSuffix("db://a:***@host") == true)
    }
}
