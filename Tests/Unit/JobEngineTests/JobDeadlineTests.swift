import Cluster
import Reactor
import TestSupport
import Testing

@testable import JobEngine

/// Deadlines, waits and failures under job tables 11 (job rules: expiry, waits).
struct JobDeadlineTests {
    private let jobs: UpgradedMachine

    init() throws { jobs = try UpgradedMachine(version: 11) }

    private static func expiring(in time: Interval?) -> NewJob {
        .make { ($0.expiresIn, $0.unique) = (time, UniqueKey(key: "k", until: .finished)) }
    }

    @Test(
        arguments: [.failure(retryIn: 1_000), .release(after: 1_000), .postpone(JobError(), atLeast: 1)]
            as [Settlement.Outcome])
    func aJobThatCanNeverStartAgainEndsAtOnce(outcome: Settlement.Outcome) throws {
        try jobs.setRules { $0.isOrdered = true }
        let ids = try jobs.enqueue([Self.expiring(in: 1_000), .make()])
        let job = try jobs.lease()[0]
        let settlement = JobCommand.settle([Settlement(id: job.id, token: job.token, outcome: outcome)])
        #expect(try jobs.apply(settlement) == .settled([.done(.cancelled, expiresAt: nil)]))
        #expect(jobs.machine.dropped.map(\.cause) == [.expired(isOfSchedule: false)])
        #expect(try jobs.apply(settlement) == .settled([.done(.cancelled, expiresAt: nil)]))
        #expect(try jobs.cause(of: job.id) == .expired && jobs.lease().map(\.id) == [ids[1]])
        #expect(try jobs.enqueue([Self.expiring(in: 1_000)]) != [job.id])
    }

    @Test func aJobThatIsCancelledByHandAfterItsDeadlineHasNotExpired() throws {
        let id = try jobs.enqueue([Self.expiring(in: 10)])[0]
        try jobs.pass(20)
        try jobs.apply(.cancel(id))
        #expect(try jobs.details(of: id)?.isExpired == false && jobs.machine.dropped.isEmpty)
    }

    @Test(arguments: [(1_000, 1_900), (10, 1_000), (nil, nil)] as [(Interval?, Interval?)])
    func aDuplicateOnlyPutsTheDeadlineOff(expiresIn: Interval?, expected: Interval?) throws {
        let start = jobs.time
        let id = try jobs.enqueue([Self.expiring(in: 1_000)])[0]
        try jobs.pass(900)
        #expect(try jobs.enqueue([Self.expiring(in: expiresIn)]) == [id])
        #expect(try jobs.details(of: id)?.startBy == expected.map { start + $0 })
    }

    @Test(arguments: [(1_000, 5_000), (9_000, 9_000)] as [(Interval, Interval)])
    func aPostponementNeverShortensTheBackoff(asked: Interval, expected: Interval) throws {
        let id = try jobs.enqueue([.make { ($0.backoff.base, $0.backoff.jitter) = (5_000, 0) }])[0]
        try jobs.settle(try jobs.lease()[0], .postpone(JobError(kind: "E"), atLeast: asked))
        #expect(try jobs.details(of: id)?.summary.stateAt == jobs.time + expected)
    }

    @Test(arguments: [("Retry", false), ("Error", true)])
    func jobsThatPollAreNotFailing(kind: String, isFailing: Bool) throws {
        try jobs.enqueue([.make(), .make()])
        let error = JobError(kind: kind, message: "ann@example.com")
        for job in try jobs.lease() { try jobs.settle(job, .fail(error, retryIn: nil, isFinal: false)) }
        let brief = isFailing ? "type send, latest error: Error" : nil
        #expect(jobs.machine.failures.summary(of: "q", isBrief: true) == brief)

        jobs.machine.failures = QueueFailures()
        try jobs.machine.rebuildFailures()
        #expect(jobs.machine.failures.summary(of: "q") == brief.map { $0 + ": ann@example.com" })
    }

    @Test func aLeaseNamesOnlyATimeoutThatWasGiven() throws {
        try jobs.enqueue([.make { ($0.timeout, $0.hasOwnTimeout) = (5_000, true) }, .make()])
        #expect(try jobs.lease().map(\.terms.timeout) == [5_000, nil])
    }

    /// The wait's date is 1 s after the enqueue, and the job reaches it after 3 s.
    @Test(
        arguments: [(500, 11, true), (2_000, 11, false), (2_000, 10, true)] as [(Interval, Int, Bool)], [false, true])
    func aWaitIgnoresNotificationsFromAfterItsDate(
        story: (notifiedAfter: Interval, enqueuedUnder: Int, counts: Bool), listsEvents: Bool
    ) throws {
        let jobs = try UpgradedMachine(version: story.enqueuedUnder)
        let (id, date) = (try jobs.enqueue([.make()])[0], jobs.time + 1_000)
        try jobs.upgradeMachine(to: 11)
        try jobs.pass(story.notifiedAfter)
        try jobs.apply(.step(StepRequest(id: id, name: "cancelled", .notify(result: [49]))))
        try jobs.pass(3_000 - story.notifiedAfter)

        // The verdict stands, even if the next run names another date.
        for until in [date, date + 60_000] {
            let job = try jobs.lease()[0]
            let wait = StepRequest(
                id: id, name: listsEvents ? "any" : "cancelled", .wait(job.token, until: .at(until)),
                events: listsEvents ? ["cancelled"] : [])
            guard case .steps(let steps) = try jobs.apply(.step(wait)) else { throw Unexpected() }
            #expect(steps.map(\.state) == [story.counts ? .notified : .elapsed])
            try jobs.settle(job, .release(after: nil))
        }
        #expect(try JobDamage(in: jobs.machine.database).isEmpty)
    }

    private struct Unexpected: Error {}
}
