import Cluster
import Reactor
import TestSupport
import Testing

@testable import JobEngine

/// A damaged file never traps or spins, and a salvage always makes a sound one of it.
final class JobDamageTests {
    private let folder: String
    private let file: JobFile
    private let partition = JobPartitionID(rawValue: 0)

    /// Makes a file with a row in every table that jobs need.
    init() throws {
        folder = try HostFile.makeTemporaryFolder(prefix: "tribe-damage-")
        file = JobFile(path: folder + "/jobs")
        let jobs = try UpgradedMachine(file.path)
        try jobs.transact { try jobs.machine.upgradeMachine(to: .fairTurns) }
        try jobs.setRules { $0.limit = JobLimit(concurrency: 9, rate: JobRate(count: 100, per: 1_000)) }
        let keyed = NewJob.keyed("k", JobLimit(concurrency: 1, rate: JobRate(count: 5, per: 1_000)))
        try jobs.enqueue(Array(repeating: .make(), count: 8) + [keyed, keyed])

        let leased = try jobs.lease(4)
        try jobs.settle(leased[0], .complete(result: [49]))
        try jobs.settle(leased[1], .failure())
        try jobs.apply(.step(StepRequest(id: leased[2].id, name: "charge", .save(leased[2].token, result: [49]))))
        let schedule = Schedule(cron: "0 3 * * *", zone: "UTC", job: .make())
        try jobs.apply(
            .schedule(ScheduleRequest(ScheduleName(queue: "q", id: "s"), .put(schedule, isPaused: false, rules: nil))))
        try jobs.apply(.durable(DurableLogCall(database: 8, .claim)), id: WriteID(high: 1, low: 1))
        for number: UInt64 in 1...3 {
            var append = DurableAppend(epoch: jobs.time.milliseconds, number: number)
            append.tail = [1, 2, 3]
            try jobs.apply(.durable(DurableLogCall(database: 8, .append(append))), id: WriteID(high: 2, low: number))
        }
        try jobs.machine.database.checkpointWAL(emptiesWAL: true)
    }

    deinit { HostFile.removeFolder(folder) }

    /// Reads and changes everything, and commits nothing.
    private func use() throws {
        let copy = try JobDatabase(try Database(file.path), partition)
        let machine = copy.machine
        try copy.checkDurableLogs()
        try machine.rebuildFailures()
        try machine.begin()
        for query in [
            JobQuery.queues, .list(JobFilter(), after: nil, limit: 100), .timings(after: 0),
            .schedules(ScheduleFilter()),
        ] {
            _ = try machine.answer(query).bytes
        }

        var request = LeaseRequest(queues: machine.queues.rows.map(\.name))
        request.max = 100
        request.types = ["send", "send", "k"]
        for outcome in [Settlement.Outcome.release(after: nil), .failure(), .complete(result: nil)] {
            _ = try machine.advance(to: machine.time + 3_600_000, leasesMayEnd: true)
            guard case .leased(let jobs) = try machine.apply(.lease(request), id: nil, at: machine.time) else {
                continue
            }
            for job in jobs { _ = try machine.details(of: job.id).bytes }
            _ = try machine.settle(jobs.map { Settlement(id: $0.id, token: $0.token, outcome: outcome) })
            _ = try copy.status()
        }
        try machine.dropOld(at: machine.time + JobLimits.waitMax)
        try machine.forgetExpired()
        _ = try machine.checksum(from: .lowest)
    }

    private func salvage() throws -> JobSalvage {
        let damaged = JobFile(path: file.setAside(as: .damaged))
        defer { damaged.remove() }
        return try JobSalvage(file, partition, of: 16)
    }

    private func damage() throws -> JobDamage {
        try JobDamage(in: try JobMachine(try Database(file.path), partition).database)
    }

    private func isDamage(_ body: () throws -> Void) -> Bool {
        do throws(JobStoreError) { try JobStoreError.catching(body) } catch { return error.isDamage }
        return false
    }

    @Test func aSoundFileLosesNothing() throws {
        try use()
        #expect(try damage().isEmpty)
        let salvage = try salvage()
        #expect(salvage.jobs == 10 && salvage.lost == 0 && salvage.notes == [] && salvage.lostDatabases == [])
    }

    @Test(arguments: [
        ("UPDATE schedules SET job = x'00'", "the table schedules"),
        ("UPDATE rules SET setup = x'ff'", "the queue q is paused"),
        ("UPDATE plans SET plan = x'ff'", "the table plans"),
        ("UPDATE queues SET ever_failed = -1", "the table queues"),
        ("UPDATE jobs SET attempt = 0 WHERE state = 3", "the table jobs"),
        ("UPDATE meta SET entry = -1", "the table meta"),
        ("DELETE FROM queues", "its jobs are now in salvaged-"),
    ])
    func anUnreadableRowIsDamageThatASalvageNames(harm: String, note: String) throws {
        try Database(file.path).execute(harm)
        #expect(isDamage(use) && isDamage { _ = try damage() })
        let salvage = try salvage()
        #expect(salvage.notes.contains { $0.contains(note) })
        #expect(salvage.rescueQueues.allSatisfy { JobPartitionID(of: $0, count: 16) == partition })
        try use()
    }

    @Test(arguments: [
        "UPDATE queues SET ready = 1", "UPDATE limits SET bounds = x'ff'", "DELETE FROM keyed",
        "PRAGMA user_version = 3", "UPDATE keyed SET turn = NULL",
    ])
    func aContradictionIsDamageThatASalvageMends(harm: String) throws {
        try Database(file.path).execute(harm)
        #expect(isDamage { _ = try damage() })
        let salvage = try salvage()
        #expect(salvage.jobs == 10 && salvage.lost == 0 && salvage.notes == [])
        #expect(try UpgradedMachine(file.path).rows(in: "chunks") == 3)
    }

    @Test func aDebouncedJobRunsIfItsSuccessorIsLost() throws {
        var ids: [JobID] = []
        do {
            let jobs = try UpgradedMachine(file.path)
            ids += try jobs.enqueue([.debounced("1", type: "index")])
            try jobs.pass(1_000)
            let run = try #require(try jobs.lease().first { $0.id == ids[0] })
            try jobs.settle(run, .failure(retryIn: 500))
            ids += try jobs.enqueue([.debounced("2", type: "index")])
        }
        try Database(file.path).execute("UPDATE jobs SET head = x'ff' WHERE id = \(ids[1].rawValue)")
        #expect(try salvage().lost == 1)
        let jobs = try UpgradedMachine(file.path)
        try jobs.pass(500)
        #expect(try jobs.machine.machineVersion >= .fairTurns && jobs.lease().contains { $0.id == ids[0] })
    }

    @Test func aPageThatHidesItsRulesPausesTheQueue() throws {
        let page = try Database(file.path).prepare("SELECT rootpage FROM sqlite_schema WHERE name = 'rules'").first {
            $0.int(0)
        }
        try HostFile.overwrite(file.path, at: (try #require(page) - 1) * 4_096 + 3, with: [0, 0])
        #expect(try salvage().pausedQueues == ["q"])
    }

    @Test func aMissingPayloadCountsAndAFinishedJobCountsApart() throws {
        try Database(file.path).execute("DELETE FROM bodies WHERE id IN (SELECT id FROM jobs WHERE state IN (4, 5))")
        #expect(try damage().payloads.count == 1 && damage().finished.count == 1)
        #expect(try salvage().lost == 2 && damage().isEmpty)
    }

    @Test(.optimisedOnly) func noFlippedBitTrapsOrSurvivesASalvage() throws {
        let sound = try HostFile.contents(of: file.path, bytesMax: 1 << 20)
        // Most used bytes are the schema's text, so each page is equally likely.
        let pages = Dictionary(grouping: sound.indices.filter { sound[$0] != 0 }) { $0 / 4_096 }
            .sorted { $0.key < $1.key }.map(\.value).filter { $0.count > 8 }
        var salvagedCount = 0
        let seeds = Seeds.upTo(2_000)
        for seed in seeds {
            var random = SeededRandom(seed: seed)
            var bytes = sound
            bytes[pages.randomElement(using: &random)!.randomElement(using: &random)!] ^=
                1 << Int.random(in: 0..<8, using: &random)
            file.remove()
            try HostFile.replace(file.path, with: bytes)
            guard isDamage(use) || isDamage({ _ = try damage() }) else { continue }
            // SQLite reads nothing of a file whose schema is malformed.
            guard (try? Database(file.path).prepare("SELECT * FROM sqlite_schema").all { _ in }) != nil else {
                continue
            }
            #expect(throws: Never.self, "seed \(seed)") { try salvage() }
            salvagedCount += 1
            #expect(throws: Never.self, "seed \(seed)") { try use() }
        }
        #expect(salvagedCount > seeds.count / 10)
    }
}
