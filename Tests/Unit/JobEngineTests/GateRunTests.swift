import Cluster
import Reactor
import TestSupport
import Testing

@testable import JobEngine

/// Random work on sequences, schedules, debounce and replace, with workers that follow the manual.
private final class GateRun {
    let jobs: UpgradedMachine
    private var random: SeededRandom
    /// The gate of each job that has one. A name begins with `sequence`, `key` or `schedule`.
    private var gates: [JobID: String] = [:]
    /// The order of each sequence's jobs, including some that have left it.
    private var lines: [String: [JobID]] = [:]
    /// The handlers that run, and until when they may.
    private var handlers: [(job: LeasedJob, until: WallTime)] = []
    /// Jobs from before version 12, for which fewer promises hold.
    private var lastOldJob = JobID.lowest
    private(set) var leaseCount = 0

    init(seed: UInt64, version: Int, checksOldJobs: Bool = false) throws {
        jobs = try UpgradedMachine(version: version)
        random = SeededRandom(seed: seed)
        if version < 12, !checksOldJobs { lastOldJob = .highest }
        if seed % 4 == 1 { try jobs.setRules { $0.limit.concurrency = 3 } }
        try jobs.putSchedule("0")
        try jobs.putSchedule("1") { ($0.expiresIn, $0.attemptsMax) = (40_000, 2) }
    }

    func upgradeMachine() throws {
        lastOldJob = jobs.machine.last.job
        try jobs.upgradeMachine(to: 12)
    }

    private func pick(_ count: Int) -> Int { Int.random(in: 0..<count, using: &random) }

    private func addOptions(to job: inout NewJob) {
        if pick(4) == 0 { job.plan = NewJob.keyed("shop", JobLimit(concurrency: 2)).plan }
        if pick(4) == 0 { job.start = .after(20_000) }
        if pick(5) == 0 { job.expiresIn = 30_000 }
        job.priority = UInt8(4 + pick(2))
        job.attemptsMax = 3
    }

    func step() throws {
        let anyID = gates.keys.sorted().suffix(20).randomElement(using: &random)
        switch pick(24) {
        case 0..<6: try enqueue()
        case 6..<11: try lease()
        case 11..<18: if !handlers.isEmpty { try work(at: pick(handlers.count)) }
        case 18, 19: try pass(.seconds(UInt64([1, 3, 25, 70][pick(4)])))
        case 20: if let anyID { try jobs.apply(.cancel(anyID)) }
        case 21: if let anyID { try restarting { try jobs.apply(.retry(anyID, spares: pick(2) == 0)) } }
        case 22: try restarting { try jobs.apply(.redrive(queue: "q", type: nil, max: 1, spares: pick(2) == 0)) }
        default:
            let state = [JobState.ready, .held, .dead, .cancelled, .retrying, .scheduled][pick(6)]
            // The worker of a lost lease has stopped, so nothing that is purged can be running.
            if pick(3) == 0 { try jobs.apply(.purge(queue: "q", states: [state])) }
        }
    }

    private func enqueue() throws {
        let name = "\(pick(2))"
        switch pick(3) {
        case 0:
            let id = try jobs.enqueue([.sequenced(name, blocks: pick(2) == 0, addOptions)])[0]
            gates[id] = "sequence" + name
            lines["sequence" + name, default: []].append(id)
        case 1:
            let job = NewJob.replacing("1", key: name) { job in
                addOptions(to: &job)
                guard pick(2) == 0 else { return }
                (job.start, job.unique) = (.after(2_000), UniqueKey(key: name, until: .debounced(max: 9_000)))
            }
            gates[try jobs.enqueue([job])[0]] = "key" + name
        default:
            if jobs.machine.machineVersion >= .gates, pick(8) == 0 { try jobs.putSchedule(name, addOptions) }
            let before = jobs.machine.last.job
            if case let id = try jobs.tick(name), id != before { gates[id] = "schedule" + name }
        }
    }

    /// A job that returns to a sequence joins its end.
    private func restarting(_ change: () throws -> JobAnswer) throws {
        let gone = try lines.values.joined().filter {
            try jobs.machine.findJob($0)?.extras.contains(.sequence) == false
        }
        _ = try change()
        for id in gone where try jobs.machine.findJob(id)?.extras.contains(.sequence) == true {
            lines[gates[id]!] = lines[gates[id]!]!.filter { $0 != id } + [id]
        }
    }

    private func pass(_ time: Interval) throws {
        try jobs.pass(time)
        handlers.removeAll { $0.until <= jobs.time }
    }

    private func lease() throws {
        let tokens = try gates.keys.reduce(into: [:]) { $0[$1] = try jobs.machine.findJob($1)?.token.rawValue }
        for job in try jobs.lease(1) {
            leaseCount += 1
            if let gate = gates[job.id], job.id > lastOldJob {
                try checkStart(of: job.id, in: gate, isFirstRun: tokens[job.id] == 0)
            }
            handlers.append((job, job.expiresAt))
        }
    }

    private func checkStart(of id: JobID, in gate: String, isFirstRun: Bool) throws {
        #expect(!handlers.contains { gates[$0.job.id] == gate && $0.job.id > lastOldJob }, "\(gate) runs twice")
        let others = try gates.filter { $0.value == gate && $0.key != id && $0.key > lastOldJob }.keys
            .compactMap(jobs.machine.findJob)
        let unfinished = others.filter { !$0.state.isSettled }
        let begun = unfinished.filter { $0.extras.contains(.steps) && $0.token.rawValue != 0 }
        #expect(begun.isEmpty, "\(gate) passes a job that is between its steps")
        if let line = lines[gate] {
            let blocking = others.filter { $0.state == .dead && $0.head.sequence?.blocksOnDeath == true }
            let earlier = line.prefix { $0 != id }
            #expect(!(unfinished + blocking).contains { earlier.contains($0.id) }, "\(gate) is out of order")
        } else if isFirstRun {
            let passed = unfinished.filter { $0.id < id && !(gate.hasPrefix("schedule") && $0.state == .retrying) }
            #expect(passed.isEmpty, "\(gate) is out of order")
        }
    }

    private func work(at index: Int) throws {
        let job = handlers[index].job
        let name = "step\(pick(1_000))"
        switch pick(10) {
        case 0: try jobs.step(job, name, .save(job.token, result: nil))
        case 1: try jobs.settle(job, .extend(lease: nil, progress: nil))
        case 2 where gates[job.id] != nil:
            try jobs.step(job, name, .spawn(job.token, jobs: [.make("child")], queue: nil))
            let join = StepRequest.join(job, name: "join" + name, until: .after(.minutes(5)))
            try stop(at: index, after: try jobs.apply(.step(join)))
        case 3: try stop(at: index, after: try jobs.step(job, name, .wait(job.token, until: .after(30_000))))
        case let outcome:
            let outcomes: [Int: Settlement.Outcome] = [
                4: .failure(retryIn: 20_000), 5: .death, 6: .release(after: 500),
            ]
            try jobs.settle(handlers.remove(at: index).job, outcomes[outcome] ?? .complete(result: nil))
        }
    }

    /// A handler ends at a wait, and reports if its job was cancelled instead.
    private func stop(at index: Int, after answer: JobAnswer) throws {
        if case .steps(let steps) = answer, steps[0].state != .waiting { return }
        let job = handlers.remove(at: index).job
        if case .settled = answer { try jobs.settle(job, .release(after: nil)) }
    }

    /// Works until nothing more starts, and returns the jobs that are left unfinished.
    func drain() throws -> Int {
        for _ in 0..<400 {
            for handler in exchange(&handlers, with: []) { try jobs.settle(handler.job) }
            try lease()
            if handlers.isEmpty { try pass(.minutes(1)) }
        }
        return [JobState.scheduled, .ready, .held, .leased, .retrying].reduce(0) { $0 + jobs.count($1) }
    }

    /// The unfinished jobs of the sequences that begin with a dead one.
    func blockedCount() throws -> Int {
        try lines.values.reduce(0) { count, line in
            let members = try line.compactMap(jobs.machine.findJob).filter { $0.extras.contains(.sequence) }
            return count + (members.first?.state == .dead ? members.count - 1 : 0)
        }
    }
}

struct GateRunTests {
    @Test func theChecksFindTheOverlapsOfVersion11() throws {
        let runs = try (0..<5).map { try GateRun(seed: $0, version: 11, checksOldJobs: true) }
        try withKnownIssue {
            for run in runs { for _ in 0..<500 { try run.step() } }
        } matching: { issue in
            if case .expectationFailed = issue.kind { true } else { false }
        }
    }

    @Test(arguments: 0..<60 as Range<UInt64>) func jobsOfOneGateTakeTurnsAndAllEnd(seed: UInt64) throws {
        let isUpgradedLate = seed % 3 == 0
        let run = try GateRun(seed: seed, version: isUpgradedLate ? 11 : 12 + Int(seed % 2))
        for number in 0..<500 {
            if isUpgradedLate, number == 150 { try run.upgradeMachine() }
            // The check of damage compares the counts of waiting jobs with their rows.
            if number == 300, seed % 4 != 2 { try run.jobs.upgradeMachine(to: 13) }
            try run.step()
            if number % 25 == 0 { try #require(try JobDamage(in: run.jobs.machine.database).isEmpty) }
        }
        #expect(try run.drain() == run.blockedCount() && run.jobs.rows(in: "holds") == 0)
        #expect(run.leaseCount > 30)
    }
}
