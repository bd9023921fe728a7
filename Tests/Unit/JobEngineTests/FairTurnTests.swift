import Cluster
import Reactor
import TestSupport
import Testing

@testable import JobEngine

/// The four rules of job tables 10 (job rules: fair turns, admission, debounce, poison jobs).
struct FairTurnTests {
    private let jobs: UpgradedMachine
    private static let one = JobLimit(concurrency: 1)

    init() throws { jobs = try .withFairTurns() }

    /// One worker runs jobs until one of `type` has had its turn. Returns how many came before it.
    private func countRuns(before type: String, in jobs: UpgradedMachine, between: () throws -> Void = {}) throws -> Int
    {
        for count in 0..<2_000 {
            let job = try #require(try jobs.lease(1).first)
            try jobs.pass(1)
            try jobs.settle(job)
            if job.type == type { return count }
            try between()
        }
        return .max
    }

    private func request(by worker: String) -> LeaseRequest {
        var request = LeaseRequest(queues: ["q"])
        request.worker = worker
        request.time = 1_000
        return request
    }

    // MARK: Keys take turns

    @Test(arguments: [0, 1 << 51] as [UInt64])
    func aNewcomerWaitsForOneRoundOfTheBusyKeys(firstEntry: UInt64) throws {
        try jobs.machine.database.prepare("UPDATE meta SET entry = ?").bind(firstEntry).run()
        try jobs.machine.undo()
        for key in 0..<20 { try jobs.enqueue(Array(repeating: .keyed("busy \(key)", Self.one), count: 30)) }
        try jobs.pass(10)
        try jobs.enqueue([.keyed("new", Self.one)])
        #expect(try countRuns(before: "new", in: jobs) < 40)
        #expect(try KeyTable.isSound(in: jobs.machine.database))
    }

    @Test func jobsThatWaitedBeforeTheUpgradeTakeTurnsAfterIt() throws {
        let jobs = try UpgradedMachine.withFamilies()
        try jobs.enqueue(Array(repeating: .keyed("busy", Self.one), count: 100))
        try jobs.pass(10)
        try jobs.enqueue([.keyed("first", Self.one), .keyed("second", Self.one)])
        for _ in 0..<10 {
            let job = try #require(try jobs.lease(1).first)
            #expect(job.type == "busy")
            try jobs.settle(job)
        }
        try jobs.transact { try jobs.machine.upgradeMachine(to: .fairTurns) }
        #expect(try KeyTable.isSound(in: jobs.machine.database))
        #expect(try countRuns(before: "second", in: jobs) <= 4)
    }

    @Test func aKeyIsNotStarvedBehindJobsWithoutKeys() throws {
        try jobs.enqueue(Array(repeating: .keyed("busy", Self.one), count: 9) + [.make("last") { $0.plan = Self.plan }])
        try jobs.pass(10)
        try jobs.enqueue(Array(repeating: .make("plain"), count: 500))
        #expect(try countRuns(before: "last", in: jobs) { try jobs.enqueue([.make("plain")]) } == 9)
    }

    private static var plan: JobPlan? { NewJob.keyed("busy", one).plan }

    @Test func aWorkerIsNotGivenAnotherTypeForTheSakeOfATurn() throws {
        try jobs.enqueue([.keyed("a", Self.one), .keyed("a", Self.one)])
        try jobs.pass(10)
        try jobs.enqueue([.keyed("b", Self.one)])
        try jobs.settle(try jobs.lease(1)[0])
        var request = LeaseRequest(queues: ["q"])
        request.types = ["a"]
        #expect(try jobs.lease(request, 5).map(\.type) == ["a"])
    }

    /// Ordered queues have even seeds. A run ends its comparison at the first suspect, whose rule is for all queues.
    @Test(arguments: [[nil], ["x"], [nil, "x", "y"]] as [[String?]])
    func aQueueWithoutRivalKeysBehavesAsInVersion9(keys: [String?]) throws {
        var compared = 0
        for seed in 1...12 as ClosedRange<UInt64> where keys.count == 1 || seed % 2 == 0 {
            let runs = try [9, 10].map { try TurnRun(seed: seed, version: $0, isChecked: false) }
            for run in runs {
                run.keys = keys
                if keys != [nil] { run.priorities = [5] }
            }
            for _ in 0..<100 {
                let tables = try runs.map { run in
                    try run.mix(steps: 1)
                    let select = try run.jobs.machine.database.prepare("SELECT id, state, rank, token, lost FROM jobs")
                    return try select.all { row in (0...4).map { row.uint($0) } }
                }
                if tables[0].contains(where: { $0[4] >= 2 }) { break }
                try #require(tables[0] == tables[1], "seed \(seed)")
                compared += 1
            }
        }
        #expect(compared > 300)
    }

    @Test func aWrongTurnChangesTheChecksumAndIsUnsound() throws {
        try jobs.enqueue([.keyed("a", Self.one)])
        let before = try jobs.machine.checksum(from: .lowest).value
        try jobs.machine.database.execute("UPDATE keyed SET turn = 7")
        #expect(try jobs.machine.checksum(from: .lowest).value != before)
        #expect(try !KeyTable.isSound(in: jobs.machine.database))
    }

    @Test func anUndoneUpgradeLeavesVersion9() throws {
        let jobs = try UpgradedMachine.withFamilies()
        try jobs.machine.begin()
        try jobs.machine.upgradeMachine(to: .fairTurns)
        try jobs.machine.undo()
        try jobs.enqueue([.keyed("a", Self.one)])
        #expect(try jobs.machine.machineVersion < .fairTurns && jobs.lease().count == 1)
    }

    // MARK: Urgent jobs

    @Test func anUrgentJobGetsTheRoomOfItsKey() throws {
        let limit = JobLimit(concurrency: 2)
        var newsletter = NewJob.keyed("k", limit)
        newsletter.priority = 0
        var reset = NewJob.keyed("k", limit)
        reset.priority = 9
        let slow = try jobs.enqueue([newsletter, newsletter, newsletter])
        try jobs.enqueue(Array(repeating: .make("plain"), count: 50))
        let urgent = try jobs.enqueue([reset])
        #expect(try slow.map(jobs.state) == [.ready, .held, .held])
        #expect(try jobs.lease(1).map(\.id) == urgent)
    }

    // MARK: Debounce

    /// Returns a debounced job whose first attempt has failed, and a newer one.
    private func makeSupersededJob() throws -> (old: JobID, new: JobID) {
        let old = try jobs.enqueue([.debounced("1")])[0]
        try jobs.pass(1_000)
        try jobs.settle(try jobs.lease()[0], .failure(retryIn: 5_000))
        return (old, try jobs.enqueue([.debounced("2")])[0])
    }

    @Test func anOldPayloadNeverRunsAfterANewerJob() throws {
        let (old, new) = try makeSupersededJob()
        try jobs.pass(1_000)
        let leased = try jobs.lease()
        #expect(leased.map(\.id) == [new])
        try jobs.settle(leased[0])
        try jobs.pass(5_000)
        #expect(try jobs.lease().isEmpty && jobs.state(of: old) == .cancelled && jobs.rows(in: "keys") == 0)
    }

    @Test func aDebouncedJobWithoutASuccessorIsRetried() throws {
        let id = try jobs.enqueue([.debounced("1")])
        for _ in 0..<3 {
            try jobs.pass(1_000)
            let leased = try jobs.lease()
            #expect(leased.map(\.id) == id)
            try jobs.settle(leased[0], .failure(retryIn: 10))
        }
    }

    @Test(arguments: [0, 5_000] as [Interval]) func aRetryByHandRunsASupersededJob(after wait: Interval) throws {
        let (old, _) = try makeSupersededJob()
        try jobs.pass(wait)
        try jobs.apply(.retry(old))
        #expect(try jobs.lease().contains { $0.id == old })
    }

    @Test func aSupersededJobWithStepsGoesOn() throws {
        let (old, _) = try makeSupersededJob()
        try jobs.apply(.step(StepRequest(id: old, name: "paid", .notify(result: nil))))
        try jobs.pass(5_000)
        #expect(try jobs.lease().contains { $0.id == old })
    }

    @Test func aJobThatStartedBeforeTheUpgradeIsSpared() throws {
        let jobs = try UpgradedMachine.withFamilies()
        try jobs.enqueue([.debounced("1")])
        try jobs.pass(1_000)
        try jobs.settle(try jobs.lease()[0], .failure(retryIn: 500))
        try jobs.transact { try jobs.machine.upgradeMachine(to: .fairTurns) }
        try jobs.enqueue([.debounced("2")])
        try jobs.pass(1_000)
        #expect(try jobs.lease().count == 2)
    }

    // MARK: Suspects

    private func makeSuspects(_ count: Int) throws {
        for start in stride(from: 0, to: count, by: 1_000) {
            try jobs.enqueue(Array(repeating: .make(), count: min(1_000, count - start)))
        }
        for _ in 0..<2 {
            while try !jobs.lease(request(by: "gone"), 1_000).isEmpty {}
            try jobs.pass(1_000)
        }
    }

    @Test func aWorkerRunsOneSuspectAtATime() throws {
        try makeSuspects(3)
        let first = try jobs.lease(request(by: "a"), 1)
        #expect(try first.count == 1 && jobs.lease(request(by: "b"), 10).count == 1)
        #expect(jobs.count(.retrying) == 1)
        try jobs.settle(first[0])
        try jobs.pass(1_000)
        #expect(try jobs.lease(request(by: "a"), 10).count == 1)
        #expect(jobs.count(.dead) == 1)
    }

    @Test func aLeaseSetsABoundedNumberAsideAndWakesWorkersForTheRest() throws {
        try makeSuspects(1_500)
        try jobs.pass(1)
        let fresh = try jobs.enqueue([.make("fresh")])
        #expect(try jobs.lease(request(by: "a"), 1).count == 1)
        jobs.woken = []
        #expect(try jobs.lease(request(by: "a"), 1).isEmpty)
        #expect(jobs.count(.retrying) == JobLimits.jobsPerEntryMax && jobs.woken == ["q"])
        #expect(try jobs.lease(request(by: "a"), 1).map(\.id) == fresh)
    }
}
