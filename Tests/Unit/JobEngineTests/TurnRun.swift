import Cluster
import Reactor
import TestSupport

@testable import JobEngine

/// Random use of all features of one queue. It checks the manual's promises from answers and rows, without `Turns`.
final class TurnRun {
    struct Broken: Error { let promise: String }

    let jobs: UpgradedMachine
    /// False for a replay, whose workers poll, so that the order of wake-ups cannot change its entries.
    private let isChecked: Bool
    private var random: SeededRandom
    private var rules = QueueRules()
    private var keyRates: [String: JobRate] = [:]
    private var waiters = LeaseWaiters()
    private var seats: [UInt64: LeaseRequest] = [:]
    private var latestSeat: UInt64 = 0
    /// Leases that their workers have not settled, expired ones included.
    private var leases: [LeasedJob] = []
    /// By key, and for the whole queue under "".
    private var starts: [String: [WallTime]] = [:]
    private var seen: [JobRow] = []
    private var latestJob = JobID.lowest
    /// The follow-ups that each parent has triggered since its restart.
    private var triggered: [String: Set<String>] = [:]
    private let select: Statement

    /// The limit keys of new jobs.
    var keys: [String?] = [nil, "x", "y"]
    var priorities: [UInt8] = [0, 5, 9]

    private static let types = ["a", "b", "c"]

    init(seed: UInt64, version: Int, isChecked: Bool = true) throws {
        jobs = try UpgradedMachine(version: version)
        select = try jobs.machine.database.prepare("SELECT \(JobTables.columns) FROM jobs ORDER BY id")
        random = SeededRandom(seed: seed)
        self.isChecked = isChecked
        rules.isOrdered = seed % 2 == 0
        rules.limit = JobLimit(concurrency: pick([nil, 1, 2, 3]), rate: rate())
        for key in ["x", "y"] { keyRates[key] = rate() }
        try jobs.setRules { $0 = rules }
    }

    func mix(steps: Int) throws {
        for _ in 0..<steps {
            switch random.next() % 20 {
            case 0...2: try jobs.enqueue((0..<pick([1, 1, 2])).map { _ in newJob() })
            case 3...7: try arrive(pick(Self.types))
            case 8: if !seats.isEmpty { try leave(pick(seats.keys.sorted()), with: []) }
            case 9...13: if !leases.isEmpty { try report(leases.remove(at: pick(Array(leases.indices)))) }
            case 14, 15: try operate()
            default: try jobs.pass(.milliseconds(pick([1, 40, 150, 400])), afterTick: settleDown)
            }
            try settleDown()
        }
    }

    var hasHeldJobAtFront: Bool {
        get throws { try rows().contains { $0.state == .held && $0.rank == JobRank.front.milliseconds } }
    }

    /// All workers return, and complete what they get.
    func finish() throws {
        for _ in 0..<2_000 where JobState.allCases.contains(where: { !$0.isSettled && jobs.count($0) > 0 }) {
            for type in Self.types where !seats.values.contains(where: { $0.types == [type] }) {
                try arrive(type)
                try settleDown()
            }
            while let job = leases.popLast() {
                try jobs.settle(job)
                try settleDown()
            }
            try jobs.pass(100, afterTick: settleDown)
        }
        try require(try rows().allSatisfy(\.state.isSettled), "every job ends")
    }

    private func pick<Item>(_ items: [Item]) -> Item { items[Int(random.next() % UInt64(items.count))] }

    private func rate() -> JobRate? {
        pick([nil, nil, JobRate(count: pick([1, 3]), per: .milliseconds(pick([80, 500])))])
    }

    private func rows() throws -> [JobRow] { try select.all { JobRow($0)! } }

    private func require(_ holds: Bool, _ promise: String) throws {
        if isChecked, !holds { throw Broken(promise: promise) }
    }

    private func newJob() -> NewJob {
        .make(pick(Self.types)) { job in
            (job.timeout, job.attemptsMax, job.priority) = (.milliseconds(pick([120, 700])), 3, pick(priorities))
            job.start = pick([.now, .now, .after(90)])
            var plan = JobPlan()
            if let key = pick(keys) {
                plan.limit = KeyLimit(key: key, JobLimit(concurrency: pick([1, 1, 3]), rate: keyRates[key]))
                job.tags = [key]
            }
            if pick([false, false, true]) {
                plan.followUps = [.completed, .dead].map { end in FollowUp(on: end, .make("c") { $0.tags = ["\(end)"] })
                }
            }
            if plan != JobPlan() { job.plan = plan }
        }
    }

    // MARK: Workers

    private func arrive(_ type: String) throws {
        var request = LeaseRequest(queues: ["q"])
        (request.types, request.max) = ([type], pick([1, 1, 2]))
        latestSeat += 1
        seats[latestSeat] = request
        waiters.enter(
            latestSeat,
            .init(queues: ["q"], types: [type], max: request.max, since: MonotonicTime(milliseconds: latestSeat)))
        try pollForJobs(latestSeat)
    }

    private func leave(_ seat: UInt64, with taken: [LeasedJob]) throws {
        seats[seat] = nil
        for next in waiters.leave(seat, with: taken) { try pollForJobs(next) }
    }

    /// Each look of one wait has the same id.
    private func pollForJobs(_ seat: UInt64) throws {
        repeat {
            let before = try rows()
            let answer = try jobs.apply(.lease(seats[seat]!), id: WriteID(high: 1, low: seat))
            guard case .leased(let granted) = answer, !granted.isEmpty else { continue }
            if rules.isOrdered, jobs.machine.machineVersion >= .strictTurns {
                try checkOrder(of: granted, before: before)
            }
            leases += granted
            for job in granted {
                try checkConcurrency(of: job)
                for key in job.tags + [""] {
                    starts[key, default: []].append(jobs.time)
                    guard let rate = key.isEmpty ? rules.limit.rate : keyRates[key] else { continue }
                    try require(starts[key]!.count { $0 + rate.per >= jobs.time } <= rate.count, "rates hold")
                }
            }
            return try leave(seat, with: granted)
        } while waiters.wait(seat)
    }

    private func report(_ job: LeasedJob) throws {
        let before = try jobs.machine.findJob(job.id)
        let name = pick(["one", "two", "three"])
        switch random.next() % 10 {
        case 0, 1:
            try jobs.apply(.step(StepRequest(id: job.id, name: name, .save(job.token, result: nil))))
            leases.append(job)
        case 2: try jobs.apply(.step(StepRequest(id: job.id, name: name, .wait(job.token, until: .after(300)))))
        case 3:
            try jobs.settle(job, .extend(lease: nil, progress: nil))
            if let before, before.token == job.token, before.ending == .lost { try checkLateExtension(of: before) }
            leases.append(job)
        case 4, 5: try jobs.settle(job, .release(after: pick([nil, nil, 30])))
        case 6: try jobs.settle(job, .fail(JobError(kind: "E"), retryIn: 40, isFinal: pick([false, true])))
        default: try jobs.settle(job)
        }
        guard before?.state != .leased, try jobs.machine.findJob(job.id)?.state == .leased else { return }
        try checkConcurrency(of: job)
    }

    private func operate() throws {
        let all = try rows()
        guard !all.isEmpty else { return }
        let row = pick(all.filter { $0.token.rawValue != 0 }.suffix(6) + [pick(all)])
        switch random.next() % 6 {
        case 0: try jobs.apply(.cancel(row.id))
        case 1: try jobs.apply(.step(StepRequest(id: row.id, name: pick(["one", "two"]), .notify(result: nil))))
        case 2: try jobs.apply(.purge(queue: "q", states: [pick([.held, .retrying, .dead, .dead])]))
        default:
            seen.append(row)
            let old = pick(seen.suffix(3))
            guard let now = try jobs.machine.findJob(old.id) else { return }
            let condition =
                jobs.machine.machineVersion >= .strictTurns
                ? SeenState(old.state, at: old.summary(queue: "").shownAt) : nil
            let before = jobs.machine.last.number
            try jobs.apply(.retry(old.id, if: condition))
            guard jobs.machine.last.number > before else { return }
            let isSame = now.state == old.state && now.summary(queue: "").shownAt == condition?.at
            try require(condition == nil || isSame, "an outdated retry changes nothing")
            if now.state.isSettled { triggered["parent:\(old.id)"] = nil }
        }
    }

    // MARK: Promises

    private func checkConcurrency(of job: LeasedJob) throws {
        try require(jobs.count(.leased) <= rules.effectiveLimit.concurrency ?? .max, "the queue's concurrency holds")
        guard let key = job.tags.first, case .key(let figures) = try jobs.machine.figures(of: key, in: "q") else {
            return
        }
        try require(figures.running <= figures.limit.concurrency ?? .max, "a key's concurrency holds")
    }

    /// A job that was held back or put off in the same lease may be overtaken.
    private func checkOrder(of granted: [LeasedJob], before: [JobRow]) throws {
        let held = Set(try rows().filter { $0.state == .held || $0.state == .retrying }.map(\.id))
        let slots = (rules.limit.concurrency ?? 1) - before.count { $0.state == .leased || $0.state == .retrying }
        let ready = before.filter { $0.state == .ready && !held.contains($0.id) }
        let first = ready.sorted { ($0.rank, $0.id) < ($1.rank, $1.id) }.prefix(max(0, slots)).map(\.id)
        try require(granted.allSatisfy { first.contains($0.id) }, "no type overtakes another")
    }

    private func checkLateExtension(of job: JobRow) throws {
        guard !job.state.isSettled, try jobs.machine.findJob(job.id)?.state != .leased else { return }
        let hasRival = try rows().contains { other in
            let hasSlot =
                other.state == .leased || other.rank == JobRank.front.milliseconds
                || (rules.isOrdered && other.state == .retrying)
            let competes =
                rules.effectiveLimit.concurrency != nil
                || (job.extras.contains(.limit) && other.head.tags == job.head.tags)
            return other.id != job.id && hasSlot && competes
        }
        try require(hasRival, "a late worker is refused only for a rival")
    }

    /// Lets the woken workers look, and then checks the promises that hold at rest.
    private func settleDown() throws {
        while isChecked, !jobs.wakeUps.isEmpty {
            let wanted = seats.values.flatMap(\.types)
            let ready = try rows().filter { $0.state == .ready }
            let best = ready.filter { wanted.contains($0.type) }.min { $0.rank < $1.rank }
            let before = leases.count
            for seat in waiters.wake(jobs.wakeUps.removeFirst()) { try pollForJobs(seat) }
            guard let best, leases.count > before, rules != QueueRules() else { continue }
            // A job whose key has no room is held when its turn comes.
            let state = try jobs.machine.findJob(best.id)?.state
            // Since version 10, a suspect may have to wait, and jobs with keys may swap places. The job that gives up
            // its place may be one that no worker waits for.
            let keyed = rules.isOrdered ? [] : ready.filter { $0.extras.contains(.limit) }
            let isSwap = keyed.contains { $0.id == leases[before].id } && keyed.contains { $0.rank < best.rank }
            let mayYield = best.isPoisonSuspect || isSwap || keyed.contains { $0.id == best.id }
            let wasEligible = state != .held && !(jobs.machine.machineVersion >= .fairTurns && mayYield)
            try require(leases[before].id == best.id || !wasEligible, "the best job gets the first slot")
        }

        let all = try rows()
        let started = all.count { $0.token.rawValue != 0 && !$0.state.isSettled }
        try require(!rules.isOrdered || started <= rules.limit.concurrency ?? 1, "a started job keeps its slot")
        for row in all where row.id > latestJob && row.head.tags.count == 2 {
            triggered[row.head.tags[1], default: []].insert(row.head.tags[0])
            try require(triggered[row.head.tags[1]]?.count == 1, "a job ends in one way")
        }
        latestJob = jobs.machine.last.job
        try require(try KeyTable.isSound(in: jobs.machine.database), "the table of keys fits the jobs")

        for request in Set(seats.values) where try isChecked && jobs.machine.mayGrant(request, id: nil) {
            try jobs.machine.begin()
            let answer = try jobs.machine.apply(.lease(request), id: nil, at: jobs.time)
            try jobs.machine.undo()
            try require(answer == .leased([]), "no worker sleeps beside a job")
        }
    }
}
