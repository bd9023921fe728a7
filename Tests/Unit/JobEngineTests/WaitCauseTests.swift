import Cluster
import Reactor
import TestSupport
import Testing

@testable import JobEngine

struct WaitCauseTests {
    private let jobs: UpgradedMachine

    init() throws { jobs = try UpgradedMachine(version: 12) }

    private func cause(of id: JobID) throws -> WaitCause? { try jobs.details(of: id)?.summary.waitsFor }

    private func endings(of id: JobID) throws -> [JobAttempt.Ending]? {
        try jobs.details(of: id)?.attempts.map(\.ending)
    }

    @Test func aDelayASequenceAndALimitAreNamed() throws {
        let inSequence = NewJob.make { $0.sequence = JobSequence(key: "order:7") }
        let limited = NewJob.keyed("shop:1", JobLimit(concurrency: 1))
        let ids = try jobs.enqueue([.make { $0.start = .after(1_000) }, inSequence, inSequence, limited, limited])
        let causes = [WaitCause(.delay), nil, WaitCause(.sequence, "order:7"), nil, WaitCause(.limit, "shop:1")]
        #expect(try ids.map(cause) == causes)
    }

    @Test(arguments: [false, true]) func aWaitIsNamedAlsoInAnOrderedQueue(isOrdered: Bool) throws {
        try jobs.setRules { $0.isOrdered = isOrdered }
        let id = try jobs.enqueue([.make()])[0]
        let job = try jobs.lease()[0]
        try jobs.step(job, "paid", .wait(job.token, until: .after(1_000)))
        #expect(try cause(of: id) == WaitCause(.step, "paid"))

        // The wait's row stays open until the handler reaches it again.
        try jobs.pass(1_000)
        try jobs.settle(try jobs.lease()[0], .release(after: 500, reason: "the breaker mail is open"))
        #expect(try cause(of: id) == WaitCause(.release, "the breaker mail is open"))
    }

    @Test func aParentWaitsForItsChildren() throws {
        try jobs.enqueue([.make()])
        let job = try jobs.lease()[0]
        try jobs.step(job, "spawn", .spawn(job.token, jobs: [.make()], queue: nil))
        let wait = StepRequest.Action.wait(job.token, until: .after(9_000))
        try jobs.apply(.step(StepRequest(id: job.id, name: "all", wait, events: JobStep.joinEvents)))
        #expect(try cause(of: job.id) == WaitCause(.children))
    }

    @Test func releasesInARowShareOnePlaceInTheHistory() throws {
        let id = try jobs.enqueue([.make()])[0]
        try jobs.settle(try jobs.lease()[0], .failure(retryIn: 1))
        for round in 0..<20 {
            try jobs.pass(1)
            try jobs.settle(try jobs.lease()[0], .release(after: 1, reason: "\(round)"))
        }
        #expect(try endings(of: id) == [.failed, .released] && cause(of: id) == WaitCause(.release, "19"))
    }

    @Test func aRunThatHasSavedAStepKeepsItsPlaceInTheHistory() throws {
        let id = try jobs.enqueue([.make()])[0]
        let job = try jobs.lease()[0]
        try jobs.step(job, "a", .save(job.token, result: nil))
        try jobs.settle(job, .release(after: nil))
        for _ in 0..<3 { try jobs.settle(try jobs.lease()[0], .release(after: nil)) }
        #expect(try endings(of: id) == [.released, .released])
    }

    @Test func nothingIsSaidThatThePreviousReleaseCannotRead() throws {
        let old = try UpgradedMachine(version: 11)
        let id = try old.enqueue([.make { $0.start = .after(1_000) }])[0]
        #expect(try #require(try old.details(of: id)).summary.waitsFor == nil)
    }
}
