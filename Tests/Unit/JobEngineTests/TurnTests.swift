import Foundation
import Reactor
import TestSupport
import Testing

@testable import JobEngine

struct TurnTests {
    private static let seeds = ProcessInfo.processInfo.environment["ALL_SEEDS"] == nil ? 200 : 2_000 as UInt64

    /// The seeds that break each promise.
    private func broken(_ seeds: ClosedRange<UInt64>, version: Int) throws -> [String: [UInt64]] {
        var found: [String: [UInt64]] = [:]
        for seed in seeds {
            do {
                let run = try TurnRun(seed: seed, version: version)
                try run.mix(steps: 150)
                try run.finish()
            } catch let error as TurnRun.Broken {
                found[error.promise, default: []].append(seed)
            }
        }
        return found
    }

    @Test(.optimisedOnly, arguments: [9, 10, 11, 13]) func allFeaturesOfAQueueTogetherKeepTheirPromises(version: Int)
        throws
    {
        let found = try broken(1...Self.seeds, version: version)
        #expect(found == [:])
    }

    @Test func theChecksFindTheFaultsOfVersion6() throws {
        #expect(try broken(1...6, version: 6)["a started job keeps its slot"] != nil)
    }

    @Test func theChecksFindTheFaultsOfVersion7() throws {
        let found = try broken(1...20, version: 7)
        #expect(Set(found.keys) == ["a late worker is refused only for a rival", "no type overtakes another"])
        #expect(try broken(1...20, version: 8) == [:])
    }

    @Test func anUndoneUpgradeIsForgottenAndAnUpgradeTakesNoEntryNumber() throws {
        let machine = try UpgradedMachine().machine
        try machine.begin()
        try machine.upgradeMachine(to: .strictOrder)
        #expect(try machine.database.number(of: "user_version") == 58 && machine.last.number == 0)
        try machine.undo()
        #expect(machine.machineVersion < .strictOrder)
        #expect(
            try machine.retry(.lowest, if: SeenState(.dead, at: 1), spares: false, from: nil)
                == .refused(.upgradePending))
    }

    @Test func aJobThatIsHeldAtTheFrontDuringTheUpgradeGoesOn() throws {
        let jobs = try UpgradedMachine()
        try jobs.transact { try jobs.machine.upgradeMachine(to: .summedSteps) }
        try jobs.setRules { $0.isOrdered = true }
        try jobs.enqueue(Array(repeating: .keyed("k", JobLimit(concurrency: 2)), count: 2))
        let first = try jobs.lease()[0]
        try jobs.enqueue([.keyed("k", JobLimit(concurrency: 1))])
        try jobs.apply(.step(StepRequest(id: first.id, name: "a", .save(first.token, result: nil))))
        try jobs.settle(first, .release(after: nil))
        #expect(try jobs.machine.findJob(first.id)?.state == .held)
        try jobs.transact { try jobs.machine.upgradeMachine(to: .strictTurns) }
        try jobs.pass(1)
        #expect(try jobs.lease().map(\.id) == [first.id])
    }

    @Test(arguments: [false, true]) func aLateWorkerDoesNotGetBetweenTwoSteps(isKeyed: Bool) throws {
        let jobs = try UpgradedMachine()
        try jobs.transact { try jobs.machine.upgradeMachine(to: .strictOrder) }
        let one = JobLimit(concurrency: 1)
        if !isKeyed { try jobs.setRules { $0.limit = one } }
        var job: NewJob = isKeyed ? .keyed("k", one) : .make()
        job.timeout = 100
        try jobs.enqueue([job, job])
        let late = try jobs.lease()[0]
        try jobs.pass(100)
        let other = try jobs.lease()[0]
        try #require(other.id != late.id)
        try jobs.apply(.step(StepRequest(id: other.id, name: "a", .save(other.token, result: nil))))
        try jobs.settle(other, .release(after: nil))
        try jobs.settle(late, .extend(lease: nil, progress: nil))
        #expect(try jobs.lease().map(\.id) == [other.id])
    }

    @Test(arguments: [false, true]) func aLateCompletionCountsUnlessTheDeathHasAFollowUp(hasFollowUp: Bool) throws {
        let jobs = try UpgradedMachine()
        try jobs.transact { try jobs.machine.upgradeMachine(to: .strictTurns) }
        var plan = JobPlan()
        plan.followUps = [FollowUp(on: hasFollowUp ? .dead : .completed, .make())]
        try jobs.enqueue([.make { ($0.timeout, $0.plan) = (100, plan) }])
        var leases: [LeasedJob] = []
        for _ in 0..<3 {
            leases += try jobs.lease()
            try jobs.pass(100)
        }
        try jobs.settle(leases[2])
        #expect(try jobs.machine.findJob(leases[2].id)?.state == (hasFollowUp ? .dead : .completed))
        #expect(jobs.count(.ready) == 1)
    }

    @Test(arguments: 1...2) func aLateWorkerGoesOnWhileOthersOfItsKeyAreMerelyReady(count: Int) throws {
        let jobs = try UpgradedMachine()
        try jobs.transact { try jobs.machine.upgradeMachine(to: .strictOrder) }
        var job = NewJob.keyed("k", JobLimit(concurrency: 1))
        job.timeout = 100
        try jobs.enqueue(Array(repeating: job, count: count))
        let late = try jobs.lease()[0]
        try jobs.pass(100)
        try jobs.settle(late, .extend(lease: nil, progress: nil))
        #expect(try jobs.machine.findJob(late.id)?.state == .leased)
        #expect(try jobs.lease().isEmpty)
        try jobs.settle(late)
        #expect(try jobs.lease().count == count - 1)
    }

    @Test(arguments: [false, true]) func aJobWithoutAWorkerBlocksItsOrderedQueueUntilItGoes(isPurged: Bool) throws {
        let jobs = try UpgradedMachine()
        try jobs.transact { try jobs.machine.upgradeMachine(to: .strictOrder) }
        try jobs.setRules { $0.isOrdered = true }
        let ids = try jobs.enqueue([.make("charge"), .make("refund")])
        var refunds = LeaseRequest(queues: ["q"])
        refunds.types = ["refund"]
        #expect(try jobs.lease(refunds, 1).isEmpty && !jobs.machine.mayGrant(refunds, id: nil))

        jobs.wakeUps = []
        if isPurged { try jobs.transact { try jobs.machine.drop(ids[0]) } } else { try jobs.apply(.cancel(ids[0])) }
        #expect(jobs.wakeUps == [[ReadyJobs(queue: "q", type: "refund", count: 1)]])
        #expect(try jobs.lease(refunds, 1).map(\.id) == [ids[1]])
    }

    @Test func theEndOfAJobAnnouncesNoOthersWithoutAConcurrency() throws {
        let jobs = try UpgradedMachine()
        try jobs.setRules { $0.breaker = "mail" }
        try jobs.enqueue([.make("a"), .make("b")])
        jobs.wakeUps = []
        try jobs.settle(try jobs.lease(1)[0])
        #expect(jobs.wakeUps.isEmpty)
    }
}
