import Reactor
import TestSupport
import Testing

@testable import JobEngine

/// A job's log, its times, and running it again (job rules: logs, times, reruns).
struct JobHistoryTests {
    private let jobs: UpgradedMachine

    init() throws { jobs = try UpgradedMachine(version: 13) }

    private func start(_ job: NewJob = .make()) throws -> LeasedJob {
        try jobs.enqueue([job])
        return try #require(try jobs.lease(1).first)
    }

    @discardableResult
    private func log(
        _ texts: [String], from first: Int = 0, _ job: LeasedJob,
        with outcome: Settlement.Outcome = .extend(lease: nil, progress: nil)
    ) throws -> JobAnswer {
        var settlement = Settlement(id: job.id, token: job.token, outcome: outcome)
        settlement.log = LineBatch(first: first)
        for text in texts { settlement.log?.append(LogLine(text, at: jobs.time)) }
        return try jobs.apply(.settle([settlement]))
    }

    private func page(of job: LeasedJob, from start: Int = 0) throws -> LinePage {
        guard case .log(let page) = try jobs.machine.answer(.log(job.id, from: start)) else {
            throw DatabaseError(.other, "no log")
        }
        return page
    }

    // MARK: Logs

    @Test func aRepeatedRequestStoresItsLinesOnceAndAGapCountsAsDropped() throws {
        let job = try start()
        for _ in 0..<2 { try log(["a", "b"], job) }
        try log(["b", "c"], from: 1, job)
        for _ in 0..<2 { try log(["f"], from: 5, job, with: .complete(result: nil)) }

        let all = try page(of: job)
        #expect(all.entries.map(\.line.text) == ["a", "b", "c", "f"] && all.entries.map(\.number) == [0, 1, 2, 5])
        #expect((all.next, all.dropped, all.state) == (6, 2, .completed))
        #expect(try page(of: job, from: 1).entries.map(\.line.text) == ["b", "c", "f"])
        #expect(try page(of: job, from: 6).dropped == 2)
    }

    @Test func eachAttemptAddsToTheLogButNotAWorkerThatHasLostTheJob() throws {
        let first = try start()
        try log(["one"], first, with: .failure(retryIn: 10))
        try jobs.pass(10)
        let second = try #require(try jobs.lease().first)
        #expect(try log(["late"], from: 1, first) == .settled([.leaseLost]))
        try log(["two"], second)
        #expect(try page(of: first).entries.map { "\($0.attempt) \($0.line.text)" } == ["1 one", "2 two"])
    }

    @Test func aStepCarriesLinesWithoutLookingDamaged() throws {
        let job = try start()
        var request = StepRequest(id: job.id, name: "ask", .save(job.token, result: [49]))
        request.log = LineBatch()
        request.log?.append(LogLine("asked", at: jobs.time))
        try jobs.apply(.step(request))
        #expect(try page(of: job).entries.count == 1 && jobs.isSound)
    }

    @Test func aJobKeepsItsNewestLinesAndRetentionCountsThem() throws {
        let job = try start()
        let long = String(repeating: "é", count: 3_000)
        for number in 0..<100 { try log([long], from: number, job) }
        try log(["end"], from: 100, job, with: .complete(result: nil))

        let kept = try page(of: job)
        let bytes = kept.entries.reduce(0) { $0 + $1.line.byteCount }
        #expect(kept.entries.count == 17 && kept.dropped == 84 && bytes >= JobLimits.logBytesMax)
        #expect(kept.entries[0].line.isCut && kept.entries[0].line.text.utf8.count == JobLimits.logLineBytesMax)
        #expect(jobs.machine.queues.rows[0].settledBytes == bytes + job.payload.count)

        try jobs.apply(.retry(job.id))
        #expect(try jobs.machine.queues.rows[0].settledBytes == 0 && page(of: job).entries == kept.entries)
        try jobs.apply(.cancel(job.id))
        try jobs.apply(.purge(queue: "q", states: [.cancelled]))
        #expect(try jobs.machine.queues.rows[0].settledBytes == 0 && jobs.rows(in: "logs") == 0)
    }

    @Test func aFloodOfLinesKeepsABatchBounded() {
        var batch = LineBatch()
        for number in 0..<100_000 { batch.append(LogLine("\(number)", at: .zero)) }
        #expect(batch.end == 100_000 && batch.byteCount <= JobLimits.logBytesMax)
        #expect(batch.lines.first?.text == "\(batch.first)")
    }

    @Test func aReaderSkipsADamagedRowAndTheJobGoesOn() throws {
        let job = try start()
        for (number, text) in ["a", "b", "c"].enumerated() { try log([text], from: number, job) }
        try jobs.machine.database.execute("UPDATE logs SET lines = x'00' WHERE number = 1")
        #expect(try page(of: job).entries.map(\.line.text) == ["a", "c"] && page(of: job).dropped == 1)
        #expect(try jobs.isSound && jobs.settle(job) == .settled([.done(.completed, expiresAt: nil)]))
    }

    @Test func olderTablesIgnoreLinesAndOfferNone() throws {
        let old = try UpgradedMachine(version: 12)
        try old.enqueue([.make()])
        let job = try #require(try old.lease().first)
        var settlement = Settlement(id: job.id, token: job.token, outcome: .complete(result: nil))
        settlement.log = LineBatch()
        #expect(try old.apply(.settle([settlement])) == .settled([.done(.completed, expiresAt: nil)]))
        #expect(!job.terms.hasOffers)
    }

    // MARK: Times

    @Test func aWaitCountsALimitButNoBackoffAndEveryReportedRunIsTimed() throws {
        var seen: [String] = []
        func note() { seen += jobs.machine.samples.map { "\($0.kind) \($0.time.milliseconds)" } }
        try jobs.enqueue(2, of: "k", JobLimit(concurrency: 1))
        for outcome in [.complete(result: nil), Settlement.Outcome.failure(retryIn: 5_000)] {
            let job = try #require(try jobs.lease().first)
            note()
            try jobs.pass(300)
            try jobs.settle(job, outcome)
            note()
        }
        try jobs.pass(5_020)
        _ = try jobs.lease()
        note()
        #expect(seen == ["wait 0", "run 300", "wait 300", "run 300", "wait 20"])
    }

    // MARK: Reruns

    @Test func aListByEndMergesTheSettledStatesAndKeepsToItsPeriod() throws {
        var ends: [(id: JobID, time: WallTime)] = []
        for outcome in [.complete(result: nil), Settlement.Outcome.death, .complete(result: nil), .death] {
            let job = try start()
            try jobs.pass(10)
            try jobs.settle(job, outcome)
            ends.append((job.id, jobs.time))
        }
        _ = try start()

        var filter = JobFilter()
        filter.endedAfter = ends[1].time
        filter.endedBefore = ends[3].time
        guard case .jobs(let first, let next) = try jobs.machine.answer(.list(filter, after: nil, limit: 1)),
            case .jobs(let rest, nil) = try jobs.machine.answer(.list(filter, after: next, limit: 9))
        else { throw DatabaseError(.other, "no list") }
        #expect((first + rest).map(\.id) == [ends[2].id, ends[1].id])
    }

    @Test func aCompletedJobIsEditedAndRunsAgainFromAStep() throws {
        let job = try start()
        for name in ["fetch", "extract"] { try jobs.step(job, name, .save(job.token, result: [49])) }
        try jobs.settle(job, .complete(result: [50]))
        try jobs.apply(.edit(JobEdit(id: job.id, .payload([55, 55]))))
        #expect(jobs.isSound)

        try jobs.apply(.retry(job.id, spares: true, from: "extract"))
        #expect(try jobs.lease().map(\.payload) == [[55, 55]])
        #expect(try jobs.machine.steps.all(of: job.id).map(\.step.name) == ["fetch"])
        #expect(jobs.machine.queues.rows[0].settledBytes == 0)
    }

    @Test func aCompletedJobIsSparedOnceANewerOneHasDoneItsWork() throws {
        let both = try ["1", "2"].map { payload in
            let job = try start(.replacing(payload))
            try jobs.settle(job)
            return job.id
        }
        #expect(try jobs.apply(.retry(both[0], spares: true)) == .refused(.superseded))
        try jobs.apply(.retry(both[1], spares: true))
        #expect(try jobs.leasedIDs() == [both[1]])
    }

    @Test func anEditIsRefusedAfterAReplacement() throws {
        let id = try jobs.enqueue([.replacing("1"), .replacing("2")])[0]
        #expect(try jobs.apply(.edit(JobEdit(id: id, .payload([51]), if: 0))) == .refused(.editedMeanwhile))
        #expect(try jobs.details(of: id)?.edits?.count == 1)
    }

    // MARK: Results

    @Test func stepsMayHaveFourMiBAndCountAgainstALease() throws {
        let result = [UInt8](repeating: 49, count: JobLimits.resultBytesMax)
        try jobs.enqueue(Array(repeating: .make(), count: 3))
        for job in try jobs.lease() {
            for name in ["a", "b", "c"] { try jobs.step(job, name, .save(job.token, result: result)) }
            #expect(try jobs.step(job, "d", .save(job.token, result: result)) == .refused(.tooManySteps))
            try jobs.settle(job, .release(after: nil))
        }
        #expect(try jobs.lease().count == 2)
    }
}
