import Cluster
import Reactor
import TestSupport
import Testing

@testable import JobEngine

/// A machine with the tables of version 3. Time passes as a leader would let it: a tick comes only when the
/// tables say that one is due, so a wake-up that they miss shows as a stall.
final class UpgradedMachine {
    let machine: JobMachine
    private(set) var time: WallTime = 1_798_761_600_000
    /// Queues whose workers were woken since this was last cleared.
    var woken: Set<String> = []
    /// The wake-ups of each transaction, in order.
    var wakeUps: [[ReadyJobs]] = []

    init(_ path: String? = nil, version: Int = 3) throws {
        let database = try Database(path)
        try JobFileUpgrade.open(database, JobPartitionID(rawValue: 0), newMachineVersion: .basic)
        machine = try JobMachine(database, JobPartitionID(rawValue: 0))
        time = max(time, machine.time)
        try upgradeMachine(to: version)
    }

    func upgradeMachine(to version: Int) throws {
        try transact { try machine.upgradeMachine(to: MachineVersion(rawValue: version)!) }
    }

    /// A machine with the tables of version 9.
    static func withFamilies(_ path: String? = nil) throws -> UpgradedMachine {
        let jobs = try UpgradedMachine(path)
        try jobs.transact { try jobs.machine.upgradeMachine(to: .families) }
        return jobs
    }

    /// A machine with the tables of version 10.
    static func withFairTurns(_ path: String? = nil) throws -> UpgradedMachine {
        let jobs = try UpgradedMachine(path)
        try jobs.transact { try jobs.machine.upgradeMachine(to: .fairTurns) }
        return jobs
    }

    func state(of id: JobID) throws -> JobState? { try machine.findJob(id)?.state }

    func details(of id: JobID) throws -> JobDetails? {
        if case .job(let details) = try machine.details(of: id) { details } else { nil }
    }

    func transact<Value>(_ body: () throws -> Value) throws -> Value {
        try machine.begin()
        let value = try body()
        let ready = try machine.takeReady()
        woken.formUnion(ready.map(\.queue))
        if !ready.isEmpty { wakeUps.append(ready) }
        try machine.commit()
        return value
    }

    /// As an entry of the log.
    @discardableResult
    func apply(_ command: JobCommand, id: WriteID? = nil) throws -> JobAnswer {
        let entry = try JobEntry(reading: JobEntry(command).bytes.span)
        return try transact { try machine.apply(entry.command, id: id, at: time) }
    }

    func pass(_ span: Interval, afterTick: () throws -> Void = {}) throws {
        let end = time + span
        while true {
            let dues = try [JobState.scheduled, .retrying, .leased].map(machine.tables.nextDue)
            let holds = try [true, false].map { try machine.sequences?.holds?.nextEnd(areRunning: $0) }
            let wakes = dues + holds + [try machine.automation.nextWake]
            guard let next = wakes.compactMap(\.self).min(), next <= end else { break }
            time = max(time, next)
            _ = try transact { try machine.advance(to: time, leasesMayEnd: true) }
            try afterTick()
        }
        time = end
    }

    func setRules(_ change: (inout QueueRules) -> Void) throws {
        var rules = QueueRules()
        change(&rules)
        try apply(.setRules(queue: "q", RulesChange(rules, RulesChange.Member.allCases)))
    }

    @discardableResult
    func enqueue(_ jobs: [NewJob]) throws -> [JobID] {
        guard case .enqueued(let all) = try apply(.enqueue(EnqueueRequest(queue: "q", jobs: jobs))) else { return [] }
        return all.map(\.id)
    }

    func lease(_ max: Int = 1_000) throws -> [LeasedJob] { try lease(LeaseRequest(queues: ["q"]), max) }

    func lease(_ request: LeaseRequest, _ max: Int) throws -> [LeasedJob] {
        var request = request
        request.max = max
        return if case .leased(let jobs) = try apply(.lease(request)) { jobs } else { [] }
    }

    @discardableResult
    func settle(_ job: LeasedJob, _ outcome: Settlement.Outcome = .complete(result: nil)) throws -> JobAnswer {
        try apply(.settle([Settlement(id: job.id, token: job.token, outcome: outcome)]))
    }

    func leasedIDs() throws -> [JobID] { try lease().map(\.id) }

    @discardableResult
    func step(_ job: LeasedJob, _ name: String, _ action: StepRequest.Action) throws -> JobAnswer {
        try apply(.step(StepRequest(id: job.id, name: name, action)))
    }

    /// Stores a schedule whose jobs run one at a time, as a node would.
    func putSchedule(_ id: String = "s", _ change: (inout NewJob) -> Void = { _ in }) throws {
        var schedule = Schedule(cron: "@every 1s", zone: "UTC", job: .make("send", "{}", change))
        schedule.isGatedBesideLimit = schedule.job.plan?.limit != nil
        schedule.job = schedule.job.withSerialKey(.serial(schedule: id, type: "send"))
        var request = ScheduleRequest(ScheduleName(queue: "q", id: id), .put(schedule, isPaused: nil, rules: nil))
        request.now = time
        try apply(.schedule(request))
    }

    /// Fires the schedule, and returns the newest job's id.
    @discardableResult
    func tick(_ id: String = "s") throws -> JobID {
        let timing = try #require(try machine.automation.schedules.row(ScheduleName(queue: "q", id: id))).timing
        let firing = Firing(
            number: timing.number, revision: timing.revision, last: timing.last, through: time, tick: time)
        try apply(.fire([firing]))
        return machine.last.job
    }

    /// The leader's retention step.
    func dropOld() throws { try transact { try machine.dropOld(at: time) } }

    func figures() throws -> QueueFigures? {
        if case .queues(let all) = try machine.answer(.queues) { all.first } else { nil }
    }

    func cause(of id: JobID) throws -> CancelCause? { try details(of: id)?.summary.cause }

    func count(_ state: JobState) -> Int { machine.queues.rows.reduce(0) { $0 + $1[state] } }

    func rows(in table: String) throws -> Int {
        try machine.database.prepare("SELECT count(*) FROM \(table)").first { $0.int(0) } ?? 0
    }
}

extension NewJob {
    /// It waits for 1 s, and for 3 s in all.
    static func debounced(_ payload: String, type: String = "send", key: String = "k") -> NewJob {
        make(type, payload) {
            $0.start = .after(1_000)
            $0.unique = UniqueKey(key: key, until: .debounced(max: 3_000))
        }
    }

    /// As a node sends it.
    static func replacing(_ payload: String, key: String = "k", _ change: (inout NewJob) -> Void = { _ in }) -> NewJob {
        var job = make("send", payload) { $0.unique = UniqueKey(key: key, until: .replaced) }
        change(&job)
        return job.withSerialKey(.serial(type: "send", key: key))
    }

    func withSerialKey(_ key: KeyLimit) -> NewJob {
        var job = self
        job.plan = plan ?? JobPlan()
        job.plan?.limit = plan?.limit ?? key
        return job
    }

    static func keyed(_ key: String, _ limit: JobLimit) -> NewJob {
        make(key) {
            $0.plan = JobPlan()
            $0.plan?.limit = KeyLimit(key: key, limit)
        }
    }
}

extension Settlement.Outcome {
    static func failure(retryIn: Interval? = nil) -> Self {
        .fail(JobError(kind: "E"), retryIn: retryIn, isFinal: false)
    }

    static let death = fail(JobError(kind: "E"), retryIn: nil, isFinal: true)
}
