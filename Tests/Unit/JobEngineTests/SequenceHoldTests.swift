import Cluster
import Reactor
import TestSupport
import Testing

@testable import JobEngine

/// What version 12 changes for sequences (job rules: sequences, cancellation holds, purges).
struct SequenceHoldTests {
    private let jobs: UpgradedMachine
    private let extend = Settlement.Outcome.extend(lease: nil, progress: nil)

    init() throws { jobs = try UpgradedMachine(version: 12) }

    private func cancelRunning(_ jobs: UpgradedMachine) throws -> (LeasedJob, next: JobID) {
        let ids = try jobs.enqueue([.sequenced(), .sequenced()])
        let running = try jobs.lease()[0]
        try jobs.apply(.cancel(running.id))
        return (running, ids[1])
    }

    private func expectStart(of id: JobID, after wait: Interval, _ jobs: UpgradedMachine) throws {
        try jobs.pass(wait - 1)
        #expect(try jobs.leasedIDs() == [])
        try jobs.pass(1)
        #expect(try jobs.leasedIDs() == [id] && jobs.rows(in: "holds") == 0)
    }

    @Test func aHoldLastsAsLongAsTheLeaseAndOutlivesItsJob() throws {
        let (running, next) = try cancelRunning(jobs)
        try jobs.apply(.purge(queue: "q", states: [.cancelled]))
        #expect(try jobs.details(of: next)?.summary.sequencePosition?.behind == running.id)
        #expect(try jobs.apply(.retry(next)) == .refused(.behindInSequence))
        #expect(try JobDamage(in: jobs.machine.database).isEmpty)
        try jobs.pass(30_000)
        #expect(try jobs.settle(running, extend) == .settled([.cancelled]))
        try expectStart(of: next, after: NewJob.timeoutDefault, jobs)
    }

    @Test(arguments: [Settlement.Outcome.complete(result: nil), .failure(), .release(after: nil)])
    func aReportShortensItToTwoSeconds(outcome: Settlement.Outcome) throws {
        let (running, next) = try cancelRunning(jobs)
        #expect(try jobs.settle(running, outcome) == .settled([.cancelled]))
        try jobs.settle(running, extend)
        try expectStart(of: next, after: 2_000, jobs)
    }

    @Test func aHandlerThatHangsHoldsForTenMinutes() throws {
        let (running, next) = try cancelRunning(jobs)
        for _ in 0..<19 {
            try jobs.pass(30_000)
            try jobs.settle(running, extend)
        }
        try expectStart(of: next, after: 30_000, jobs)
    }

    @Test func onlyForceEndsIt() throws {
        let (running, next) = try cancelRunning(jobs)
        try jobs.apply(.cancel(running.id))
        try jobs.apply(.retry(running.id))
        #expect(try jobs.leasedIDs() == [])
        try jobs.apply(.cancel(running.id, isForced: true))
        #expect(try jobs.leasedIDs() == [next])
    }

    @Test(arguments: [[0, 1, 2, 3], [0, 3, 2, 1]]) func aSlowLoopOfCancellationsStartsNothing(order: [Int]) throws {
        let ids = try jobs.enqueue(Array(repeating: .sequenced(), count: 4))
        for id in order.map({ ids[$0] }) {
            try jobs.apply(.cancel(id))
            try jobs.pass(1_900)
            #expect(try jobs.leasedIDs() == [])
        }
    }

    @Test func aRewindMovesIt() throws {
        let (_, next) = try cancelRunning(jobs)
        let time = jobs.time - .days(1)
        try jobs.transact { try jobs.machine.rewind(JobRewind(time: time, relativeSince: time)) }
        #expect(try JobDamage(in: jobs.machine.database).isEmpty)
        _ = try jobs.transact { try jobs.machine.advance(to: time + NewJob.timeoutDefault, leasesMayEnd: false) }
        #expect(try jobs.state(of: next) == .held, "its worker may have had no leader")
        _ = try jobs.transact { try jobs.machine.advance(to: time + NewJob.timeoutDefault, leasesMayEnd: true) }
        #expect(try jobs.state(of: next) == .ready)
    }

    @Test(arguments: [false, true]) func aSalvageKeepsItUnlessItIsDamaged(isDamaged: Bool) throws {
        let folder = try HostFile.makeTemporaryFolder(prefix: "tribe-holds-")
        defer { HostFile.removeFolder(folder) }
        let file = JobFile(path: folder + "/jobs")
        let (_, next) = try cancelRunning(try UpgradedMachine(file.path, version: 12))
        if isDamaged {
            try Database(file.path).execute("UPDATE holds SET until = until * 2")
            #expect(throws: DatabaseError.self) { try JobDamage(in: try Database(file.path)) }
        }
        _ = file.setAside(as: .damaged)
        #expect(try JobSalvage(file, JobPartitionID(rawValue: 0), of: 16).lost == 0)
        let jobs = try UpgradedMachine(file.path, version: 12)
        try jobs.pass(1)
        #expect(try jobs.leasedIDs() == (isDamaged ? [next] : []))
        if !isDamaged { try expectStart(of: next, after: NewJob.timeoutDefault - 1, jobs) }
    }

    @Test func aBlockingJobKeepsItsKeyPastItsDeadlineAndCanBeCancelled() throws {
        let paid = NewJob.sequenced(blocks: true) {
            ($0.unique, $0.expiresIn) = (UniqueKey(key: "paid", until: .finished), 1_000)
        }
        let ids = try jobs.enqueue([paid, .sequenced()])
        try jobs.settle(try jobs.lease()[0], .death)
        try jobs.pass(5_000)
        #expect(try jobs.enqueue([paid]) == [ids[0]] && jobs.state(of: ids[0]) == .dead)
        try jobs.apply(.cancel(ids[0]))
        try expectStart(of: ids[1], after: 2_000, jobs)
    }

    @Test func aJobKeepsThePlaceOfItsEnqueue() throws {
        let ids = try jobs.enqueue([.sequenced(), .sequenced()])
        try jobs.pass(1)
        try jobs.enqueue([.make()])
        try jobs.pass(1)
        try jobs.settle(try jobs.lease(1)[0])
        #expect(try jobs.lease(1).map(\.id) == [ids[1]])
    }

    @Test func resumingRestartsTheClockOfAStuckSequence() throws {
        func setPaused(_ isPaused: Bool) throws {
            var change = QueueChange()
            change.isPaused = isPaused
            try jobs.apply(.configure(queue: "q", change))
        }
        try jobs.enqueue([.sequenced(), .sequenced()])
        try setPaused(true)
        try jobs.pass(.hours(1))
        try setPaused(false)
        #expect(try jobs.figures()?.oldestSequenceAt == jobs.time)
    }

    /// Returns how many jobs it has deleted.
    private func purge(_ states: [JobState]) throws -> Int {
        var total = 0
        while case .changed(let count, let hasMore) = try jobs.apply(.purge(queue: "q", states: states)) {
            total += count
            guard hasMore else { break }
        }
        return total
    }

    @Test(arguments: [1_000, 1_500, 10_500]) func aPurgeSparesTheJobsThatItLetsIn(orders: Int) throws {
        for _ in 0..<2 {
            for first in stride(from: 0, to: orders, by: 500) {
                try jobs.enqueue((first..<first + 500).map { .sequenced("\($0)") })
            }
        }
        #expect(try purge([.ready, .scheduled]) == orders && jobs.count(.ready) == orders)
        #expect(try jobs.rows(in: "purged") + jobs.rows(in: "purges") == 0)
    }

    @Test func purgesOfDifferentStatesKeepTheirOwnLists() throws {
        for _ in 0..<3 {
            for first in [0, 750] { try jobs.enqueue((first..<first + 750).map { .sequenced("\($0)") }) }
            try jobs.enqueue(Array(repeating: .make { $0.start = .after(9_000) }, count: 1_000))
        }
        try jobs.apply(.purge(queue: "q", states: [.ready]))
        try jobs.apply(.purge(queue: "q", states: [.scheduled]))
        #expect(try purge([.ready]) == 500 && purge([.scheduled]) == 2_000)
        #expect(jobs.count(.ready) == 1_500 && jobs.count(.held) == 1_500)
    }

    @Test func anAbandonedPurgeIsNotContinuedLater() throws {
        for _ in 0..<3 { try jobs.enqueue(Array(repeating: .make(), count: 500) + [.sequenced()]) }
        try jobs.apply(.purge(queue: "q", states: [.ready]))
        try jobs.pass(PurgeList.pauseMax)
        try jobs.enqueue([.make()])
        let ready = jobs.count(.ready)
        #expect(try purge([.ready]) == ready)
    }

    @Test func aPurgeOfHeldJobsLetsNoneIn() throws {
        for _ in 0..<5 { try jobs.enqueue(Array(repeating: .sequenced(), count: 500)) }
        jobs.wakeUps = []
        #expect(try purge([.ready, .held]) == 2_500 && jobs.wakeUps.isEmpty)
    }
}
