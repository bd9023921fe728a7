import Cluster
import Reactor
import TestSupport
import Testing

@testable import JobEngine

/// Job rule: edits.
struct JobEditTests {
    private let jobs: UpgradedMachine

    init() throws { jobs = try UpgradedMachine(version: 12) }

    @discardableResult
    private func edit(_ id: JobID, _ change: JobEdit.Change, if count: Int? = nil) throws -> JobAnswer {
        let answer = try jobs.apply(.edit(JobEdit(id: id, change, if: count)))
        #expect(try JobDamage(in: jobs.machine.database).isEmpty)
        return answer
    }

    private func start(_ job: NewJob = .make()) throws -> LeasedJob {
        let id = try jobs.enqueue([job])[0]
        return try #require(try jobs.lease().first { $0.id == id })
    }

    /// A job with the steps a, b and c, in the wait `paid`.
    private func waitingJob() throws -> LeasedJob {
        let job = try start()
        for (name, result) in [("a", json("1")), ("b", json("null")), ("c", json("3"))] {
            try jobs.step(job, name, .save(job.token, result: result))
        }
        try jobs.step(job, "early", .notify(result: json("true")))
        try jobs.step(job, "paid", .wait(job.token, until: .after(.days(7))))
        return job
    }

    private func steps(of id: JobID) throws -> [String] {
        try jobs.machine.steps.all(of: id).map { $0.step.name + String(decoding: $0.step.result ?? [], as: UTF8.self) }
    }

    @Test func aBlockingJobKeepsItsStateAndItsPlace() throws {
        let sequence = JobSequence(key: "k", blocksOnDeath: true)
        let ids = try jobs.enqueue(["1", "2"].map { .make("send", $0) { $0.sequence = sequence } })
        try jobs.settle(try jobs.lease()[0], .death)
        #expect(try edit(ids[0], .payload(json("100"))) == .edited(count: 1, undo: .payload(json("1"))))
        try edit(ids[1], .payload(json("200")))
        #expect(try ids.map(jobs.state) == [.dead, .held] && jobs.lease().isEmpty)

        try jobs.apply(.retry(ids[0], spares: true))
        for payload in ["100", "200"] {
            let leased = try jobs.lease()
            #expect(leased.map(\.payload) == [json(payload)])
            try jobs.settle(leased[0])
        }
        #expect(try jobs.details(of: ids[0])?.edits == EditHistory(count: 1, lastAt: jobs.time))
        try jobs.apply(.purge(queue: "q", states: [.completed]))
        #expect(try jobs.rows(in: "edits") == 0)
    }

    @Test(arguments: [
        JobEdit.Change.result(json("520"), step: "a"), .result(json("520"), step: "b"), .forget(step: "a"),
        .forget(step: "b"), .payload(json("[1, 2]")),
    ])
    func eachEditChangesOneThingAndItsAnswerUndoesIt(change: JobEdit.Change) throws {
        let id = try waitingJob().id
        let before = try (steps: steps(of: id), job: #require(try jobs.details(of: id)))
        guard case .edited(1, let undo) = try edit(id, change) else {
            Issue.record("the edit was refused")
            return
        }
        let changed = try Set(before.steps).subtracting(steps(of: id))
        #expect(changed.map { String($0.prefix(1)) } == [change.step].compactMap(\.self))
        #expect(try jobs.details(of: id)?.summary == before.job.summary)

        try edit(id, undo)
        #expect(try steps(of: id) == before.steps && jobs.details(of: id)?.payload == before.job.payload)
        try jobs.apply(.step(StepRequest(id: id, name: "paid", .notify(result: nil))))
        #expect(try jobs.leasedIDs() == [id])
    }

    @Test func aForgottenStepThatIsSavedAgainKeepsItsPlaceForALaterRerun() throws {
        let id = try waitingJob().id
        try edit(id, .forget(step: "a"))
        try jobs.apply(.retry(id))
        let job = try jobs.lease()[0]
        try jobs.step(job, "a", .save(job.token, result: json("9")))
        try jobs.settle(job, .death)
        try jobs.apply(.retry(id, from: "c"))
        #expect(try steps(of: id) == ["a9", "bnull", "earlytrue"] && jobs.rows(in: "forgotten") == 0)
    }

    @Test(arguments: ["a", "b"]) func aRerunTakesTheForgottenStepsWithIt(start: String) throws {
        let id = try waitingJob().id
        try edit(id, .forget(step: "b"))
        try jobs.apply(.retry(id, from: start))
        #expect(try steps(of: id) == (start == "a" ? [] : ["a1"]) + ["earlytrue"] && jobs.rows(in: "forgotten") == 0)
    }

    @Test func aRefusalChangesNothing() throws {
        let job = try start()
        try jobs.step(job, "spawn", .spawn(job.token, jobs: [.make("child") { $0.start = .after(9) }], queue: nil))
        try jobs.step(job, "a", .save(job.token, result: nil))
        try jobs.step(job, "paid", .notify(result: nil))
        #expect(try edit(job.id, .payload([49])) == .refused(.runsOrHasCompleted))
        try jobs.settle(job, .death)

        let before = try (steps(of: job.id), jobs.machine.last.number)
        let refusals: [JobEdit.Change: JobRefusal] = [
            .forget(step: "spawn"): .editsSpawn, .result([49], step: "spawn"): .editsSpawn,
            .result([49], step: "paid"): .editsWait, .result([49], step: "typo"): .noSuchResult,
            .result(Array(repeating: 49, count: JobLimits.stepBytesMax), step: "a"): .tooManySteps,
        ]
        for (change, refusal) in refusals { #expect(try edit(job.id, change) == .refused(refusal)) }
        #expect(try edit(job.id, .payload([49]), if: 1) == .refused(.editedMeanwhile))
        #expect(try (steps(of: job.id), jobs.machine.last.number) == before)
    }

    @Test func theSecondOfTwoEditorsIsRefusedButARepeatGetsItsAnswer() throws {
        let id = try jobs.enqueue([.make()])[0]
        let command = JobCommand.edit(JobEdit(id: id, .payload([49]), if: 0))
        let answer = try jobs.apply(command, id: WriteID(high: 1, low: 1))
        #expect(try jobs.apply(command, id: WriteID(high: 1, low: 1)) == answer)
        #expect(try edit(id, .payload([50]), if: 0) == .refused(.editedMeanwhile))
    }

    @Test(arguments: [Settlement.Outcome.complete(result: nil), .failure(), .extend(lease: nil, progress: nil)])
    func theWorkerOfALostLeaseIsRefusedAfterAnEdit(outcome: Settlement.Outcome) throws {
        let job = try start()
        try jobs.pass(.minutes(2))
        try edit(job.id, .payload([49]))
        #expect(try jobs.settle(job, outcome) == .settled([.leaseLost]))
        #expect(try jobs.step(job, "a", .save(job.token, result: nil)) == .settled([.leaseLost]))
        #expect(try jobs.lease().map(\.payload) == [[49]])
    }

    @Test func aCancelledChildThatIsSparedKeepsTheSizesRight() throws {
        var change = QueueChange()
        change.retention = JobRetention(count: 0)
        try jobs.apply(.configure(queue: "q", change))
        let parent = try start()
        try jobs.step(parent, "spawn", .spawn(parent.token, jobs: [.make("child", "1")], queue: nil))
        let child = jobs.machine.last.job
        try jobs.apply(.cancel(child))
        try jobs.pass(1)
        try jobs.dropOld()

        try edit(child, .payload(json("12345")))
        let queue = jobs.machine.queues.rows[0]
        #expect(queue.settledBytes == 5 && jobs.machine.spared?.share(of: queue.id)?.bytes == 5)
    }

    @Test func aFollowUpKeepsTheBytesAroundItsPayload() throws {
        let parent = try start(.make { $0.plan = JobPlan(followedBy: .make("after", #"{"parent":1}"#)) })
        try jobs.settle(parent, .complete(result: json("7")))
        let id = jobs.machine.last.job
        func whole(_ own: String) -> [UInt8] {
            let facts = #""id":"\#(parent.id)","state":"completed","attempt":1,"result":7"#
            return json(#"{"payload":\#(own),"parent":{\#(facts)}}"#)
        }

        #expect(try edit(id, .payload(json("[ 2 ]"))) == .edited(count: 1, undo: .payload(whole(#"{"parent":1}"#))))
        #expect(try jobs.details(of: id)?.payload == whole("[ 2 ]"))

        let alike = String(decoding: whole(" 3"), as: UTF8.self)
        let copy = try jobs.enqueue([.make("after", alike) { $0.tags = [parent.id.parentTag] }])[0]
        try edit(copy, .payload(json("4")))
        #expect(try jobs.details(of: copy)?.payload == json("4"))
    }

    @Test func aMessageIsNotEditedAndItsCallbackHidesItsCopy() throws {
        let target = PushTarget(url: "https://a.example/secret", origin: "https://a.example")
        var plan = JobPlan(followedBy: .make("callback", "null"))
        plan.message = PushMessage(.text, method: "POST", target)
        try jobs.setRules { $0.takesMessages = true }
        let id = try jobs.enqueue([.make("message", #""body""#) { $0.plan = plan }])[0]
        #expect(try edit(id, .payload([49])) == .refused(.editsMessage))

        try jobs.settle(try jobs.lease()[0])
        try jobs.apply(.purge(queue: "q", states: [.completed]))
        let callback = try jobs.lease()[0]
        #expect(callback.push?.source?.message == plan.message && callback.push?.source?.payload == json(#""body""#))
        #expect(
            try callback.payload.last == UInt8(ascii: "}") && jobs.details(of: callback.id)?.payload == callback.payload
        )
        let search = JobSearch(JobFilter(), text: "secret", after: nil, limit: 9)
        #expect(try jobs.machine.search(search) == .found([], next: nil))
    }

    @Test func aJobWhoseDamageIsKnownStaysDead() throws {
        let id = try jobs.enqueue([.make()])[0]
        try jobs.machine.tables.markPayloadLost(of: id)
        #expect(try edit(id, .payload([49])) == .refused(.damagedPayload))
    }

    @Test(arguments: [false, true]) func aWaitingJobRerunsFromAStepAndKeepsItsNotifications(isOrdered: Bool) throws {
        try jobs.setRules { $0.isOrdered = isOrdered }
        let id = try waitingJob().id
        try jobs.apply(.retry(id, spares: true, from: "b"))
        #expect(try steps(of: id) == ["a1", "earlytrue"] && jobs.leasedIDs() == [id])
        #expect(try JobDamage(in: jobs.machine.database).isEmpty)
    }

    @Test func aRerunRefusesTheWorkerOfALostLease() throws {
        let job = try start()
        try jobs.step(job, "a", .save(job.token, result: nil))
        try jobs.pass(.minutes(2))
        try jobs.apply(.retry(job.id, spares: true, from: "a"))
        #expect(try jobs.settle(job) == .settled([.leaseLost]) && steps(of: job.id).isEmpty)
    }
}

private func json(_ text: String) -> [UInt8] { Array(text.utf8) }

extension JobPlan {
    fileprivate init(followedBy job: NewJob) {
        self.init()
        followUps = [FollowUp(on: .completed, job)]
    }
}
