import Cluster
import Reactor
import TestSupport
import Testing

@testable import JobEngine

struct JobLimitTests {
    private let jobs: UpgradedMachine

    init() throws { jobs = try UpgradedMachine() }

    @Test func aBusyKeyDoesNotBlockOthers() throws {
        for _ in 0..<3 { try jobs.enqueue(Array(repeating: .keyed("big", JobLimit(concurrency: 2)), count: 1_000)) }
        try jobs.enqueue([.keyed("small", JobLimit(concurrency: 2)), .make("plain")])
        #expect(try jobs.lease().map(\.type) == ["big", "big", "small", "plain"])
        #expect(jobs.count(.held) == 2_998)
    }

    @Test func heldJobsGoByPriority() throws {
        var urgent = NewJob.keyed("k", JobLimit(concurrency: 1))
        let ids = try jobs.enqueue([urgent, urgent])
        urgent.priority = 9
        let last = try jobs.enqueue([urgent])
        var order: [JobID] = []
        while let job = try jobs.lease().first {
            order.append(job.id)
            try jobs.settle(job)
        }
        #expect(order == [ids[0], last[0], ids[1]])
    }

    @Test func theNewestJobSetsTheLimitOfItsKey() throws {
        try jobs.enqueue(Array(repeating: .keyed("k", JobLimit(concurrency: 5)), count: 5))
        try jobs.enqueue([.keyed("k", JobLimit(concurrency: 2))])
        #expect(try jobs.lease().count == 2)
        try jobs.enqueue([.keyed("k", JobLimit(concurrency: 6))])
        #expect(try jobs.lease().count == 4)
    }

    @Test func aRateHasNoEdgeAtWhichTwiceAsManyPass() throws {
        try jobs.setRules { $0.limit.rate = JobRate(count: 2, per: 1_000) }
        try jobs.enqueue(Array(repeating: .make(), count: 9))
        #expect(try jobs.lease(1).count == 1)
        try jobs.pass(990)
        #expect(try jobs.lease().count == 1)
        try jobs.pass(20)
        #expect(try jobs.lease().count == 1)
    }

    @Test func inAnOrderedQueueNoJobOvertakesOneThatIsRetried() throws {
        try jobs.setRules { $0.isOrdered = true }
        let first = try jobs.enqueue([.make()])[0]
        try jobs.pass(5)
        let second = try jobs.enqueue([.make()])[0]
        for outcome in [.failure(retryIn: 500), Settlement.Outcome.release(after: 500)] {
            let leased = try jobs.lease()
            #expect(leased.map(\.id) == [first])
            try jobs.settle(leased[0], outcome)
            #expect(try jobs.lease().isEmpty)
            try jobs.pass(500)
        }
        try jobs.settle(try #require(try jobs.lease().first))
        #expect(try jobs.lease().map(\.id) == [second])
    }

    @Test func aRewindDoesNotLeaveRatesClosed() throws {
        let rate = JobRate(count: 1, per: 1_000)
        try jobs.setRules { $0.limit.rate = rate }
        try jobs.enqueue(Array(repeating: .keyed("k", JobLimit(rate: rate)), count: 2))
        #expect(try jobs.lease().count == 1)
        let past = jobs.time - 3_600_000
        try jobs.transact {
            try jobs.machine.rewind(JobRewind(time: past, relativeSince: past))
            _ = try jobs.machine.advance(to: past, leasesMayEnd: false)
        }
        #expect(try jobs.machine.mayGrant(LeaseRequest(queues: ["q"]), id: nil))
    }

    @Test func anHourBehindAnOpenBreakerSpendsNoAttempt() throws {
        try jobs.enqueue(Array(repeating: .make { $0.attemptsMax = 1 }, count: 50))
        var (gate, tried) = (BreakerGate(), 0)
        for now in stride(from: MonotonicTime.zero, to: 3_600_000, by: 250) {
            // Half open for two seconds of each minute.
            let (request, turns) = gate.admit(LeaseRequest(queues: ["q"]), of: now.milliseconds, at: now) { _ in
                now.milliseconds % 60_000 < 2_000 ? .trickle : .none
            }
            let leased = request.queues.isEmpty ? [] : try jobs.lease(request, request.max)
            _ = gate.returnUnusedTurns(turns, taken: leased)
            for job in leased { try jobs.settle(job, .release(after: nil)) }
            tried += leased.count
        }
        #expect(tried == 120)
        #expect(gate.reopened(at: 3_600_000) { _ in .all } == ["q"])
        #expect(try jobs.lease().map(\.attempt) == Array(repeating: 1, count: 50))
    }

    /// One worker that looks only when it is woken, among random commands.
    @Test(.optimisedOnly, arguments: 1...12 as ClosedRange<UInt64>)
    func noLimitIsExceededAndNoJobStalls(_ seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        func number(_ range: ClosedRange<Int>) -> Int { Int.random(in: range, using: &random) }
        func limit() -> JobLimit {
            let rate = JobRate(
                count: number(0...3) == 0 ? 40 : number(1...4), per: .milliseconds(UInt64(number(50...900))))
            return [JobLimit(concurrency: number(1...3)), JobLimit(rate: rate), JobLimit(concurrency: 2, rate: rate)][
                number(0...2)]
        }
        let limits = ["a": limit(), "b": limit(), "c": limit(), "": seed % 3 == 0 ? JobLimit() : limit()]
        try jobs.setRules { ($0.limit, $0.isOrdered) = (limits[""]!, seed % 4 == 0) }
        var (ids, running, starts): ([JobID], [LeasedJob], [String: [WallTime]]) = ([], [], [:])
        func work() throws {
            running.removeAll { $0.expiresAt <= jobs.time }
            while jobs.woken.remove("q") != nil {
                let leased = try jobs.lease(number(1...3))
                if !leased.isEmpty { jobs.woken.insert("q") }
                running += leased
                for job in leased { for key in [job.type, ""] { starts[key, default: []].append(jobs.time) } }
            }
            for (key, limit) in limits {
                try #require(running.count { key == "" || $0.type == key } <= limit.concurrency ?? .max, "seed \(seed)")
                guard let rate = limit.rate else { continue }
                try #require(
                    starts[key, default: []].count { $0 + rate.per >= jobs.time } <= rate.count, "seed \(seed)")
            }
        }
        for _ in 0..<500 {
            let id = ids.randomElement(using: &random) ?? JobID(rawValue: 1)
            switch number(0...19) {
            case 0...4:
                let key = ["a", "b", "c", "plain"][number(0...3)]
                var job = limits[key].map { NewJob.keyed(key, $0) } ?? .make(key)
                (job.timeout, job.attemptsMax, job.start) = (700, 2, .after(.milliseconds(UInt64(number(0...1) * 90))))
                ids += try jobs.enqueue(Array(repeating: job, count: number(1...3)))
            case 5...12 where !running.isEmpty:
                let outcomes = [.failure(retryIn: 40), .release(after: 30), Settlement.Outcome.complete(result: nil)]
                try jobs.settle(running.remove(at: number(0...running.count - 1)), outcomes[min(2, number(0...4))])
            case 13:
                try jobs.apply(.cancel(id))
                running.removeAll { $0.id == id }
            case 14: try jobs.apply(.retry(id))
            case 15: try jobs.apply(.purge(queue: "q", states: [[.ready, .retrying, .dead][number(0...2)]]))
            default: try jobs.pass(.milliseconds(UInt64(number(0...200))))
            }
            try work()
        }
        for _ in 0..<5_000 where JobState.allCases.contains(where: { !$0.isSettled && jobs.count($0) > 0 }) {
            while let job = running.popLast() { try jobs.settle(job) }
            try jobs.pass(250)
            try work()
        }
        #expect(JobState.allCases.filter { !$0.isSettled }.map(jobs.count) == [0, 0, 0, 0, 0], "seed \(seed)")
        try jobs.pass(1_000)
        try jobs.apply(.purge(queue: "q", states: [.completed, .dead, .cancelled]))
        #expect(try ["limits", "keyed", "plans"].map(jobs.rows) == [0, 0, 0], "seed \(seed)")
    }
}
