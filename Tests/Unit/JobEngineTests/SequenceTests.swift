import Cluster
import Reactor
import TestSupport
import Testing

@testable import JobEngine

extension NewJob {
    static func sequenced(_ key: String = "k", blocks: Bool = false, _ change: (inout NewJob) -> Void = { _ in })
        -> NewJob
    {
        make {
            $0.sequence = JobSequence(key: key, blocksOnDeath: blocks)
            change(&$0)
        }
    }
}

/// Job rule: sequences.
struct SequenceTests {
    private let jobs: UpgradedMachine

    init() throws { jobs = try UpgradedMachine(version: 11) }

    private func leasedIDs() throws -> [JobID] { try jobs.leasedIDs() }

    private func listed(_ key: String = "k") throws -> [JobID] {
        var filter = JobFilter()
        (filter.queue, filter.sequence) = ("q", key)
        guard case .jobs(let found, _) = try jobs.machine.answer(.list(filter, after: nil, limit: 1_000)) else {
            return []
        }
        return found.map(\.id)
    }

    private func overview() throws -> SequenceOverview? {
        if case .sequences(let overview) = try jobs.machine.answer(.sequences(queue: "q")) { overview } else { nil }
    }

    @Test func theFirstJobStaysFirstUntilItEndsAndOtherSequencesGoOn() throws {
        let ids = try jobs.enqueue([.sequenced { $0.timeout = 1_000 }, .sequenced { $0.priority = 9 }, .sequenced("b")])
        var leased = try jobs.lease()
        #expect(try leased.map(\.id) == [ids[0], ids[2]] && jobs.state(of: ids[1]) == .held)
        #expect(try jobs.details(of: ids[1])?.summary.sequencePosition?.behind == ids[0])
        try jobs.settle(leased[1])

        let wait = StepRequest.Action.wait
        for pause in ["failure", "release", "lost lease", "wait"] {
            switch pause {
            case "failure": try jobs.settle(leased[0], .failure(retryIn: 500))
            case "release": try jobs.settle(leased[0], .release(after: 500))
            case "wait": try jobs.apply(.step(StepRequest(id: ids[0], name: "w", wait(leased[0].token, .after(500)))))
            default: break
            }
            #expect(try leasedIDs() == [], "\(pause)")
            try jobs.pass(.hours(1))
            leased = try jobs.lease()
            try #require(leased.map(\.id) == [ids[0]], "\(pause)")
        }

        jobs.woken = []
        try jobs.settle(leased[0])
        #expect(jobs.woken == ["q"])
        try jobs.settle(try #require(try jobs.lease().first))
        #expect(try jobs.count(.completed) == 3 && jobs.rows(in: "sequences") == 0)
    }

    @Test func aDeadJobLetsTheNextInAndAForcedRetryJoinsTheEnd() throws {
        let ids = try jobs.enqueue([.sequenced(), .sequenced(), .sequenced()])
        try jobs.settle(try jobs.lease()[0], .death)
        #expect(try jobs.apply(.retry(ids[0], spares: true)) == .refused(.overtaken))
        let redriven = try jobs.apply(.redrive(queue: "q", type: nil, max: 9, spares: true))
        #expect(redriven == .redriven(count: 0, superseded: 0, hasMore: false))
        #expect(try jobs.apply(.retry(ids[2])) == .refused(.behindInSequence))

        try jobs.apply(.retry(ids[0]))
        #expect(try listed() == [ids[1], ids[2], ids[0]] && leasedIDs() == [ids[1]])
    }

    @Test(arguments: ["retry", "redrive", "purge"])
    func aBlockingJobOutlastsRetentionUntilAnOperatorActs(action: String) throws {
        let ids = try jobs.enqueue([.sequenced(blocks: true), .sequenced()])
        try jobs.settle(try jobs.lease()[0], .death)
        try jobs.pass(.days(400))
        try jobs.dropOld()
        #expect(try leasedIDs() == [] && listed() == ids)
        #expect(try overview()?.oldest.map(\.first.summary.state) == [.dead] && overview()?.waiting == 1)

        switch action {
        case "retry": try jobs.apply(.retry(ids[0], spares: true))
        case "redrive": try jobs.apply(.redrive(queue: "q", type: nil, max: 9, spares: true))
        default: try jobs.apply(.purge(queue: "q", states: [.dead]))
        }
        #expect(try leasedIDs() == [ids[action == "purge" ? 1 : 0]] && jobs.rows(in: "spared") == 0)
    }

    @Test(arguments: [UniqueKey.Until.finished, .started])
    func aDuplicateDoesNotDisplaceABlockingJob(until: UniqueKey.Until) throws {
        let paid = NewJob.sequenced(blocks: true) { $0.unique = UniqueKey(key: "paid", until: until) }
        let ids = try jobs.enqueue([paid, .sequenced()])
        try jobs.settle(try jobs.lease()[0], .death)
        #expect(try (jobs.enqueue([paid]) == [ids[0]]) == (until == .finished))
        try jobs.apply(.redrive(queue: "q", type: nil, max: 9, spares: true))
        #expect(try leasedIDs() == [ids[0]])
    }

    @Test func onlyTheTimeForWhichOneJobIsNotScheduledCountsAsStuck() throws {
        func stuckSince() throws -> WallTime? {
            if case .queues(let all) = try jobs.machine.answer(.queues) { all[0].oldestSequenceAt } else { 0 }
        }
        try jobs.enqueue([.sequenced { $0.start = .after(.days(1)) }, .sequenced(), .sequenced()])
        #expect(try stuckSince() == nil && overview()?.oldest.count == 1)
        try jobs.pass(.days(1))
        let wokenAt = jobs.time
        try jobs.settle(try jobs.lease()[0], .failure(retryIn: 9_000))
        try jobs.pass(9_000)
        try jobs.enqueue([.sequenced()])
        #expect(try stuckSince() == wokenAt)
        try jobs.settle(try jobs.lease()[0])
        #expect(try stuckSince() == jobs.time)
    }

    @Test func aCancellationStartsTheNextJobOnlyIfItHitsTheFirst() throws {
        let ids = try jobs.enqueue([.sequenced { $0.start = .after(9_000) }, .sequenced(), .sequenced()])
        try jobs.apply(.cancel(ids[1]))
        #expect(try leasedIDs() == [] && listed() == [ids[0], ids[2]])
        try jobs.apply(.cancel(ids[0]))
        #expect(try leasedIDs() == [ids[2]])
    }

    @Test func aDelayStillHoldsWhenItsTurnComes() throws {
        let ids = try jobs.enqueue([.sequenced(), .sequenced { $0.start = .after(9_000) }, .sequenced()])
        try jobs.settle(try jobs.lease()[0])
        try jobs.pass(8_999)
        #expect(try leasedIDs() == [])
        try jobs.pass(1)
        #expect(try leasedIDs() == [ids[1]])
    }

    @Test(arguments: [3, 2_500]) func parkedJobsExpireWhenTheirTurnComes(count: Int) throws {
        try jobs.enqueue([.sequenced()])
        for _ in 0..<count { try jobs.enqueue([.sequenced { $0.expiresIn = 1_000 }]) }
        let last = try jobs.enqueue([.sequenced()])
        let first = try jobs.lease()[0]
        try jobs.pass(2_000)
        try jobs.settle(first)
        #expect(jobs.count(.cancelled) == min(count, JobLimits.jobsPerEntryMax))
        #expect(try (0..<4).flatMap { _ in try leasedIDs() } == last && jobs.count(.cancelled) == count)
    }

    @Test func aParkedJobTakesNoRoomOfItsLimitKey() throws {
        let plan = NewJob.keyed("shop", JobLimit(concurrency: 2)).plan
        let ids = try jobs.enqueue(["a", "a", "b", "c"].map { key in .sequenced(key) { $0.plan = plan } })
        let leased = try jobs.lease()
        #expect(leased.map(\.id) == [ids[0], ids[2]])
        try jobs.pass(1)
        try jobs.settle(leased[0])
        #expect(try leasedIDs() == [ids[3]])
        try jobs.settle(leased[1])
        #expect(try leasedIDs() == [ids[1]])
    }

    @Test func anOrderedQueueAndOlderTablesRefuseASequence() throws {
        let command = JobCommand.enqueue(EnqueueRequest(queue: "q", jobs: [.make(), .sequenced()]))
        let older = try UpgradedMachine(version: 10)
        #expect(try older.apply(command) == .refused(.awaitsFinish) && older.rows(in: "jobs") == 0)
        try jobs.setRules { $0.isOrdered = true }
        #expect(try jobs.apply(command) == .refused(.sequenceInOrderedQueue) && jobs.rows(in: "jobs") == 0)
    }

    @Test func aSalvageLetsInTheJobBehindOneThatIsLost() throws {
        let folder = try HostFile.makeTemporaryFolder(prefix: "tribe-sequences-")
        defer { HostFile.removeFolder(folder) }
        let file = JobFile(path: folder + "/jobs")
        let ids = try UpgradedMachine(file.path, version: 11).enqueue([.sequenced(), .sequenced(), .sequenced()])
        try Database(file.path).execute("UPDATE jobs SET head = x'ff' WHERE id = \(ids[0].rawValue)")
        _ = file.setAside(as: .damaged)
        #expect(try JobSalvage(file, JobPartitionID(rawValue: 0), of: 16).lost == 1)

        let jobs = try UpgradedMachine(file.path, version: 11)
        for id in ids.dropFirst() {
            try jobs.pass(1)
            let leased = try jobs.lease()
            try #require(leased.map(\.id) == [id])
            try jobs.settle(leased[0])
        }
    }

    /// The model is a list of ids for each key.
    @Test(arguments: 0..<30 as Range<UInt64>) func randomWorkKeepsEachOrderAndEnds(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        var lines: [String: [JobID]] = [:]
        var sequences: [JobID: JobSequence] = [:]
        var running: [LeasedJob] = []
        let plan = NewJob.keyed("shop", JobLimit(concurrency: 2)).plan

        for _ in 0..<300 {
            let anyID = sequences.keys.sorted().randomElement(using: &random)
            switch Int.random(in: 0..<12, using: &random) {
            case 0..<3:
                let job = NewJob.sequenced("\(Int.random(in: 0..<4, using: &random))", blocks: .random(using: &random))
                {
                    if Int.random(in: 0..<4, using: &random) == 0 { $0.plan = plan }
                    if Int.random(in: 0..<4, using: &random) == 0 { $0.start = .after(20_000) }
                    if Int.random(in: 0..<4, using: &random) == 0 { $0.expiresIn = 30_000 }
                }
                let id = try jobs.enqueue([job])[0]
                sequences[id] = job.sequence
                lines[job.sequence!.key, default: []].append(id)
            case 3..<6:
                let leased = try jobs.lease(2)
                running += leased
            case 6..<9 where !running.isEmpty:
                let outcomes: [Settlement.Outcome] = [.complete(result: nil), .death, .failure(), .release(after: 9)]
                try jobs.settle(running.removeFirst(), outcomes.randomElement(using: &random)!)
            case 9: if let anyID { try jobs.apply(.cancel(anyID)) }
            case 10:
                guard let anyID, let key = sequences[anyID]?.key, try jobs.state(of: anyID) != nil else { break }
                try jobs.apply(.retry(anyID))
                if lines[key]?.contains(anyID) != true { lines[key, default: []].append(anyID) }
            default: try jobs.pass(.seconds(.random(in: 0...40, using: &random)))
            }

            for (key, line) in lines {
                let states = try line.map { (id: $0, state: try jobs.state(of: $0)) }
                let left = states.filter { $1?.isSettled == false || ($1 == .dead && sequences[$0]!.blocksOnDeath) }
                lines[key] = left.map(\.id)
                try #require(try listed(key) == lines[key] && left.dropFirst().allSatisfy { $0.state == .held })
            }
            try #require(try jobs.machine.sequences?.isSound() == true)
            try #require(try overview()?.waiting ?? 0 == lines.values.map { max($0.count - 1, 0) }.reduce(0, +))
        }

        for _ in sequences.keys where try jobs.rows(in: "sequences") > 0 {
            try jobs.pass(.hours(1))
            try jobs.apply(.redrive(queue: "q", type: nil, max: 99, spares: true))
            for job in try jobs.lease() { try jobs.settle(job) }
        }
        #expect(try jobs.rows(in: "sequences") == 0 && jobs.count(.held) == 0)
    }
}
