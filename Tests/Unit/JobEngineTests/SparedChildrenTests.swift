import Cluster
import Reactor
import TestSupport
import Testing

@testable import JobEngine

/// Retention under job tables 11 (job rule: spared children).
struct SparedChildrenTests {
    private let jobs: UpgradedMachine

    init() throws { jobs = try UpgradedMachine(version: 11) }

    private func keep(_ retention: JobRetention, in jobs: UpgradedMachine) throws {
        var change = QueueChange()
        change.retention = retention
        try jobs.apply(.configure(queue: "q", change))
    }

    private func lease(_ type: String, _ max: Int = 1_000) throws -> [LeasedJob] {
        var request = LeaseRequest(queues: ["q"])
        (request.types, request.time) = ([type], JobLimits.waitMax)
        return try jobs.lease(request, max)
    }

    private func beginFamily(of count: Int) throws -> LeasedJob {
        try jobs.enqueue([.make("parent")])
        let parent = try lease("parent").last!
        let children = Array(repeating: NewJob.make("child"), count: count)
        try jobs.apply(.step(StepRequest(id: parent.id, name: "s", .spawn(parent.token, jobs: children, queue: nil))))
        return parent
    }

    @Test(arguments: [(11, 29, 1), (11, 364, 1), (11, 366, 0), (10, 31, 0)] as [(Int, UInt64, Int)])
    func deadJobsAreKeptAsLongAsCompletedOnes(version: Int, days: UInt64, left: Int) throws {
        let jobs = try UpgradedMachine(version: version)
        try keep(JobRetention(age: .days(365)), in: jobs)
        try jobs.enqueue([.make()])
        try jobs.settle(try jobs.lease()[0], .death)
        try jobs.pass(.days(days))
        try jobs.dropOld()
        #expect(jobs.count(.dead) == left && jobs.machine.dropped.map(\.cause) == (left == 0 ? [.deletedDead] : []))
    }

    @Test func childrenStayWhileTheirParentMayReadThemAndPushOutNoOtherJob() throws {
        try keep(JobRetention(count: 3), in: jobs)
        let parent = try beginFamily(of: 20)
        for (index, child) in try lease("child").enumerated() {
            try jobs.settle(child, index == 0 ? .death : .complete(result: nil))
        }
        try jobs.pass(1)
        try jobs.dropOld()
        let others = try jobs.enqueue(Array(repeating: .make(), count: 5))
        for job in try lease("send") { try jobs.settle(job) }
        #expect(try others.map(jobs.state) == [nil, nil, .completed, .completed, .completed])

        try jobs.pass(.days(40))
        try jobs.dropOld()
        var cursor = 0
        #expect(try jobs.rows(in: "jobs") == 21 && jobs.machine.findOld(from: &cursor, at: jobs.time) == nil)
        try jobs.settle(parent)
        try jobs.dropOld()
        #expect(try jobs.rows(in: "jobs") == 1 && jobs.rows(in: "spared") == 0)
    }

    @Test(arguments: [false, true]) func aFinishedJobStaysUntilItsDescendantsAreGone(rereads: Bool) throws {
        try keep(JobRetention(count: 0), in: jobs)
        var line = [try beginFamily(of: 1)]
        for _ in 0..<2 {
            let job = try lease("child")[0]
            try jobs.apply(
                .step(StepRequest(id: job.id, name: "s", .spawn(job.token, jobs: [.make("child")], queue: nil))))
            try jobs.settle(job)
            line.append(job)
        }
        func retire() throws -> Int {
            try jobs.pass(1)
            if rereads { try jobs.machine.undo() }
            try jobs.dropOld()
            try #require(try jobs.machine.spared?.isSound() == true)
            return try jobs.rows(in: "jobs")
        }

        #expect(try retire() == 4)
        try jobs.apply(.cancel(line[0].id))
        #expect(
            try retire() == 4 && retire() == 4
                && line.map(\.id).map(jobs.state) == [.cancelled, .completed, .completed])
        try jobs.settle(try lease("child")[0])
        #expect(try retire() == 0 && jobs.rows(in: "spared") == 0)
    }

    @Test func aWrongRowIsDamage() throws {
        try keep(JobRetention(count: 0), in: jobs)
        _ = try beginFamily(of: 1)
        try jobs.settle(try lease("child")[0])
        try jobs.pass(1)
        try jobs.dropOld()
        try jobs.machine.database.execute("UPDATE spared SET rank = rank + 9")
        #expect(throws: DatabaseError.self) { try JobDamage(in: jobs.machine.database) }
    }

    /// A copy that was just opened must decide like one that has run all along, so one run rereads its tables.
    @Test(arguments: 1...12 as ClosedRange<UInt64>) func retentionDropsAllButTheNeededChildren(seed: UInt64) throws {
        #expect(try Self().mix(seed: seed, rereads: false) == Self().mix(seed: seed, rereads: true))
    }

    private func mix(seed: UInt64, rereads: Bool) throws -> UInt64 {
        var random = SeededRandom(seed: seed)
        try keep(JobRetention(count: Int(seed % 4), age: .days(1)), in: jobs)
        let select = try jobs.machine.database.prepare("SELECT \(JobTables.columns) FROM jobs ORDER BY id")
        func needed(among rows: [JobRow]) -> Set<JobID> {
            let parents = rows.filter { $0.state != .completed && $0.state != .cancelled }.map(\.id.parentTag)
            return Set(rows.filter { $0.head.tags.contains(where: parents.contains) }.map(\.id))
        }

        for _ in 0..<150 {
            let before = try select.all { JobRow($0)! }
            try act(on: before, &random)
            let after = try select.all { JobRow($0)! }
            let parents = Set(after.filter { $0.state != .completed && $0.state != .cancelled }.map(\.id))
            try #require(
                needed(among: before.filter { $0.type == "child" || parents.contains($0.id) }).isSubset(
                    of: after.map(\.id)))
            try #require(try jobs.machine.spared?.isSound() == true)
            if rereads { try jobs.machine.undo() }
        }

        let checksum = try jobs.machine.checksum(from: .lowest).value
        try jobs.pass(.days(31))
        try jobs.dropOld()
        let rows = try select.all { JobRow($0)! }
        let childless = rows.filter { row in !rows.contains { $0.head.tags.contains(row.id.parentTag) } }
        #expect(Set(childless.filter(\.state.isSettled).map(\.id)).isSubset(of: needed(among: rows)))
        return checksum
    }

    private func act(on rows: [JobRow], _ random: inout SeededRandom) throws {
        switch (random.next() % 12, rows.randomElement(using: &random)) {
        case (0, _), (_, nil): _ = try beginFamily(of: 4)
        case (1...4, _):
            for job in try lease("child", 2) {
                try jobs.settle(job, random.next() % 4 == 0 ? .death : .complete(result: nil))
            }
        case (5, let row?): try jobs.apply(.cancel(row.id))
        case (6, let row?): try jobs.apply(.retry(row.id))
        case (7, let row?):
            try jobs.apply(.settle([Settlement(id: row.id, token: row.token, outcome: .complete(result: nil))]))
        case (8, _): try jobs.pass([1, 1, .days(2)].randomElement(using: &random)!)
        default: try jobs.dropOld()
        }
    }
}
