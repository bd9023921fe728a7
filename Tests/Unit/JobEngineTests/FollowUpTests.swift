import Cluster
import Reactor
import TestSupport
import Testing

@testable import JobEngine

struct FollowUpTests {
    private let jobs: UpgradedMachine
    private let parent = NewJob.make("parent") { job in
        (job.attemptsMax, job.timeout, job.plan) = (2, 1_000, JobPlan())
        job.plan?.followUps = [FollowUp(on: .completed, .make("done", "1")), FollowUp(on: .dead, .make("dead", "2"))]
    }

    init() throws { jobs = try UpgradedMachine() }

    @Test func aCompletionThatComesTwiceEnqueuesOneFollowUp() throws {
        let id = try jobs.enqueue([parent])[0]
        let job = try #require(try jobs.lease().first)
        for _ in 0..<2 { try jobs.settle(job, .complete(result: Array("[7]".utf8))) }
        let next = try jobs.lease()
        #expect(next.map(\.type) == ["done"] && next[0].tags == ["parent:\(id)"])
        #expect(
            String(decoding: next[0].payload, as: UTF8.self)
                == #"{"payload":1,"parent":{"id":"\#(id)","state":"completed","attempt":1,"result":[7]}}"#)
    }

    @Test func onlyTheLastFailureIsADeath() throws {
        try jobs.enqueue([parent])
        for _ in 0..<2 {
            let leased = try jobs.lease()
            #expect(leased.map(\.type) == ["parent"])
            try jobs.settle(leased[0], .failure(retryIn: 10))
            try jobs.pass(10)
        }
        let next = try jobs.lease()
        #expect(next.map(\.type) == ["dead"])
        #expect(
            String(decoding: next[0].payload, as: UTF8.self).contains(
                #""state":"dead","attempt":2,"error":{"class":"E""#))
    }

    @Test func lostLeasesAreADeathTooAndACancellationIsNone() throws {
        try jobs.apply(.cancel(try jobs.enqueue([parent, parent])[1]))
        for _ in 0..<3 {
            #expect(try jobs.lease().map(\.type) == ["parent"])
            try jobs.pass(1_000)
        }
        #expect(try jobs.lease().map(\.type) == ["dead"])
    }

    @Test func nestedFollowUpsCannotBeRead() {
        var outer = parent
        outer.plan?.followUps = [FollowUp(on: .dead, parent)]
        let bytes = JobEntry(.enqueue(EnqueueRequest(queue: "q", jobs: [outer]))).bytes
        #expect(throws: WireError.self) { try JobEntry(reading: bytes.span) }
    }

    @Test func aFileIsUpgradedByTheEntryAloneAndStaysUnused() throws {
        let machine = try UpgradedMachine(version: 2).machine
        let command = JobCommand.enqueue(EnqueueRequest(queue: "q", jobs: [parent]))
        try machine.begin()
        #expect(try machine.apply(command, id: nil, at: 1) == .refused(.upgradePending))
        try machine.upgradeMachine(to: .automation)
        try machine.undo()
        #expect(try machine.database.number(of: "user_version") == 52 && machine.machineVersion == .basic)
        try machine.begin()
        for _ in 0..<2 { try machine.upgradeMachine(to: .automation) }
        #expect(try machine.database.number(of: "user_version") == 53 && machine.last.number == 0)
        #expect(try machine.apply(command, id: nil, at: 1) != .refused(.upgradePending))
    }
}
