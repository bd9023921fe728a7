import Cluster
import Reactor
import TestSupport
import Testing

@testable import JobEngine

/// The keys of job tables 11 (job rules: superseded jobs, unique keys, serial keys).
struct TakenOverTests {
    private let jobs: UpgradedMachine

    init() throws { jobs = try UpgradedMachine(version: 11) }

    private static func unique(_ type: String = "pay", until: UniqueKey.Until = .finished) -> NewJob {
        .make(type) { $0.unique = UniqueKey(key: "k", until: until) }
    }

    private func run(_ job: NewJob, _ outcome: Settlement.Outcome) throws -> JobID {
        let id = try jobs.enqueue([job])[0]
        try jobs.pass(1_000)
        try jobs.settle(try #require(try jobs.lease().first { $0.id == id }), outcome)
        return id
    }

    private func oldestReadyAt() throws -> WallTime? {
        if case .queues(let all) = try jobs.machine.answer(.queue("q")) { all[0].oldestReadyAt } else { nil }
    }

    // MARK: Retries

    @Test(arguments: [.death, .failure(retryIn: 60_000), .failure(retryIn: 1)] as [Settlement.Outcome])
    func aRetrySparesAnOldPayloadUnlessItIsForced(ending: Settlement.Outcome) throws {
        let old = try run(.debounced("old"), ending)
        try jobs.pass(1)
        let new = try jobs.enqueue([.debounced("new")])[0]
        try jobs.apply(.cancel(new))
        try jobs.apply(.purge(queue: "q", states: [.cancelled]))
        #expect(try jobs.apply(.retry(old, spares: true)) == .refused(.superseded))
        try jobs.apply(.retry(old))
        #expect(try jobs.lease().map(\.id) == [old])
    }

    @Test func aRedriveCancelsWhatNewerJobsHaveTakenOver() throws {
        let dead = try [.debounced("old"), Self.unique(), .debounced("alone", key: "other"), .make()].map {
            try run($0, .death)
        }
        _ = try run(.debounced("new"), .complete(result: nil))
        try jobs.enqueue([Self.unique()])
        let answer = try jobs.apply(.redrive(queue: "q", type: nil, max: 10, spares: true))
        #expect(answer == .redriven(count: 2, superseded: 2, hasMore: false))
        #expect(try dead.map(jobs.state) == [.cancelled, .cancelled, .ready, .ready])
        #expect(try dead.map(jobs.cause) == [.replaced, .replaced, nil, nil])

        for job in try jobs.lease() { try jobs.settle(job) }
        #expect(try jobs.apply(.retry(dead[1], spares: true)) == .refused(.superseded))
    }

    @Test(arguments: [.finished, .started] as [UniqueKey.Until], [1, 10])
    func ofSeveralDeadJobsWithOneKeyARedriveRunsTheNewest(until: UniqueKey.Until, step: Int) throws {
        let dead = try (0..<3).map { _ in try run(Self.unique(until: until), .death) }
        while jobs.count(.dead) > 0 { try jobs.apply(.redrive(queue: "q", type: nil, max: step, spares: true)) }
        #expect(try dead.map(jobs.cause) == [.replaced, .replaced, nil] && jobs.enqueue([Self.unique()]) == [dead[2]])
    }

    @Test func aRedriveNeverDropsTheNewerJobForOneThatIsRunning() throws {
        let dead = try (0..<2).map { _ in try run(Self.unique(), .death) }
        for id in dead {
            try jobs.apply(.redrive(queue: "q", type: nil, max: 1, spares: true))
            #expect(try jobs.lease().map(\.id) == [id])
        }
    }

    @Test func aForcedJobGivesWayToLaterOnesAgain() throws {
        let old = try run(.debounced("1"), .death)
        let second = try jobs.enqueue([.debounced("2")])[0]
        try jobs.apply(.retry(old))
        try jobs.apply(.cancel(second))
        try jobs.apply(.purge(queue: "q", states: [.cancelled]))
        try jobs.settle(try jobs.lease()[0], .failure(retryIn: 60_000))
        _ = try run(.debounced("3"), .complete(result: nil))
        #expect(try jobs.apply(.retry(old, spares: true)) == .refused(.superseded))
    }

    @Test func aRestartedJobKeepsItsPayloadAndGivesWayToANewerOne() throws {
        let old = try run(.debounced("old"), .death)
        try jobs.apply(.retry(old, spares: true))
        let new = try jobs.enqueue([.debounced("new")])[0]
        try jobs.pass(1_000)
        #expect(try new != old && jobs.lease().map(\.id) == [new] && jobs.cause(of: old) == .replaced)
    }

    @Test func aCancelledJobAbsorbsNothingAndItsRemovalFreesItsKey() throws {
        let first = try jobs.enqueue([.debounced("1")])[0]
        try jobs.apply(.cancel(first))
        let second = try run(.debounced("2"), .death)
        #expect(try second != first && jobs.cause(of: first) == .request && jobs.rows(in: "keys") == 1)
        try jobs.apply(.removeDead([second]))
        #expect(try jobs.rows(in: "keys") == 0)
    }

    // MARK: Unique keys

    @Test(arguments: [.finished, .started, .window(9_000)] as [UniqueKey.Until], [10, 11])
    func aUniqueKeyAppliesToOneTypeAndSurvivesTheUpgrade(until: UniqueKey.Until, version: Int) throws {
        let jobs = try UpgradedMachine(version: version)
        let first = try jobs.enqueue([Self.unique(until: until)])
        try jobs.upgradeMachine(to: 11)
        #expect(try jobs.enqueue([Self.unique(until: until)]) == first)
        #expect(try jobs.enqueue([Self.unique("invoice", until: until)]) != first)

        for job in try jobs.lease() { try jobs.settle(job) }
        try jobs.pass(9_000)
        #expect(try jobs.enqueue([Self.unique(until: until)]) != first)
    }

    @Test func anOldWindowWhoseJobIsGoneHoldsForAllTypes() throws {
        let jobs = try UpgradedMachine(version: 10)
        let first = try jobs.enqueue([Self.unique(until: .window(9_000))])
        try jobs.apply(.purge(queue: "q", states: [.ready]))
        try jobs.upgradeMachine(to: 11)
        #expect(try jobs.enqueue([Self.unique("invoice", until: .window(9_000))]) == first)
    }

    // MARK: Replacing

    @Test(arguments: [nil, "a", "b"] as [String?], [nil, "a"] as [String?])
    func aDuplicateReplacesAllOptions(oldKey: String?, newKey: String?) throws {
        func job(_ name: String, _ key: String?, priority: UInt8) -> NewJob {
            .make("send", name) { job in
                (job.unique, job.tags, job.priority) = (UniqueKey(key: "k", until: .replaced), [name], priority)
                job.plan = key.flatMap { NewJob.keyed($0, JobLimit(concurrency: 1)).plan } ?? JobPlan()
                job.plan?.followUps = [FollowUp(on: .completed, .make("after " + name))]
            }
        }
        let plain = try jobs.enqueue([.make()])
        let id = try jobs.enqueue([job("1", oldKey, priority: 1)])
        #expect(try jobs.enqueue([job("2", newKey, priority: 9)]) == id)
        #expect(try JobDamage(in: jobs.machine.database).isEmpty && jobs.rows(in: "tags") == 1)

        let leased = try jobs.lease()
        #expect(leased.map(\.id) == id + plain && leased[0].tags == ["2"] && leased[0].terms.limitKey == newKey)
        try jobs.settle(leased[0])
        #expect(try jobs.lease().map(\.type) == ["after 2"])
    }

    @Test func aJobThatWaitsForAnEarlierRunCountsAsLateAndShowsNoKey() throws {
        let tick = NewJob.make {
            $0.plan = JobPlan()
            $0.plan?.limit = .serial(schedule: "nightly", type: "send")
        }
        try jobs.enqueue([tick, .keyed("own", JobLimit(concurrency: 1)), .keyed("own", JobLimit(concurrency: 1))])
        #expect(try jobs.lease().map(\.terms.limitKey) == [nil, "own"])
        #expect(try oldestReadyAt() == nil)
        try jobs.pass(5)
        try jobs.enqueue([tick])
        #expect(try jobs.lease().isEmpty && oldestReadyAt() == jobs.time)
    }
}
