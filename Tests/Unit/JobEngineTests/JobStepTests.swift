import Cluster
import Reactor
import TestSupport
import Testing

@testable import JobEngine

struct JobStepTests {
    private let jobs: UpgradedMachine
    private let job: LeasedJob

    init() throws {
        jobs = try UpgradedMachine()
        try jobs.enqueue([.make { $0.timeout = 1_000 }])
        job = try jobs.lease()[0]
    }

    @discardableResult
    private func step(_ name: String, _ action: StepRequest.Action) throws -> JobAnswer {
        try jobs.apply(.step(StepRequest(id: job.id, name: name, action)))
    }

    @Test(arguments: [true, false]) func aClaimWorksBeforeAndAfterTheFirstStep(claimsFirst: Bool) throws {
        let claim = JobCommand.durable(DurableLogCall(database: 8, .claim))
        if claimsFirst { try jobs.apply(claim) }
        #expect(try step("a", .save(JobToken(rawValue: 99), result: nil)) == .settled([.leaseLost]))
        try step("a", .save(job.token, result: nil))
        #expect(try jobs.machine.durableTables.restore(at: 1) == (claimsFirst ? 0 : nil))
        #expect(try jobs.apply(claim) != .refused(.conflict) && jobs.rows(in: "groups") == 1)
    }

    @Test func anUndoneFirstStepLeavesNoRow() throws {
        try jobs.machine.begin()
        _ = try jobs.machine.perform(StepRequest(id: job.id, name: "a", .notify(result: nil)))
        try jobs.machine.undo()
        #expect(try jobs.machine.answer(.steps(job.id)) == .steps([]) && jobs.rows(in: "steps") == 0)
    }

    @Test func aLateReleaseBetweenStepsRulesOutALateCompletion() throws {
        try step("a", .save(job.token, result: nil))
        try jobs.pass(1_000)
        try jobs.settle(job, .release(after: nil))
        try jobs.settle(job)
        #expect(jobs.count(.ready) == 1)
    }

    @Test func aRemovedJobLeavesNoRow() throws {
        try step("a", .save(job.token, result: [49]))
        try jobs.settle(job)
        try jobs.apply(.purge(queue: "q", states: [.completed]))
        #expect(try jobs.rows(in: "steps") == 0 && jobs.machine.queues.rows[0].settledBytes == 0)
    }

    @Test func aStepBeyondTheLimitIsRefusedAndDoesNotEndTheLease() throws {
        for number in 0..<JobLimits.stepsMax { try step("\(number)", .save(job.token, result: nil)) }
        #expect(try step("more", .wait(job.token, until: .after(9))) == .refused(.tooManySteps))
        #expect(try jobs.rows(in: "steps") == JobLimits.stepsMax && jobs.count(.leased) == 1)
    }

    @Test(arguments: [true, false]) func aRewindMovesOnlyWaitsThatBeganInTheWrongTime(isWrong: Bool) throws {
        try jobs.pass(500)
        try step("nap", .wait(job.token, until: .after(5_000)))
        let rewind = JobRewind(time: jobs.time - 60_000, relativeSince: jobs.time + (isWrong ? 0 : 1))
        try jobs.transact { try jobs.machine.rewind(rewind) }
        let deadline = (isWrong ? rewind.time : jobs.time) + 5_000
        #expect(try jobs.machine.steps.all(of: job.id).map(\.step.until) == [deadline])
        #expect(try jobs.machine.findJob(job.id)?.rank == deadline.milliseconds)
    }

    @Test(.optimisedOnly, arguments: 1...12 as ClosedRange<UInt64>) func randomCommandsAgreeWithANaiveModel(
        seed: UInt64
    ) throws {
        var random = SeededRandom(seed: seed)
        let copies = [try UpgradedMachine(), try UpgradedMachine()]
        var new = seed % 3 == 0 ? NewJob.keyed("k", JobLimit(concurrency: 1)) : .make()
        (new.timeout, new.attemptsMax) = (1_000, 2)
        for copy in copies where seed % 2 == 0 { try copy.setRules { $0.isOrdered = true } }
        let ids = try copies.map { try $0.enqueue([new, new]) }[0]
        var models = [NaiveSteps(), NaiveSteps()]
        for round in 0..<600 {
            for copy in copies where round == 300 {
                try copy.transact { try copy.machine.upgradeMachine(to: .summedSteps) }
            }
            let index = Int.random(in: 0...1, using: &random)
            let before = try copies[0].machine.namedJob(ids[index])
            let command = Self.draw(for: before, round: round, using: &random)
            let answers = try copies.map { try $0.apply(command) }
            let after = try copies[0].machine.namedJob(ids[index])
            models[index].check(command, answers[0], before: before, after: after, at: copies[0].time)
            #expect(try copies[0].machine.answer(.steps(ids[index])) == .steps(models[index].steps))
            #expect(after.size == models[index].steps.reduce(new.payload.count) { $0 + $1.size })
            let pause = Interval.random(in: 0...300, using: &random)
            for copy in copies { try copy.pass(pause) }
        }
        let settled = try ids.map(copies[0].machine.namedJob).filter { [.completed, .cancelled].contains($0.state) }
        #expect(copies[0].machine.queues.rows[0].settledBytes == settled.reduce(0) { $0 + $1.size })
        #expect(try copies[0].machine.checksum(from: .lowest) == copies[1].machine.checksum(from: .lowest))
        #expect(Set(models.flatMap(\.steps).map(\.state)).isSuperset(of: [.done, .notified, .elapsed]))
    }

    private static func draw(for job: JobRow, round: Int, using random: inout SeededRandom) -> JobCommand {
        let name = "\(round / 15 + .random(in: 0...1, using: &random))"
        let token = Int.random(in: 0..<10, using: &random) == 0 ? JobToken(rawValue: 1) : job.token
        let step = { JobCommand.step(StepRequest(id: job.id, name: name, $0)) }
        let settle = { JobCommand.settle([Settlement(id: job.id, token: token, outcome: $0)]) }
        return switch Int.random(in: 0..<25, using: &random) {
        case 0..<6: .lease(LeaseRequest(queues: ["q"]))
        case 6..<10: step(.save(token, result: Array("\(round)".utf8)))
        case 10..<16: step(.wait(token, until: .after(.random(in: 0...2_000, using: &random))))
        case 16..<19: step(.notify(result: Array("\(round)".utf8)))
        case 19..<22: .retry(job.id)
        case 22: .cancel(job.id)
        case 23: settle(.failure(retryIn: 200))
        default: settle(.complete(result: nil))
        }
    }
}

/// The steps of one job, in an array.
private struct NaiveSteps {
    var steps: [JobStep] = []

    mutating func check(_ command: JobCommand, _ answer: JobAnswer, before: JobRow, after: JobRow, at time: WallTime) {
        if case .retry = command, before.isParked {
            for index in steps.indices where steps[index].state == .waiting { end(index, .elapsed, at: time) }
        }
        guard case .step(let request) = command else { return }
        let isResult = if case .save = request.action { true } else { false }
        let index = steps.firstIndex { $0.name == request.name && ($0.state == .done) == isResult } ?? steps.count
        let old = index < steps.count ? steps[index] : nil
        let (isOpen, isLate) = (old?.state == .waiting, old?.until ?? .never <= time)
        let hasLease =
            !before.state.isSettled && before.token.rawValue != 0 && [.running, .lost].contains(before.ending)
        switch request.action {
        case .spawn: preconditionFailure("JobChildrenTests has the model of children")
        case .wait(before.token, _) where before.isParked && isOpen: break
        case .save(let token, _) where token != before.token || !hasLease,
            .wait(let token, _) where token != before.token || !hasLease:
            #expect(answer == .settled([.leaseLost]) || answer == .settled([.cancelled]))
            return
        case .save(_, let result):
            if old == nil { steps.append(JobStep(name: request.name, state: .done, at: time, result: result)) }
            #expect(after.state == .leased && (old != nil || after.attempt == 1 && after.lostCount == 0))
        case .wait(_, let start):
            if old == nil, case .after(let delay) = start {
                steps.append(JobStep(name: request.name, state: .waiting, at: time, until: time + delay))
            }
            if steps[index].state == .waiting, steps[index].until! <= time { end(index, .elapsed, at: time) }
            let isWaiting = steps[index].state == .waiting
            #expect(
                isWaiting ? after.isParked && after.rank == steps[index].until?.milliseconds : after.state == .leased)
        case .notify where [.completed, .cancelled].contains(before.state) && (old == nil || isOpen && !isLate):
            #expect(answer == .refused(.conflict))
            return
        case .notify(let result):
            if old == nil { steps.append(JobStep(name: request.name, state: .notified, at: time, result: result)) }
            if isOpen { end(index, isLate ? .elapsed : .notified, isLate ? nil : result, at: time) }
            #expect(after.isParked == (before.isParked && !isOpen))
        }
        #expect(answer == .steps([steps[index]]))
    }

    private mutating func end(_ index: Int, _ state: JobStep.State, _ result: [UInt8]? = nil, at time: WallTime) {
        (steps[index].state, steps[index].result, steps[index].at) = (state, result, time)
    }
}
