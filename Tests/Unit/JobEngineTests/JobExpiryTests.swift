import Cluster
import Reactor
import TestSupport
import Testing

@testable import JobEngine

/// The options `replace` and `expiresIn`.
struct JobExpiryTests {
    private let jobs: UpgradedMachine

    init() throws { jobs = try .withFairTurns() }

    private static func replacing(_ payload: String, _ start: NewJob.Start, expiresIn: Interval? = nil) -> NewJob {
        .make("remind", payload) {
            $0.start = start
            $0.expiresIn = expiresIn
            $0.unique = UniqueKey(key: "k", until: .replaced)
        }
    }

    private static func expiring(in time: Interval = 1_000, limit: JobLimit? = nil) -> NewJob {
        var job = limit.map { NewJob.keyed("k", $0) } ?? .make()
        job.expiresIn = time
        return job
    }

    @Test(arguments: 0..<10 as Range<UInt64>) func theLastReplacementRunsAtItsTime(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        var waiting: (id: JobID, due: WallTime, payload: [UInt8])?
        for number in 0..<100 {
            try jobs.pass(.random(in: 1...700, using: &random))
            guard Bool.random(using: &random) else {
                let leased = try jobs.lease()
                #expect(leased.map(\.payload) == waiting.flatMap { $0.due <= jobs.time ? [$0.payload] : nil } ?? [])
                if !leased.isEmpty { waiting = nil }
                for job in leased { try jobs.settle(job) }
                continue
            }
            let due = jobs.time + .random(in: 0...2_000, using: &random) - 500
            var job = Self.replacing("\(number)", .at(due))
            if seed % 2 == 0 { job.plan = NewJob.keyed("k", JobLimit(concurrency: 1)).plan }
            let id = try jobs.enqueue([job])[0]
            #expect(id == waiting?.id ?? id)
            waiting = (id, due, job.payload)
        }
    }

    @Test func aReplacementComputesTheDeadlineAnew() throws {
        let id = try jobs.enqueue([Self.replacing("1", .after(100), expiresIn: 50)])[0]
        #expect(try jobs.details(of: id)?.startBy == jobs.time + 150)
        try jobs.pass(1_000)
        try jobs.enqueue([Self.replacing("2", .after(500), expiresIn: 70)])
        #expect(try jobs.details(of: id)?.startBy == jobs.time + 570)
        try jobs.enqueue([Self.replacing("3", .now)])
        try jobs.pass(10_000)
        #expect(try jobs.lease().map(\.payload) == [Array("3".utf8)])
    }

    @Test func anExpiredJobIsCancelledAndSpendsNoRate() throws {
        try jobs.setRules { $0.limit.rate = JobRate(count: 1, per: .hours(1)) }
        let old = try jobs.enqueue([Self.expiring(), Self.expiring(limit: JobLimit(concurrency: 1))])
        try jobs.pass(1_000)
        let fresh = try jobs.enqueue([Self.expiring()])
        #expect(try jobs.lease().map(\.id) == fresh)
        for id in old {
            let answer = try JobAnswer(reading: try jobs.machine.details(of: id).bytes.span)
            guard case .job(let details) = answer else { throw TurnRun.Broken(promise: "the job is kept") }
            #expect(details.isExpired)
        }
    }

    @Test(arguments: [.started, .finished] as [UniqueKey.Until])
    func anExpiredJobGivesItsUniqueKeyToAFreshOne(until: UniqueKey.Until) throws {
        var job = Self.expiring()
        job.unique = UniqueKey(key: "user:7", until: until)
        let old = try jobs.enqueue([job])
        try jobs.pass(999)
        #expect(try jobs.enqueue([job]) == old)
        try jobs.pass(1)
        let fresh = try jobs.enqueue([job])
        #expect(try fresh != old && jobs.enqueue([job]) == fresh && jobs.lease().map(\.id) == fresh)
    }

    @Test func aTimeInThePastCountsAsNow() throws {
        for payload in ["1", "2"] {
            let id = try jobs.enqueue([Self.replacing(payload, .at(jobs.time - .hours(1)), expiresIn: 500)])[0]
            #expect(try jobs.details(of: id)?.startBy == jobs.time + 500)
        }
    }

    @Test func aDebounceSetsNoDeadlineInThePast() throws {
        try jobs.enqueue([Self.replacing("1", .after(.hours(1)))])
        try jobs.pass(60_000)
        var job = NewJob.debounced("2", type: "remind")
        job.expiresIn = 2_000
        try jobs.enqueue([job])
        try jobs.pass(1)
        #expect(try jobs.lease().count == 1)
    }

    @Test func aSlowWorkerMayStillCompleteAnExpiredJobWithAKey() throws {
        let id = try jobs.enqueue([Self.expiring(limit: JobLimit(concurrency: 1))])[0]
        let run = try jobs.lease()[0]
        try jobs.pass(.minutes(2))
        try jobs.settle(run)
        #expect(try jobs.state(of: id) == .completed)
    }

    @Test func noRetryStartsAfterTheDeadlineButOneByHand() throws {
        let id = try jobs.enqueue([Self.expiring()])[0]
        try jobs.settle(try jobs.lease()[0], .failure(retryIn: 2_000))
        try jobs.pass(2_000)
        #expect(try jobs.lease().isEmpty && jobs.details(of: id)?.isExpired == true)
        try jobs.apply(.retry(id))
        #expect(try jobs.lease().map(\.id) == [id] && jobs.details(of: id)?.startBy == nil)
    }

    @Test func aJobWithSavedStepsNeverExpires() throws {
        let id = try jobs.enqueue([Self.expiring()])[0]
        let run = try jobs.lease()[0]
        try jobs.apply(.step(StepRequest(id: id, name: "charge", .save(run.token, result: nil))))
        try jobs.settle(run, .failure(retryIn: 2_000))
        try jobs.pass(2_000)
        #expect(try jobs.lease().map(\.id) == [id])
    }

    @Test func heldJobsExpireWithinTheBudgetOfEachEntry() throws {
        let limit = JobLimit(concurrency: 1)
        for _ in 0..<3 { try jobs.enqueue(Array(repeating: Self.expiring(limit: limit), count: 1_000)) }
        try jobs.pass(1_000)
        let fresh = try jobs.enqueue([Self.expiring(limit: limit)])
        #expect(try jobs.lease().isEmpty && jobs.count(.cancelled) == 1 + JobLimits.jobsPerEntryMax)
        try jobs.pass(0)
        #expect(try jobs.lease().map(\.id) == fresh)
    }

    @Test func aParentWakesWhenItsLastChildExpiresWhileHeld() throws {
        let limit = JobLimit(concurrency: 1)
        try jobs.enqueue([.keyed("k", limit), .keyed("parent", limit)])
        let runs = try jobs.lease()
        let parent = runs[1]
        let spawn = StepRequest.Action.spawn(parent.token, jobs: [Self.expiring(limit: limit)], queue: nil)
        try jobs.apply(.step(StepRequest(id: parent.id, name: "pay", spawn)))
        let wait = StepRequest.Action.wait(parent.token, until: .after(.days(1)))
        try jobs.apply(.step(StepRequest(id: parent.id, name: "paid", wait, events: JobStep.joinEvents)))
        try jobs.pass(1_000)
        try jobs.settle(runs[0])
        #expect(try jobs.state(of: parent.id) == .ready)
    }

    @Test func olderTablesRefuseBothOptions() throws {
        let jobs = try UpgradedMachine.withFamilies()
        var parent = NewJob.make { $0.plan = JobPlan() }
        parent.plan?.followUps = [FollowUp(on: .completed, Self.expiring())]
        for job in [Self.expiring(), Self.replacing("1", .now), parent] {
            #expect(try jobs.apply(.enqueue(EnqueueRequest(queue: "q", jobs: [job]))) == .refused(.upgradeUnfinished))
        }
    }
}
