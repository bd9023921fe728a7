import Reactor
import TestSupport
import Testing

@testable import JobEngine

/// The order within one key (job rule: places).
struct KeyPlaceTests {
    private let jobs: UpgradedMachine
    private let backlog: [JobID]

    init() throws {
        jobs = try UpgradedMachine(version: 13)
        backlog = try jobs.enqueue(20, of: "k")
        try jobs.pass(100)
    }

    /// The order in which a single worker runs all jobs.
    private func drain(types: [String] = []) throws -> [JobID] {
        var request = LeaseRequest(queues: ["q"])
        request.types = types
        var order: [JobID] = []
        while let job = try jobs.lease(request, 1).first {
            order.append(job.id)
            try jobs.settle(job)
        }
        return order
    }

    @Test(arguments: [Settlement.Outcome.failure(retryIn: 10), .release(after: 10), .giveBack])
    func aJobThatReturnsGoesBeforeTheBacklog(outcome: Settlement.Outcome) throws {
        try jobs.settle(try #require(try jobs.lease(1).first), outcome)
        try jobs.pass(10)
        // The key's two ready jobs may run first, since admission moves no ready job aside.
        #expect(try drain().firstIndex(of: backlog[0]) ?? .max <= 2)
    }

    @Test func aRetryByHandKeepsThePlace() throws {
        try jobs.settle(try #require(try jobs.lease(1).first), .failure(retryIn: 60_000))
        try jobs.apply(.retry(backlog[0]))
        #expect(try drain().firstIndex(of: backlog[0]) ?? .max <= 2)
    }

    @Test func aReleaseWithoutADelayTakesANewPlace() throws {
        try jobs.settle(try #require(try jobs.lease(1).first), .release(after: nil))
        #expect(try drain().last == backlog[0])
    }

    @Test func aRedriveDoesNotPassLiveWork() throws {
        try jobs.settle(try #require(try jobs.lease(1).first), .death)
        try jobs.apply(.redrive(queue: "q", type: nil, max: 9))
        #expect(try drain().last == backlog[0])
    }

    @Test func aWorkerGetsOnlyItsOwnTypesWhateverTheirPlaces() throws {
        let first = try #require(try jobs.lease(1).first)
        try jobs.settle(first, .failure(retryIn: 10))
        try jobs.override("k", concurrency: 100)
        var other = NewJob.keyed("k", JobLimit(concurrency: 2))
        other.type = "other"
        let id = try jobs.enqueue([other])[0]
        try jobs.pass(10)
        #expect(try drain(types: ["other"]) == [id])
        #expect(try drain() == backlog)
    }

    @Test func aJobThatReturnsTakesItsKeysTurnAndNoOther() throws {
        try jobs.enqueue(20, of: "b")
        let leased = try jobs.lease(4)
        for job in leased { try jobs.settle(job, job.type == "k" ? .failure(retryIn: 1) : .complete(result: nil)) }
        try jobs.pass(1)
        let owners = try drain().prefix(20).map(backlog.contains)
        #expect((8...12).contains(owners.count { $0 }))
    }

    @Test func theUpgradeKeepsTheOrderOfWaitingJobs() throws {
        let old = try UpgradedMachine(version: 12)
        let ids = try old.enqueue(5, of: "k")
        try old.pass(500)
        let first = try old.lease(1)[0]
        try old.upgradeMachine(to: 13)
        #expect(try old.isSound && old.figures()?.hasUnpausedHeld == true)
        try old.pass(1)
        #expect(try old.keys(.waiting).keys.map(\.heldSince) == [old.time - 501])

        try old.settle(first)
        #expect(try old.leasedIDs() == Array(ids[1...2]))
    }
}
