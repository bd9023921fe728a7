import Cluster
import Reactor
import TestSupport
import Testing

@testable import JobEngine

/// Job rule: reruns.
struct RerunTests {
    private let jobs: UpgradedMachine
    private let job: LeasedJob

    init() throws {
        jobs = try UpgradedMachine(version: 11)
        try jobs.enqueue([.make()])
        job = try jobs.lease()[0]
    }

    private func step(_ name: String, _ action: StepRequest.Action? = nil) throws {
        try jobs.apply(.step(StepRequest(id: job.id, name: name, action ?? .save(job.token, result: [49]))))
    }

    private func rerun(from name: String) throws -> JobAnswer {
        try jobs.apply(.retry(job.id, spares: true, from: name))
    }

    private func names() throws -> [String] { try jobs.machine.steps.all(of: job.id).map(\.step.name) }

    @Test(arguments: [("a", ["paid"]), ("b", ["a", "paid"]), ("c", ["a", "b", "paid"])])
    func itForgetsTheStepAndLaterOnesButNoNotification(start: String, left: [String]) throws {
        for name in ["a", "b"] { try step(name) }
        try step("paid", .notify(result: [50]))
        try step("c")
        try jobs.settle(job, .death)
        _ = try rerun(from: start)
        #expect(try names() == left)

        try jobs.settle(try #require(try jobs.lease().first))
        try jobs.apply(.purge(queue: "q", states: [.completed]))
        #expect(try jobs.rows(in: "steps") == 0 && jobs.machine.queues.rows[0].settledBytes == 0)
    }

    @Test func aRefusalChangesNothing() throws {
        try step("a")
        try step("spawn", .spawn(job.token, jobs: [.make("child")], queue: nil))
        try step("paid", .notify(result: nil))
        try step("b")
        #expect(try rerun(from: "b") == .refused(.conflict))

        try jobs.settle(job, .death)
        let refusals: [String: JobRefusal] = [
            "a": .rerunsSpawn, "spawn": .rerunsSpawn, "paid": .noSuchStep, "typo": .noSuchStep,
        ]
        for (name, refusal) in refusals { #expect(try rerun(from: name) == .refused(refusal)) }
        #expect(try names().count == 4 && jobs.state(of: job.id) == .dead)
        _ = try rerun(from: "b")
        #expect(try names() == ["a", "spawn", "paid"] && jobs.state(of: job.id) == .ready)
    }

    @Test(arguments: [false, true]) func aStepThatCountsIsNoSpawnIfAllChildrenAreOlder(spawnsAgain: Bool) throws {
        let spawn = StepRequest.Action.spawn(job.token, jobs: [.make("child")], queue: nil)
        try step("spawn", spawn)
        try jobs.pass(1)
        try step("tally", spawnsAgain ? spawn : .save(job.token, result: JobStep.spawnResult(count: 1)))
        try jobs.settle(job, .death)
        #expect(try (rerun(from: "tally") == .refused(.rerunsSpawn)) == spawnsAgain)
    }

    @Test func aWaitThatHasRunOutBeginsAnew() throws {
        try step("pause", .wait(job.token, until: .after(1_000)))
        try jobs.pass(1_000)
        try jobs.settle(try #require(try jobs.lease().first), .death)
        _ = try rerun(from: "pause")

        let again = try #require(try jobs.lease().first)
        try step("pause", .wait(again.token, until: .after(1_000)))
        #expect(try jobs.lease().isEmpty && jobs.machine.steps.all(of: job.id).map(\.step.state) == [.waiting])
    }
}
