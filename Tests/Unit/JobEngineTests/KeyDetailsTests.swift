import Reactor
import TestSupport
import Testing

@testable import JobEngine

/// What operators and alerts learn of keys (job rule: stalled keys).
struct KeyDetailsTests {
    private let jobs: UpgradedMachine

    init() throws { jobs = try UpgradedMachine(version: 13) }

    @Test func theListHasTheLongestWaitFirstAndThenTheOtherKeys() throws {
        for key in ["b", "c", "a"] {
            try jobs.enqueue(3, of: key)
            try jobs.pass(10)
        }
        try jobs.override("c", isPaused: true)
        try jobs.enqueue(1, of: "0 without a wait")
        try jobs.override("1 without a job", concurrency: 4)

        let page = try jobs.keys(.waiting)
        #expect(page.keys.map(\.name) == ["b", "c", "a", "0 without a wait", "1 without a job"] && !page.hasMore)
        #expect(try jobs.keys(.waiting, limit: 3).hasMore)
    }

    @Test func theListHasTheKeyThatStandsStillAmongOlderBacklogs() throws {
        for key in ["a", "b", "stuck"] { try jobs.enqueue(3, of: key) }
        var request = LeaseRequest(queues: ["q"])
        request.types = ["stuck"]
        _ = try jobs.lease(request, 2)
        #expect(try jobs.keys(.waiting, limit: 2).keys.map(\.name) == ["a", "stuck"])
        #expect(try jobs.key("stuck")?.hold == .concurrency && jobs.key("a")?.hold == nil)
    }

    @Test func pagesByNameCoverEachMatchOnce() throws {
        let names = (10..<40).map { "llm:Shop\($0)" }
        for name in names[..<20] { try jobs.enqueue(1, of: name) }
        for name in names[10...] { try jobs.override(name, concurrency: 1) }
        try jobs.enqueue(1, of: "mail")

        for (onlyOverridden, expected) in [(false, names), (true, Array(names[10...]))] {
            var found: [String] = []
            var next: String?
            repeat {
                let page = try jobs.keys(.named(after: next, text: "shop", onlyOverridden: onlyOverridden), limit: 7)
                found += page.keys.map(\.name)
                next = page.next
            } while next != nil
            #expect(found == expected)
        }
    }

    @Test func theCountOfHeldJobsStops() throws {
        for _ in 0..<11 { try jobs.enqueue(1_000, of: "k") }
        let key = try #require(try jobs.key("k"))
        #expect(key.held == JobLimits.heldCountedMax && key.hasMoreHeld)
    }

    @Test func aKeysJobsAreListedFromTheRunningOnesToTheSettled() throws {
        let ids = try jobs.enqueue(7, of: "k")
        try jobs.enqueue(1, of: "other", JobLimit(concurrency: 1))
        try jobs.override("other", isPaused: true)
        for job in try jobs.lease(2) { try jobs.settle(job) }
        _ = try jobs.lease(1)

        var filter = JobFilter()
        filter.queue = "q"
        filter.key = "k"
        var found: [JobSummary] = []
        var position: JobPosition?
        repeat {
            guard case .jobs(let page, let next) = try jobs.machine.answer(.list(filter, after: position, limit: 2))
            else { break }
            found += page
            position = next
        } while position != nil
        #expect(found.map(\.id) == ids[2...] + [ids[1], ids[0]])
        #expect(found.reversed().map(filter.position).sorted(by: filter.isInOrder).map(\.id) == found.map(\.id))
    }

    @Test func aKeyStandsStillFromItsLastStartOrItsOldestHeldJob() throws {
        try jobs.enqueue(2, of: "k")
        let running = try jobs.lease()
        #expect(try jobs.figures()?.stalledKey == nil)
        try jobs.pass(5_000)
        try jobs.enqueue(3, of: "k")
        #expect(try jobs.figures()?.stalledKey == StalledKey(name: "k", since: jobs.time))

        try jobs.pass(5_000)
        try jobs.settle(running[0])
        #expect(try jobs.figures()?.stalledKey == nil)
        _ = try jobs.lease()
        #expect(try jobs.figures()?.stalledKey?.since == jobs.time)
        try jobs.override("k", isPaused: true)
        #expect(try jobs.figures()?.stalledKey == nil)
    }

    @Test func aBacklogThatWaitsForItsRateDoesNotStandStill() throws {
        try jobs.enqueue(5, of: "k", JobLimit(concurrency: 2, rate: JobRate(count: 1, per: 3_600_000)))
        _ = try jobs.lease()
        #expect(try jobs.figures().map { $0.stalledKey == nil && $0.oldestReadyAt == nil } == true)
    }

    @Test func aReadyJobWithAKeyIsLateOnlyFromItsAdmission() throws {
        try jobs.enqueue(5, of: "k")
        let running = try jobs.lease()
        try jobs.pass(10_000)
        let plainSince = jobs.time
        try jobs.enqueue([.make("plain")])
        try jobs.pass(10_000)
        try jobs.settle(running[0])
        #expect(try jobs.figures()?.oldestReadyAt == plainSince)

        var request = LeaseRequest(queues: ["q"])
        request.types = ["plain"]
        _ = try jobs.lease(request, 1)
        #expect(try jobs.figures()?.oldestReadyAt == jobs.time)
    }

    @Test func aSequenceBehindAPausedKeyIsLateOnlyFromTheResume() throws {
        var job = NewJob.keyed("k", JobLimit(concurrency: 1))
        job.sequence = JobSequence(key: "order")
        try jobs.override("k", isPaused: true)
        try jobs.enqueue([job, job])
        try jobs.pass(60_000)
        #expect(try jobs.figures().map { $0.oldestSequenceAt == nil && $0.hasUnpausedHeld == false } == true)
        try jobs.override("k", isPaused: false)
        #expect(try jobs.figures()?.oldestSequenceAt == jobs.time)
    }

    @Test func aSequenceIsLateForItsFailuresButNotForItsKeysRate() throws {
        var job = NewJob.keyed("k", JobLimit(rate: JobRate(count: 1, per: 60_000)))
        job.sequence = JobSequence(key: "order")
        let began = jobs.time
        try jobs.enqueue([job, job])
        try jobs.settle(try #require(try jobs.lease().first), .failure(retryIn: 10_000))
        try jobs.pass(9_000)
        #expect(try jobs.figures()?.oldestSequenceAt == began)
        try jobs.pass(51_000)
        #expect(try jobs.figures()?.oldestSequenceAt == nil)
        try jobs.pass(1)
        #expect(try jobs.figures()?.oldestSequenceAt == jobs.time - 10_000)
    }

    @Test func aTickBehindAPausedKeyIsLateOnlyFromTheResume() throws {
        try jobs.putSchedule { $0.plan = NewJob.keyed("k", JobLimit(concurrency: 1)).plan }
        try jobs.tick()
        try jobs.settle(try #require(try jobs.lease().first), .release(after: 1_000))
        try jobs.override("k", isPaused: true)
        try jobs.pass(5_000)
        try jobs.tick()
        try jobs.pass(60_000)
        #expect(try jobs.count(.held) == 2 && jobs.figures()?.oldestReadyAt == nil)
        try jobs.override("k", isPaused: false)
        #expect(try jobs.figures()?.oldestReadyAt == jobs.time)
    }

    @Test func theFiguresSayWhetherAHeldJobWaitsForAnUnpausedKey() throws {
        for key in ["a", "b"] { try jobs.enqueue(3, of: key) }
        try jobs.override("a", isPaused: true)
        #expect(try jobs.figures()?.hasUnpausedHeld == true)
        try jobs.override("b", isPaused: true)
        #expect(try jobs.figures()?.hasUnpausedHeld == false)
    }
}
