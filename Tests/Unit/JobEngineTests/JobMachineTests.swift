import Cluster
import Reactor
import TestSupport
import Testing

@testable import JobEngine

/// The machine in memory, at times that the test sets.
private final class MachineUnderTest {
    let machine: JobMachine
    var time: WallTime = 1_766_000_000_000

    init() throws { machine = try JobMachine(try Database(nil), JobPartitionID(rawValue: 0)) }

    func apply(_ command: JobCommand, id: WriteID? = nil) throws -> JobAnswer {
        try machine.begin()
        defer { #expect(throws: Never.self) { try machine.commit() } }
        return try machine.apply(command, id: id, at: time)
    }

    func advance(by span: Interval, leasesMayEnd: Bool = true) throws {
        time += span
        try machine.begin()
        _ = try machine.advance(to: time, leasesMayEnd: leasesMayEnd)
        try machine.dropOld(at: time)
        try machine.forgetExpired()
        try machine.commit()
    }

    func enqueue(_ jobs: NewJob..., id: WriteID? = nil) throws -> [Enqueued] {
        guard case .enqueued(let all) = try apply(.enqueue(EnqueueRequest(queue: "q", jobs: jobs)), id: id) else {
            return []
        }
        return all
    }

    func lease(_ max: Int = 1, id: WriteID? = nil) throws -> [LeasedJob] {
        var request = LeaseRequest(queues: ["q"])
        request.max = max
        guard case .leased(let jobs) = try apply(.lease(request), id: id) else { return [] }
        return jobs
    }

    func settle(_ job: LeasedJob, _ outcome: Settlement.Outcome) throws -> JobAnswer {
        try apply(.settle([Settlement(id: job.id, token: job.token, outcome: outcome)]))
    }

    func state(_ id: JobID) throws -> JobState? {
        guard case .job(let details) = try machine.answer(.job(id)) else { return nil }
        return details.summary.state
    }
}

struct JobMachineTests {
    private static func request(_ number: UInt64) -> WriteID { WriteID(high: 9, low: number) }

    // MARK: Requests that come again

    @Test func requestThatComesAgainEnqueuesOnce() throws {
        let jobs = try MachineUnderTest()
        let first = try jobs.enqueue(.make(), id: Self.request(1))
        try jobs.advance(by: 119_000)
        #expect(try jobs.enqueue(.make(), id: Self.request(1)) == first)
        try jobs.advance(by: 2_000)
        #expect(try jobs.enqueue(.make(), id: Self.request(1)) != first)
    }

    @Test func leaseThatComesAgainGetsTheSameJobsUntilTheyAreLeasedAnew() throws {
        let jobs = try MachineUnderTest()
        _ = try jobs.enqueue(.make { $0.timeout = 1_000 }, .make { $0.timeout = 1_000 }, .make())
        let leased = try jobs.lease(2, id: Self.request(2))
        #expect(leased.count == 2)
        #expect(try jobs.lease(2, id: Self.request(2)) == leased)
        _ = try jobs.settle(leased[0], .complete(result: nil))
        #expect(try jobs.lease(2, id: Self.request(2)) == [leased[1]])
        try jobs.advance(by: 1_000)
        #expect(try jobs.lease(2, id: Self.request(2)) == [])
    }

    @Test func outcomesOfOldRequestsAreForgotten() throws {
        let jobs = try MachineUnderTest()
        for sender in 1...3 as ClosedRange<UInt64> {
            for number in 1...50 as ClosedRange<UInt64> {
                _ = try jobs.enqueue(.make(), id: WriteID(high: sender &* 0x5555_5555_5555_5555, low: number))
            }
        }
        try jobs.advance(by: 121_000)
        for _ in 0..<3 { try jobs.advance(by: 1_000) }
        #expect(try jobs.machine.database.prepare("SELECT count(*) FROM requests").first { $0.int(0) } == 0)
    }

    // MARK: Leases

    @Test func tokenCountsUntilAnotherIsGivenOut() throws {
        let jobs = try MachineUnderTest()
        _ = try jobs.enqueue(.make { $0.timeout = 1_000 })
        let first = try jobs.lease()[0]
        try jobs.advance(by: 5_000)
        #expect(
            try jobs.settle(first, .extend(lease: 2_000, progress: nil))
                == .settled([
                    .done(.leased, expiresAt: jobs.time + 2_000)
                ]))
        try jobs.advance(by: 5_000)
        let second = try jobs.lease()[0]
        #expect(second.token > first.token && second.attempt == 1)
        #expect(try jobs.settle(first, .complete(result: nil)) == .settled([.leaseLost]))
        #expect(try jobs.settle(second, .complete(result: nil)) == .settled([.done(.completed, expiresAt: nil)]))
        #expect(try jobs.settle(second, .complete(result: nil)) == .settled([.done(.completed, expiresAt: nil)]))
    }

    @Test func thirdLostLeaseInARowMakesAJobDead() throws {
        let jobs = try MachineUnderTest()
        let id = try jobs.enqueue(.make { $0.timeout = 1_000 })[0].id
        for state in [JobState.ready, .ready, .dead] {
            #expect(try jobs.lease()[0].attempt == 1)
            try jobs.advance(by: 1_000)
            #expect(try jobs.state(id) == state)
        }
    }

    @Test func noLeaseEndsWhileLeasesMayNot() throws {
        let jobs = try MachineUnderTest()
        let id = try jobs.enqueue(.make { $0.timeout = 1_000 })[0].id
        _ = try jobs.lease()
        try jobs.advance(by: 9_000, leasesMayEnd: false)
        #expect(try jobs.state(id) == .leased)
    }

    // MARK: Retention

    @Test func oldJobsGoByCountBytesAndAge() throws {
        let jobs = try MachineUnderTest()
        var change = QueueChange()
        change.retention = JobRetention(count: 3, age: 60_000, bytes: 10)
        _ = try jobs.apply(.configure(queue: "q", change))
        func kept() throws -> Int {
            guard case .queues(let queues) = try jobs.machine.answer(.queue("q")) else { return -1 }
            return queues[0].count(of: .completed)
        }
        for (payload, expected) in [("", 1), ("", 2), ("", 3), ("", 3), ("123456", 3), ("123456", 2)] {
            _ = try jobs.enqueue(.make("t", payload))
            _ = try jobs.settle(try jobs.lease()[0], .complete(result: nil))
            #expect(try kept() == expected, "\(payload)")
        }
        try jobs.advance(by: 60_001)
        #expect(try kept() == 0)
    }

    @Test func deadJobsStayThirtyDays() throws {
        let jobs = try MachineUnderTest()
        let id = try jobs.enqueue(.make { $0.attemptsMax = 1 })[0].id
        _ = try jobs.settle(try jobs.lease()[0], .fail(JobError(), retryIn: nil, isFinal: false))
        try jobs.advance(by: JobLimits.deadKeptFor)
        #expect(try jobs.state(id) == .dead)
        try jobs.advance(by: 1)
        #expect(try jobs.state(id) == nil)
    }

    // MARK: Waking workers

    @Test func resumedQueueTellsOfItsReadyJobs() throws {
        let jobs = try MachineUnderTest()
        var change = QueueChange()
        change.isPaused = true
        _ = try jobs.apply(.configure(queue: "q", change))
        _ = try jobs.enqueue(.make("a"), .make("b"), .make("a"), .make("c") { $0.start = .after(5_000) })
        #expect(jobs.machine.ready.all.isEmpty)
        #expect(try jobs.lease(9).isEmpty)
        change.isPaused = false
        _ = try jobs.apply(.configure(queue: "q", change))
        #expect(
            jobs.machine.ready.all == [.init(queue: "q", type: "a", count: 2), .init(queue: "q", type: "b", count: 1)])
    }

    // MARK: Backoff

    @Test(arguments: Backoff.Kind.allCases) func waitsGrowAsAskedAndVaryWithinTheirJitter(_ kind: Backoff.Kind) {
        let job = NewJob.make { $0.backoff.kind = kind }
        let head = JobHead(job)
        let expected: [Interval] =
            switch kind {
            case .fixed: [15_000, 15_000, 15_000, 15_000]
            case .linear: [15_000, 30_000, 45_000, 3_600_000]
            case .exponential: [15_000, 30_000, 60_000, 3_600_000]
            }
        for (attempt, wait) in zip([1, 2, 3, 4_000_000] as [UInt32], expected) {
            let waits = (0..<200).map { head.wait(after: attempt, of: JobID(rawValue: $0)) }
            #expect(waits.allSatisfy { (wait * 8 / 10...wait * 12 / 10).contains($0) })
            #expect(Set(waits).count > 150)
        }
    }
}
