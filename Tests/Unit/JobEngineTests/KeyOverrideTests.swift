import Cluster
import Reactor
import TestSupport
import Testing

@testable import JobEngine

/// An operator's numbers and pauses (job rule: overrides).
struct KeyOverrideTests {
    private let jobs: UpgradedMachine

    init() throws { jobs = try UpgradedMachine(version: 13) }

    @Test func aNumberThatIsSetOutranksTheJobsAndTheOtherStaysTheirs() throws {
        try jobs.override("k", concurrency: 5)
        try jobs.enqueue(9, of: "k", JobLimit(concurrency: 1, rate: JobRate(count: 7, per: 1_000)))
        let first = try jobs.lease()
        #expect(first.count == 5)
        for job in first { try jobs.settle(job) }
        let second = try jobs.lease()
        #expect(second.count == 2)

        try jobs.reset("k")
        try jobs.pass(2_000)
        #expect(try jobs.lease().isEmpty)
        for job in second { try jobs.settle(job) }
        #expect(try jobs.lease().count == 1)
    }

    @Test func anOverrideOutlastsTheKeysJobs() throws {
        try jobs.enqueue(1, of: "k")
        try jobs.override("k", concurrency: 3)
        try jobs.settle(try #require(try jobs.lease().first))
        #expect(try jobs.rows(in: "limits") == 0)
        #expect(try jobs.key("k")?.override?.author == "ada")
        try jobs.enqueue(9, of: "k")
        #expect(try jobs.lease().count == 3)
    }

    @Test func aPauseHoldsEvenReadyJobsAndLeavesOtherKeysAlone() throws {
        let ids = try jobs.enqueue(4, of: "k")
        try jobs.enqueue(1, of: "other")
        let running = try jobs.lease(1)
        try jobs.override("k", isPaused: true)
        #expect(try jobs.key("k").map { [$0.running, $0.ready, $0.held] } == [1, 0, 3])
        try jobs.settle(running[0])
        #expect(try jobs.lease().map(\.type) == ["other"])

        jobs.woken = []
        try jobs.override("k", isPaused: false)
        #expect(try jobs.woken == ["q"] && jobs.leasedIDs() == Array(ids[1...2]))
        #expect(try jobs.rows(in: "overrides") == 0)
    }

    @Test func aLowerNumberHoldsTheLastReadyJobs() throws {
        let ids = try jobs.enqueue(6, of: "k", JobLimit(concurrency: 5))
        try jobs.override("k", concurrency: 2)
        #expect(try jobs.count(.ready) == 2 && jobs.leasedIDs() == Array(ids[0...1]))
    }

    @Test func aLeaseHoldsAtMostAThousandJobsAgain() throws {
        for key in ["a", "b"] { try jobs.enqueue(900, of: key, JobLimit(concurrency: 900)) }
        for key in ["a", "b"] { try jobs.enqueue(1, of: key, JobLimit(concurrency: 1)) }
        _ = try jobs.lease()
        #expect(jobs.count(.ready) >= 1_800 - 2 - JobLimits.jobsPerEntryMax)
        _ = try jobs.lease()
        #expect(jobs.count(.ready) == 0 && jobs.count(.leased) == 2)
    }

    @Test func anEnqueueNeverResetsTheWindowOfAnOverriddenRate() throws {
        try jobs.override("k", rate: JobRate(count: 2, per: 60_000))
        try jobs.enqueue(3, of: "k", JobLimit(rate: JobRate(count: 9, per: 1_000)))
        #expect(try jobs.lease().count == 2)
        try jobs.enqueue(3, of: "k", JobLimit(rate: JobRate(count: 9, per: 5_000)))
        try jobs.pass(10_000)
        #expect(try jobs.lease().isEmpty)
    }

    @Test func startsCountUnderANewPeriodAsIfTheyHadBegunUnderIt() throws {
        try jobs.enqueue(9, of: "k", JobLimit(rate: JobRate(count: 2, per: 3_600_000)))
        #expect(try jobs.lease().count == 2)
        try jobs.override("k", rate: JobRate(count: 3, per: 1_000))
        #expect(try jobs.lease().count == 1)
        try jobs.pass(1_001)
        #expect(try jobs.lease().count == 3)
    }

    @Test func aRepeatOfWhatIsSetChangesNothing() throws {
        try jobs.override("k", concurrency: 5)
        let number = jobs.machine.last.number
        guard case .keys(let page) = try jobs.override("k", concurrency: 5) else { throw WireError.invalid }
        #expect(!page.isChanged && jobs.machine.last.number == number)
    }

    @Test func aQueueHasABoundedNumberOfOverrides() throws {
        try jobs.enqueue([.make()])
        try jobs.machine.database.execute(
            """
            WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < \(JobLimits.overridesMax - 1))
            INSERT INTO overrides SELECT 1, 'filler' || i, 0, x'' FROM n
            """)
        try jobs.override("last", concurrency: 1)
        #expect(try jobs.override("more", concurrency: 1) == .refused(.tooManyOverrides))
        #expect(try jobs.override("last", concurrency: 2) != .refused(.tooManyOverrides))
        try jobs.reset("last")
        #expect(try jobs.override("more", concurrency: 1) != .refused(.tooManyOverrides))
    }

    @Test func overridesGoWithTheirQueue() throws {
        try jobs.override("k", isPaused: true)
        try jobs.apply(.deleteQueue("q"))
        try jobs.enqueue(1, of: "k")
        #expect(try jobs.lease().count == 1)
    }

    @Test func olderTablesRefuseOverridesCostsAndLists() throws {
        let old = try UpgradedMachine(version: 12)
        #expect(try old.override("k", isPaused: true) == .refused(.upgradePending))
        #expect(try old.apply(.enqueue(EnqueueRequest(queue: "q", jobs: [.costing(5)]))) == .refused(.upgradePending))
        #expect(try old.machine.answer(.keys(KeyQuery(queue: "q", .waiting))) == .refused(.upgradePending))
    }

    @Test(arguments: [false, true]) func aSalvageKeepsOverridesAndPausesAQueueThatLostOne(isDamaged: Bool) throws {
        let folder = try HostFile.makeTemporaryFolder(prefix: "tribe-overrides-")
        defer { HostFile.removeFolder(folder) }
        let file = JobFile(path: folder + "/jobs")
        do {
            let old = try UpgradedMachine(file.path, version: 13)
            try old.enqueue([.costing(60), .costing(60)])
            for key in ["paused", "other"] { try old.override(key, isPaused: true) }
            try old.enqueue(2, of: "paused")
            if isDamaged { try old.machine.database.execute("UPDATE overrides SET key = 'othes' WHERE key = 'other'") }
            #expect(old.isSound == !isDamaged)
            try old.machine.database.checkpointWAL(emptiesWAL: true)
        }

        let salvage = try JobSalvage(rebuilding: file, JobPartitionID(rawValue: 0), of: 1)
        #expect(salvage.pausedQueues == (isDamaged ? ["q"] : []))
        let new = try UpgradedMachine(file.path, version: 13)
        try new.pass(1)
        #expect(try new.isSound && new.key("paused")?.hold == .pause && new.key("othes") == nil)
        #expect(try new.key("k").map { [$0.ready, $0.held] } == [1, 1])
    }
}
