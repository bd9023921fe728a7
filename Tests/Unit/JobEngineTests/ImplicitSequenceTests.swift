import Cluster
import Reactor
import TestSupport
import Testing

@testable import JobEngine

/// Job rules: implicit sequences, coalesced ticks.
struct ImplicitSequenceTests {
    private let jobs: UpgradedMachine
    private let shop = NewJob.keyed("shop", JobLimit(concurrency: 5)).plan

    init() throws { jobs = try UpgradedMachine(version: 12) }

    private func leaseOne(_ jobs: UpgradedMachine) throws -> LeasedJob {
        let leased = try jobs.lease()
        try #require(leased.count == 1)
        return leased[0]
    }

    /// The job waits for one child, which is returned.
    private func join(_ job: LeasedJob, _ jobs: UpgradedMachine) throws -> JobID {
        try jobs.step(job, "spawn", .spawn(job.token, jobs: [.make("child")], queue: nil))
        let child = jobs.machine.last.job
        try jobs.apply(.step(.join(job, until: .after(.days(1)))))
        return child
    }

    // MARK: Debounce and replace

    @Test func aNewerJobWaitsDespiteALimitAndStaysHeldWhenItTakesAPayload() throws {
        let old = try jobs.enqueue([.replacing("1") { $0.plan = shop }])
        let running = try leaseOne(jobs)
        let new = try jobs.enqueue([.replacing("2") { $0.plan = shop }])
        #expect(try jobs.enqueue([.replacing("3") { ($0.start, $0.priority) = (.after(5_000), 9) }]) == new)
        let summary = try #require(try jobs.details(of: new[0])?.summary)
        #expect(summary.state == .held && summary.stateAt == jobs.time + 5_000)
        #expect(summary.sequencePosition?.behind == old[0] && summary.sequencePosition?.isImplicit == true)

        try jobs.settle(running)
        try jobs.pass(4_999)
        #expect(try jobs.leasedIDs() == [])
        try jobs.pass(1)
        #expect(try leaseOne(jobs).payload == Array("3".utf8))
        #expect(try jobs.rows(in: "plans") == 1, "no serial key is stored")
    }

    @Test(arguments: ["fails", "retrying", "last attempt", "sleeping", "begins to wait"])
    func anOutdatedJobGivesWay(situation: String) throws {
        let old = try jobs.enqueue([.replacing("1") { $0.attemptsMax = situation == "last attempt" ? 1 : 9 }])[0]
        let running = try leaseOne(jobs)
        let sleep = StepRequest.Action.wait(running.token, until: .after(.days(3)))
        if situation == "retrying" { try jobs.settle(running, .failure()) }
        if situation == "sleeping" { try jobs.step(running, "w", sleep) }
        let new = try jobs.enqueue([.replacing("2")])
        if situation == "begins to wait" { try jobs.step(running, "w", sleep) }
        if situation == "last attempt" { try jobs.settle(running, .failure()) }
        for _ in 0..<2 where situation == "fails" {
            #expect(try jobs.settle(running, .failure()) == .settled([.done(.cancelled, expiresAt: nil)]))
        }

        #expect(try situation == "last attempt" ? jobs.state(of: old) == .dead : jobs.cause(of: old) == .replaced)
        #expect(try jobs.leasedIDs() == new)
        #expect(try jobs.apply(.retry(old, spares: true)) == .refused(.superseded))
    }

    @Test(arguments: [false, true]) func anOutdatedJobWithStepsRunsToItsEnd(waitsForChild: Bool) throws {
        let old = try jobs.enqueue([.replacing("1")])
        let running = try leaseOne(jobs)
        let new = try jobs.enqueue([.replacing("2")])
        if waitsForChild {
            let child = try join(running, jobs)
            let leased = try leaseOne(jobs)
            #expect(leased.id == child)
            try jobs.settle(leased)
        } else {
            try jobs.step(running, "render", .save(running.token, result: nil))
            try jobs.settle(running, .failure(retryIn: 5_000))
            #expect(try jobs.leasedIDs() == [])
            try jobs.pass(5_000)
        }
        let again = try leaseOne(jobs)
        #expect([again.id] == old)
        try jobs.settle(again)
        #expect(try jobs.leasedIDs() == new)
    }

    @Test func aRestartedJobGoesBeforeOneThatHasNotStarted() throws {
        let old = try jobs.enqueue([.replacing("1")])
        try jobs.settle(try leaseOne(jobs), .death)
        let new = try jobs.enqueue([.replacing("2")])
        try jobs.apply(.retry(old[0]))
        let again = try leaseOne(jobs)
        #expect([again.id] == old)
        try jobs.settle(again)
        #expect(try jobs.leasedIDs() == new)
    }

    @Test func aNewPayloadRunsAfterAllRestartedJobs() throws {
        let first = try jobs.enqueue([.replacing("1")])[0]
        try jobs.apply(.cancel(first, isForced: true))
        let second = try jobs.enqueue([.replacing("2")])[0]
        try jobs.settle(try leaseOne(jobs))
        for id in [first, second] { try jobs.apply(.retry(id)) }
        try jobs.enqueue([.replacing("3")])
        var payloads: [[UInt8]] = []
        while let job = try jobs.lease().first {
            payloads.append(job.payload)
            try jobs.settle(job)
        }
        #expect(payloads.last == Array("3".utf8))
    }

    @Test func aDueJobThatWaitsCountsAsLateAndNotAsAStuckSequence() throws {
        try jobs.enqueue([.replacing("1") { $0.timeout = .days(1) }])
        _ = try jobs.lease()
        try jobs.enqueue([.replacing("2")])
        let dueAt = jobs.time
        try jobs.pass(.hours(1))
        let figures = try #require(try jobs.figures())
        #expect(figures.oldestReadyAt == dueAt && figures.oldestSequenceAt == nil)
        #expect(try jobs.machine.answer(.sequences(queue: "q")) == .sequences(SequenceOverview(waiting: 1, oldest: [])))
    }

    // MARK: Schedules

    @Test(arguments: [false, true]) func aTickWaitsWhileTheJobBeforeWaitsForItsChildren(hasLimit: Bool) throws {
        try jobs.putSchedule { $0.plan = hasLimit ? shop : nil }
        let first = try jobs.tick()
        let child = try join(try leaseOne(jobs), jobs)
        let second = try jobs.tick()
        for id in [child, first, second] {
            let job = try leaseOne(jobs)
            #expect(job.id == id)
            try jobs.settle(job)
        }
    }

    @Test(arguments: [false, true]) func aRetryGivesUpItsPlaceAndReturnsFirst(isOrdered: Bool) throws {
        try jobs.setRules { $0.isOrdered = isOrdered }
        try jobs.putSchedule()
        let ids = try (0..<3).map { _ in try jobs.tick() }
        try jobs.settle(try leaseOne(jobs), .failure(retryIn: 5_000))
        let between = try jobs.lease()
        #expect(between.map(\.id) == (isOrdered ? [] : [ids[1]]))
        for job in between { try jobs.settle(job) }
        try jobs.pass(5_000)
        for id in ids where !between.contains(where: { $0.id == id }) {
            let job = try leaseOne(jobs)
            #expect(job.id == id)
            try jobs.settle(job)
        }
    }

    @Test func ticksJoinOnlyBehindAJobThatHasStarted() throws {
        try jobs.putSchedule { $0.expiresIn = 10_000 }
        try jobs.tick()
        try jobs.pass(1_000)
        let waiting = try jobs.tick()
        let tags = try jobs.details(of: waiting)?.summary.tags
        let running = try leaseOne(jobs)
        try jobs.putSchedule { ($0.payload, $0.expiresIn) = (Array("2".utf8), 10_000) }
        for _ in 0..<3 {
            try jobs.pass(9_000)
            #expect(try jobs.tick() == waiting)
        }

        let name = ScheduleName(queue: "q", id: "s")
        #expect(try jobs.machine.automation.schedules.row(name)?.details.joinedTicks == 3)
        try jobs.apply(.schedule(ScheduleRequest(name, .run)))
        #expect(jobs.count(.held) == 2)
        try jobs.settle(running)
        let next = try leaseOne(jobs)
        #expect(next.id == waiting && next.payload == Array("2".utf8) && next.tags == tags)
    }

    @Test func ticksWithALongDelayDoNotPileUpEither() throws {
        try jobs.putSchedule { $0.start = .after(2_000) }
        try jobs.tick()
        try jobs.pass(2_000)
        _ = try leaseOne(jobs)
        for _ in 0..<20 {
            try jobs.tick()
            try jobs.pass(1_000)
        }
        #expect(jobs.count(.held) == 2)
    }

    @Test func aRepeatedPutChangesOnlyItsTime() throws {
        try jobs.putSchedule()
        let before = try #require(try jobs.machine.automation.schedules.row(ScheduleName(queue: "q", id: "s")))
        try jobs.pass(5_000)
        try jobs.putSchedule()
        let after = try #require(try jobs.machine.automation.schedules.row(before.timing.number))
        #expect(after.timing == before.timing && after.details.storedAt == jobs.time)
    }

    // MARK: The handover

    @Test(arguments: [2, 2_500]) func ticksFromBeforeTheUpgradeKeepTheirOrder(count: Int) throws {
        let jobs = try UpgradedMachine(version: 11)
        try jobs.putSchedule()
        var ids = try (0..<count).map { _ in try jobs.tick() }
        let running = try leaseOne(jobs)
        try jobs.upgradeMachine(to: 12)
        ids.insert(try join(running, jobs), at: 0)
        try jobs.pass(0)
        #expect(try JobDamage(in: jobs.machine.database).isEmpty)
        for id in ids {
            let job = try leaseOne(jobs)
            try #require(job.id == id)
            try jobs.settle(job)
        }
    }

    @Test(arguments: [false, true]) func aJobThatRunsAcrossTheUpgradeHoldsUpTheNext(hasLimit: Bool) throws {
        let jobs = try UpgradedMachine(version: 11)
        try jobs.enqueue([.replacing("1") { $0.plan = hasLimit ? shop : nil }])
        let running = try leaseOne(jobs)
        try jobs.upgradeMachine(to: 12)
        let new = try jobs.enqueue([.replacing("2")])
        #expect(try jobs.leasedIDs() == [])
        try jobs.settle(running)
        #expect(try jobs.leasedIDs() == new)
    }

    @Test func aDeadTickFromBeforeTheUpgradeWaitsForItsTurn() throws {
        let jobs = try UpgradedMachine(version: 11)
        try jobs.putSchedule()
        let old = try jobs.tick()
        try jobs.settle(try leaseOne(jobs), .death)
        try jobs.upgradeMachine(to: 12)
        try jobs.tick()
        let running = try leaseOne(jobs)
        try jobs.apply(.redrive(queue: "q", type: nil, max: 9, spares: true))
        #expect(try jobs.leasedIDs() == [])
        try jobs.settle(running)
        #expect(try jobs.leasedIDs() == [old])
    }
}

extension StepRequest {
    static func join(_ job: LeasedJob, name: String = "join", until: NewJob.Start) -> StepRequest {
        var request = StepRequest(id: job.id, name: name, .wait(job.token, until: until))
        request.events = JobStep.joinEvents
        return request
    }
}
