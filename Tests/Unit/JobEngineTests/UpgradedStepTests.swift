import Cluster
import Raft
import Reactor
import TestSupport
import Testing

@testable import JobEngine

/// Version 6 of the tables: a kept place, checksums, and waits for several events.
final class UpgradedStepTests {
    private let jobs: UpgradedMachine
    private var job: LeasedJob!

    init() throws { jobs = try UpgradedMachine() }

    private func upgradeMachine() throws { try jobs.transact { try jobs.machine.upgradeMachine(to: .summedSteps) } }

    private func start(_ new: NewJob = .make(), hasChecksums: Bool = true) throws {
        if hasChecksums { try upgradeMachine() }
        try jobs.enqueue([new])
        try runNext()
    }

    private func runNext() throws {
        let next = try #require(try jobs.lease(1).first)
        job = next
    }

    private func send(_ name: String, _ action: StepRequest.Action, on events: [String] = []) throws -> JobAnswer {
        try jobs.apply(.step(StepRequest(id: job.id, name: name, action, events: events)))
    }

    @discardableResult
    private func save(_ name: String) throws -> JobAnswer { try send(name, .save(job.token, result: [49])) }

    @discardableResult
    private func wait(_ name: String, on events: [String] = []) throws -> JobAnswer {
        try send(name, .wait(job.token, until: .after(1_000)), on: events)
    }

    @discardableResult
    private func notify(_ name: String, _ result: [UInt8]? = nil) throws -> JobAnswer {
        try send(name, .notify(result: result))
    }

    private func release() throws { try jobs.settle(job, .release(after: nil)) }

    // MARK: The place

    @Test(arguments: [true, false], [true, false])
    func aJobThatChangesRunsKeepsItsPlaceOnlyInVersion6(hasChecksums: Bool, hasKey: Bool) throws {
        var new = hasKey ? NewJob.keyed("k", JobLimit(concurrency: 1)) : .make()
        try start(new, hasChecksums: hasChecksums)
        new.priority = 9
        let rival = try jobs.enqueue([new])[0]
        try save("balance")
        try release()
        #expect(try jobs.lease(1).map(\.id) == [hasChecksums ? job.id : rival])
    }

    @Test func aRunThatSavesNothingNewFreesThePlace() throws {
        try start()
        let rival = try jobs.enqueue([.make()])
        try save("a")
        try release()
        try jobs.pass(5)
        try runNext()
        try save("a")
        try notify("b")
        try release()
        #expect(try jobs.lease(1).map(\.id) == rival)
    }

    @Test func aJobBetweenRunsIsAsOldAsItsLastRunAndHidesNoOlderJob() throws {
        try start()
        let began = jobs.time
        try jobs.pass(10)
        try jobs.enqueue([.make { $0.priority = 9 }])
        for (name, oldest) in [("a", began), ("b", began + 10)] {
            try save(name)
            try release()
            #expect(try jobs.machine.figures(0).oldestReadyAt == oldest)
            try jobs.pass(10)
            try runNext()
        }
    }

    // MARK: Checksums

    private static let harms =
        ["result = x'39'", "name = upper(name)", "number = number + 64", "state = 3", "state = 9", "is_wait = 1"]
        + ["job = job + 1", "events = upper(events)", "event = 'other'", "checksum = NULL"]

    @Test(arguments: harms, [true, false]) func aDamagedStepIsNeverHandedOut(harm: String, isAlone: Bool) throws {
        try start()
        try save("charge")
        try wait("outcome", on: ["paid"])
        try notify("paid")
        try jobs.machine.database.execute("UPDATE steps SET \(harm)")
        jobs.machine.tables.hasOtherCopies = !isAlone
        #expect(try JobDamage(in: jobs.machine.database).steps == [job.id])

        guard isAlone else {
            #expect(throws: JobTables.damaged(job.id)) { try self.jobs.machine.answer(.steps(self.job.id)) }
            #expect(throws: JobTables.damaged(job.id)) { try self.jobs.lease() }
            return
        }
        #expect(try jobs.machine.answer(.steps(job.id)) == .refused(.damagedSteps))
        #expect(try jobs.lease().isEmpty && jobs.count(.dead) == 1)

        // The loss is known now, so it must not stop the copies that a new node makes.
        jobs.machine.tables.hasOtherCopies = true
        try jobs.apply(.retry(job.id))
        try notify("paid")
        _ = try jobs.machine.answer(.steps(job.id))
        #expect(try jobs.lease().isEmpty && JobDamage(in: jobs.machine.database).isEmpty)
    }

    @Test func noRequestReturnsOrRepairsADamagedRow() throws {
        try start()
        try save("charge")
        try jobs.machine.database.execute("UPDATE steps SET result = x'39'")
        #expect(try save("charge") == .refused(.damagedSteps))
        try wait("outcome", on: ["paid"])
        try jobs.machine.database.execute("UPDATE steps SET events = 'pain' WHERE is_wait")
        #expect(try notify("paid") == .refused(.damagedSteps))
        try jobs.apply(.retry(job.id))
        #expect(try jobs.machine.steps.all(of: job.id).map(\.isSound) == [false, false])
    }

    @Test func olderRowsAreSummedAndSurviveARewindAndAnEarlyRun() throws {
        try start(hasChecksums: false)
        try save("charge")
        try wait("nap")
        try jobs.machine.database.execute("UPDATE steps SET checksum = NULL")
        let before = try jobs.machine.checksum(from: .lowest)
        try upgradeMachine()
        #expect(try jobs.machine.checksum(from: .lowest) == before)

        try jobs.transact { try jobs.machine.rewind(JobRewind(time: jobs.time - 60_000, relativeSince: jobs.time)) }
        try jobs.apply(.retry(job.id))
        try runNext()
        #expect(try wait("nap").step?.state == .elapsed)
    }

    // MARK: Events

    @Test func eventsNeedVersion6() throws {
        try start(hasChecksums: false)
        #expect(try wait("w", on: ["a"]) == .refused(.upgradePending) && jobs.rows(in: "steps") == 0)
    }

    @Test(arguments: [0, 5] as [Interval]) func theEarliestNotificationWinsAndIsNotUsedUp(pause: Interval) throws {
        try start()
        try notify("b", [49])
        try jobs.pass(pause)
        try notify("a", [50])
        for name in ["monday", "tuesday", "monday"] {
            let step = try wait(name, on: ["a", "b"]).step
            #expect(step?.event == "b" && step?.result == [49] && jobs.count(.leased) == 1)
        }
    }

    @Test func onlyAnEventOfItsFirstListWakesAWait() throws {
        try start()
        try wait("w", on: ["a", "\u{E9}"])
        try wait("w", on: ["c"])
        for other in ["c", "e\u{301}"] { try notify(other) }
        #expect(try notify("w") == .refused(.nameOfWait) && jobs.count(.scheduled) == 1)

        try notify("a", [49])
        try notify("\u{E9}", [50])
        try runNext()
        let step = try wait("w", on: ["c"]).step
        #expect(step?.event == "a" && step?.result == [49])
        #expect(try jobs.machine.answer(.steps(job.id)).step == step)
        #expect(try wait("c", on: ["a"]) == .refused(.nameOfWait) && wait("x", on: ["w"]).step?.state == .waiting)
    }

    @Test func anOverdueWaitElapsesAndTheNextOneGetsTheEvent() throws {
        try start()
        try wait("monday", on: ["verified"])
        try jobs.pass(1_000)
        try notify("verified")
        try runNext()
        #expect(try wait("monday", on: ["verified"]).step?.state == .elapsed)
        #expect(try wait("tuesday", on: ["verified"]).step?.event == "verified")
    }

    @Test func anEventWhoseOwnWaitHasElapsedStaysClosed() throws {
        try start()
        try wait("a")
        try jobs.pass(1_000)
        try runNext()
        try wait("a")
        try wait("w", on: ["a"])
        #expect(try notify("a").step?.state == .elapsed && jobs.count(.scheduled) == 1)
    }

    @Test func oneLargeEventCannotMakeTheListHuge() throws {
        try start()
        try notify("a", Array(repeating: 49, count: JobLimits.shortResultBytesMax))
        for number in 0..<16 { #expect(try wait("\(number)", on: ["a"]).step?.event == "a") }
        #expect(try wait("more", on: ["a"]) == .refused(.tooManySteps))
    }

    @Test func aLeaderWhoseTimeIsAheadTranslatesTheDeadlineAndKeepsTheEvents() {
        let moment = Moment(monotonic: 0, wall: 1_000)
        let status = JobDatabaseStatus(time: 900_000)
        var keeper = PartitionClock(.zero, status, JobStoreSettings(), .machine, at: moment)
        _ = keeper.dueEntry(at: moment, status, JobStoreSettings(), .machine)
        let wait = { (until: NewJob.Start) in
            JobCommand.step(
                StepRequest(id: .lowest, name: "w", .wait(JobToken(rawValue: 1), until: until), events: ["a"]))
        }
        #expect(keeper.translate(wait(.at(5_000)), time: 900_000, wall: 1_000) == wait(.after(4_000)))
    }
}

extension JobAnswer {
    fileprivate var step: JobStep? { if case .steps(let steps) = self { steps.first } else { nil } }
}
