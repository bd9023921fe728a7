import Cluster
import Reactor
import TestSupport
import Testing

@testable import JobEngine

/// Suspects (job rule: poison jobs), and the order in which types are woken.
struct PoisonSuspectsTests {
    private let jobs: UpgradedMachine

    init() throws { jobs = try UpgradedMachine(version: 11) }

    private func lease(by worker: String, _ max: Int = 10, types: [String] = [], skips: Bool = false) throws
        -> [LeasedJob]
    {
        var request = LeaseRequest(queues: ["q"])
        (request.worker, request.time, request.types, request.skipsPoisonSuspects) = (worker, 1_000, types, skips)
        let mayGrant = try jobs.machine.mayGrant(request, id: nil)
        let leased = try jobs.lease(request, max)
        #expect(mayGrant == !leased.isEmpty)
        return leased
    }

    private func makeSuspects(_ count: Int) throws {
        try jobs.enqueue(Array(repeating: .make(), count: count))
        for _ in 0..<2 {
            _ = try lease(by: "gone", 1_000)
            try jobs.pass(1_000)
        }
    }

    @Test func furtherSuspectsStayReadyAndComeAsSoonAsOneEnds() throws {
        try makeSuspects(5)
        for left in (0..<5).reversed() {
            let leased = try lease(by: "a")
            let number = jobs.machine.last.number
            #expect(try leased.map(\.terms.isPoisonSuspect) == [true] && lease(by: "a").isEmpty)
            #expect(jobs.count(.ready) == left && jobs.machine.last.number == number)
            #expect(try jobs.machine.answer(.suspect(worker: "a")) == .runsPoisonSuspect)

            jobs.woken = []
            try jobs.settle(leased[0], left % 2 == 0 ? .complete(result: nil) : .death)
            #expect(
                try jobs.woken == (left > 0 ? ["q"] : [])
                    && jobs.machine.answer(.suspect(worker: "a")) != .runsPoisonSuspect)
        }
    }

    @Test func soundJobsBehindSuspectsAreReached() throws {
        try makeSuspects(1_000)
        try jobs.pass(1)
        let sound = try jobs.enqueue([.make(), .make()])
        #expect(try lease(by: "a", skips: true).map(\.id) == sound)
        let more = try jobs.enqueue([.make()])
        #expect(try lease(by: "b").dropFirst().map(\.id) == more)
    }

    @Test func aSuspectThatIsGivenBackStaysOneAndKeepsItsHistory() throws {
        try makeSuspects(1)
        let job = try lease(by: "a")[0]
        try jobs.settle(job, .giveBack)
        #expect(try jobs.details(of: job.id)?.attempts.map(\.ending) == [.lost, .lost])
        #expect(try lease(by: "a").map(\.terms.isPoisonSuspect) == [true])
        try jobs.pass(1_000)
        #expect(try jobs.state(of: job.id) == .dead)
    }

    @Test func aSuspectThatIsGivenBackSpendsNoRate() throws {
        let limit = JobLimit(rate: JobRate(count: 3, per: .days(1)))
        try jobs.setRules { $0.limit = limit }
        try jobs.enqueue([.keyed("k", limit)])
        for _ in 0..<2 {
            _ = try lease(by: "gone")
            try jobs.pass(1_000)
        }

        try jobs.settle(try #require(try lease(by: "a").first), .giveBack)
        let again = try #require(try lease(by: "b").first)
        try jobs.settle(again)
        try jobs.enqueue([.make()])
        #expect(try again.terms.isPoisonSuspect && lease(by: "b").isEmpty)
    }

    /// The twin reads all rows for each lease.
    @Test(arguments: 1...20 as ClosedRange<UInt64>) func readingPastSuspectsMissesNoJob(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        let select = try jobs.machine.database.prepare("SELECT \(JobTables.columns) FROM jobs ORDER BY rank, id")
        var suspectLeases = 0
        for _ in 0..<300 {
            let rows = try select.all { JobRow($0)! }
            switch random.next() % 8 {
            case 0, 1:
                let type = ["a", "b"].randomElement(using: &random)!
                try jobs.enqueue([.make(type) { $0.priority = [0, 5].randomElement(using: &random)! }])
            case 2, 3: try jobs.pass([1, 1_000].randomElement(using: &random)!)
            case 4: if let row = rows.randomElement(using: &random) { try jobs.apply(.retry(row.id)) }
            default:
                let types = [[], ["a"], ["a", "b"]].randomElement(using: &random)!
                let worker = ["x", "y"].randomElement(using: &random)!
                var mayTakeSuspect = !rows.contains { $0.state == .leased && $0.isPoisonSuspect && $0.worker == worker }
                let expected = rows.filter { row in
                    guard row.state == .ready, types.isEmpty || types.contains(row.type) else { return false }
                    return !row.isPoisonSuspect || exchange(&mayTakeSuspect, with: false)
                }
                let leased = try lease(by: worker, 8, types: types)
                try #require(leased.map(\.id) == expected.prefix(8).map(\.id), "seed \(seed)")
                suspectLeases += leased.count(where: \.terms.isPoisonSuspect)
            }
        }
        #expect(suspectLeases > 5)
    }

    @Test func aLongListOfTypesFindsTheSameJobs() throws {
        let ids = try jobs.enqueue(["t999", "other", "t3"].map { .make($0) })
        let types = (0..<1_000).map { "t\($0)" }
        #expect(try lease(by: "a", types: types).map(\.id) == [ids[0], ids[2]] && lease(by: "a", types: types).isEmpty)
    }

    @Test(arguments: [(false, ["plain", "receipt", "news"]), (true, ["plain"])])
    func typesWithKeysAreWokenInTurn(isOrdered: Bool, expected: [String]) throws {
        try jobs.enqueue([.make("plain")])
        try jobs.pass(1)
        try jobs.enqueue(Array(repeating: .keyed("news", JobLimit(concurrency: 1)), count: 9))
        try jobs.pass(1)
        try jobs.enqueue([.keyed("receipt", JobLimit(concurrency: 1))])
        try jobs.settle(try lease(by: "a", 1, types: ["news"])[0])

        jobs.wakeUps = []
        try jobs.setRules { ($0.limit, $0.isOrdered) = (JobLimit(concurrency: 1), isOrdered) }
        #expect(jobs.wakeUps.map { $0.map(\.type) } == [expected])
    }
}
