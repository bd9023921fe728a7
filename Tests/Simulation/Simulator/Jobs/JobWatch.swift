import Cluster
import JobEngine
import Raft
import Reactor
import TestSupport

/// Producers, workers and readers of one job partition, and what must hold for them. A client sends its request again
/// until it is answered, as a node does.
final class JobWatch {
    typealias JobWorld = World<JobProcess>

    private(set) var violation: Violation?
    private(set) var counts = (asked: 0, done: 0)
    var onElection: ((Int, JobWorld) -> Void)?
    /// Milliseconds: no jobs are enqueued from then on.
    var enqueuesUntil = FaultSchedule.healing
    /// At most one clock is wrong at a time, so no job may be early. Some wait for a date then.
    var hasRightMajority = false
    /// Clocks that jump ahead may put delayed jobs off by as much.
    var mayDelayJobs = false
    private(set) var leader = (machine: 0, term: Term.zero)
    private(set) var lastEnqueuedAt = SimulatedTime.zero

    /// Its only worker never polls: it asks again only when it gets an answer or loses its connection.
    static let awaitedQueue = "awaited"

    private static let leaseTime = Interval.seconds(2)
    private static let expiringType = "expiring"
    private static let expiresIn = Interval.milliseconds(600)

    private struct Request {
        /// Nil: a read.
        let entry: JobEntry?
        /// Jobs that were acknowledged when it was first sent.
        let known: Int
        let end: SimulatedTime
    }

    private var random: SeededRandom
    private var requests: [UInt64: Request] = [:]
    /// The request of each attempt.
    private var tickets: [UInt64] = []
    private var serial: UInt64 = 0
    /// Where the worker of `awaitedQueue` waits.
    private var waiter: (machine: Int, ticket: UInt64)?
    private var lastAnswerAt = SimulatedTime.zero

    // The first copy that applies an entry makes history; all others have to agree with it.

    private var answers: [LogIndex: (term: Term, answer: JobAnswer)] = [:]
    private var states: [LogIndex: (time: WallTime, digest: UInt64)] = [:]
    private var acknowledged: Set<JobID> = []
    private var jobs: [[UInt8]: JobID] = [:]
    private var tokens: [JobID: JobToken] = [:]
    private var completed: Set<JobID> = []
    private var delayed: Set<JobID> = []
    /// By payload, when a delayed job may run at the earliest.
    private var dueAt: [[UInt8]: SimulatedTime] = [:]
    /// The outcome of each step, as it was first answered.
    private var outcomes: [JobID: [String: JobStep]] = [:]
    private var families = FamilyWatch()
    private var sequences = SequenceWatch()
    private var keys = KeyWatch()
    private var rewinds: [LogIndex] = []
    /// The highest term of a history that a restore has undone. Nil: there was no restore.
    private var lostTerm: Term?

    init(seed: UInt64) { random = SeededRandom(seed: seed, for: .clients) }

    func check(_ holds: Bool, _ invariant: Invariant, _ world: JobWorld, _ text: @autoclosure () -> String) {
        guard !holds, violation == nil else { return }
        violation = Violation(invariant: invariant, time: world.now, text: text())
        world.isOver = true
    }

    // MARK: Clients

    /// After healing there are only workers and readers, so that the queue runs empty.
    func goOn(_ world: JobWorld) {
        switch Int.random(in: 0..<10, using: &random) {
        case 0..<4 where world.now.milliseconds < enqueuesUntil: enqueue(world)
        case 0..<8: begin(Self.lease(of: "q"), world)
        case 8 where world.now.milliseconds >= enqueuesUntil: begin(KeyWatch.change(isPaused: false, 3), world)
        default: begin(nil, world)
        }
        world.schedule(at: world.now.after(milliseconds: .random(in: 0...800, using: &random))) { self.goOn($0) }
    }

    func waitForJobs(_ world: JobWorld) {
        serial += 1
        let entry = JobEntry(Self.lease(of: Self.awaitedQueue), id: WriteID(high: 1, low: serial))
        let ticket = UInt64(tickets.count)
        tickets.append(serial)
        counts.asked += 1
        requests[serial] = Request(entry: entry, known: 0, end: world.now)
        waiter = (leader.machine, ticket)
        if !world.ask(leader.machine, ticket.littleEndianBytes + entry.bytes) { waitAgain(world) }
    }

    private func waitAgain(_ world: JobWorld) {
        waiter = nil
        world.schedule(at: world.now.after(milliseconds: 300)) { self.waitForJobs($0) }
    }

    private static func lease(of queue: String) -> JobCommand {
        var lease = LeaseRequest(queues: [queue])
        (lease.max, lease.time) = (10, leaseTime)
        return .lease(lease)
    }

    private func enqueue(_ world: JobWorld) {
        var job = NewJob(type: "t", payload: serial.littleEndianBytes)
        if random.happens(permille: 200) { job.start = .after(.random(in: 1...3_000, using: &random)) }
        if hasRightMajority, random.happens(permille: 200) {
            let due = world.now.after(milliseconds: .random(in: 1...15_000, using: &random))
            (job.start, dueAt[job.payload]) = (
                .at(WallTime(milliseconds: MachineClock.epoch / 1_000 + due.milliseconds)), due
            )
        } else if hasRightMajority, case .after(let delay) = job.start {
            dueAt[job.payload] = world.now.after(milliseconds: delay.milliseconds)
        }
        if serial % 4 == 0 {
            job.plan = JobPlan()
            job.plan?.limit = KeyLimit(
                key: "\(serial % 3)", JobLimit(concurrency: 3, rate: JobRate(count: 5, per: 1_000)))
        }
        // Clocks jump by hours in some runs, and a key must outlast that.
        let key = random.happens(permille: 200) ? IdempotencyKey(key: "\(serial)", body: 1, keptFor: .max) : nil
        let queue = random.happens(permille: 200) ? Self.awaitedQueue : "q"
        let request = EnqueueRequest(queue: queue, jobs: [job], idempotency: key)
        let command: JobCommand = serial % 4 == 1 ? .many([request]) : .enqueue(request)
        begin(command, world)
        if key != nil { begin(command, after: 20_000, world) }
        if serial % 7 == 0 {
            // The first byte keeps its worker from saving steps, which would lift the deadline.
            var expiring = NewJob(type: Self.expiringType, payload: [1, 1, 1] + serial.littleEndianBytes)
            expiring.expiresIn = Self.expiresIn
            expiring.plan = job.plan
            begin(.enqueue(EnqueueRequest(queue: queue, jobs: [expiring])), world)
        }
        if serial % 5 == 0 { begin(FamilyWatch.opening(serial), world) }
        if serial % 11 == 0 { begin(SequenceWatch.opening(serial), world) }
        if serial % 13 == 0 { begin(KeyWatch.opening(serial), world) }
        if serial % 9 == 0 { begin(KeyWatch.change(isPaused: serial % 2 == 0, serial), world) }
    }

    private func begin(_ command: JobCommand, after time: UInt64, _ world: JobWorld) {
        world.schedule(at: world.now.after(milliseconds: time)) { [lostTerm] in
            if lostTerm == self.lostTerm { self.begin(command, $0) }
        }
    }

    /// All machines get older disks. Clients begin anew, and all must hold for what they are told from now on.
    func forgetHistory() {
        (lostTerm, leader.term) = (leader.term, .zero)
        (requests, answers, states, jobs, tokens) = ([:], [:], [:], [:], [:])
        (acknowledged, completed, outcomes) = ([], [], [:])
        families = FamilyWatch()
    }

    private func begin(_ command: JobCommand?, _ world: JobWorld) {
        serial += 1
        counts.asked += 1
        let id: WriteID? =
            switch command {
            case .settle, .step: nil
            default: WriteID(high: 1, low: serial)
            }
        requests[serial] = Request(
            entry: command.map { JobEntry($0, id: id) }, known: acknowledged.count,
            end: world.now.after(milliseconds: 5_000))
        send(serial, world)
    }

    private func send(_ number: UInt64, _ world: JobWorld) {
        guard let request = requests[number], world.now < request.end else { return }
        let anywhere = Int.random(in: 0..<world.machines.count, using: &random)
        let bytes = UInt64(tickets.count).littleEndianBytes + (request.entry?.bytes ?? JobProcess.bytes(of: .queues))
        tickets.append(number)
        _ = world.ask(random.happens(permille: 200) ? anywhere : leader.machine, bytes)
        world.schedule(at: world.now.after(milliseconds: 500)) { self.send(number, $0) }
    }

    private func answered(_ request: Request, _ answer: JobAnswer, _ world: JobWorld) {
        counts.done += 1
        lastAnswerAt = world.now
        var (command, answer) = (request.entry?.command, answer)
        if case .many(let requests) = command, case .many(let answers) = answer {
            (command, answer) = (.enqueue(requests[0]), answers[0])
        }
        switch (command, answer) {
        case (.enqueue(let request), .enqueued(let all)) where request.jobs[0].expiresIn == nil:
            acknowledged.formUnion(all.map(\.id))
            if request.jobs[0].start != .now { delayed.insert(all[0].id) }
            lastEnqueuedAt = world.now
            if let next = families.next(after: request.jobs[0]) { begin(next, world) }
        case (.configure(let queue, _), _): work(.deleteQueue(queue), world)
        case (_, .leased(let jobs)):
            for job in jobs where job.type == "parent" { work(FamilyWatch.spawn(job), world) }
            for job in jobs where job.type != "parent" {
                if job.type == KeyWatch.type, job.attempt == 1, job.payload[2] == 0 {
                    // It returns to its place.
                    let failure = Settlement.Outcome.fail(JobError(), retryIn: 100, isFinal: false)
                    work(.settle([Settlement(id: job.id, token: job.token, outcome: failure)]), world)
                    continue
                }
                let save = StepRequest(id: job.id, name: "charge", .save(job.token, result: serial.littleEndianBytes))
                work(job.payload[0] % 5 == 0 ? .step(save) : Self.completion(of: job.id, job.token), world)
            }
        case (.step(let request), .steps(let steps)): stepped(request, steps[0], world)
        case (.settle(let all), .settled([.done(.completed, expiresAt: nil)])):
            check(tokens[all[0].id] == all[0].token, .oneLease, world, "an old token has settled job \(all[0].id)")
            completed.insert(all[0].id)
        case (_, .queues(let queues)):
            let count = queues.map(\.enqueued).reduce(0, +)
            check(count >= request.known, .freshAnswers, world, "a read finds \(count) of \(request.known) jobs")
        default: break
        }
    }

    /// Some workers outlast their lease.
    private func work(_ command: JobCommand, _ world: JobWorld) {
        begin(command, after: .random(in: 0...(random.happens(permille: 150) ? 6_000 : 300), using: &random), world)
    }

    private static func completion(of id: JobID, _ token: JobToken) -> JobCommand {
        .settle([Settlement(id: id, token: token, outcome: .complete(result: nil))])
    }

    /// A job with steps saves a result and then waits. Each of its runs offers another result and another notification.
    /// Half of the jobs change runs after the result, and wait for one of two events.
    private func stepped(_ request: StepRequest, _ step: JobStep, _ world: JobWorld) {
        let id = request.id
        if step.state != .waiting, let first = outcomes[id, default: [:]].updateValue(step, forKey: step.name) {
            // A notification that came first gets the deadline of its wait later.
            var expected = first
            if first.until == nil || step.until == nil { expected.until = step.until }
            check(
                expected == step, step.state == .done ? .keptResults : .waitsEndOnce, world, "\(first) became \(step)")
        }
        if let event = step.event, let notification = outcomes[id]?[event] {
            check(step.result == notification.result, .waitsEndOnce, world, "\(step) is not \(notification)")
        }
        guard !request.concernsChildren else {
            if let next = families.next(after: request, step) { work(next, world) }
            return
        }
        let hasEvents = id.milliseconds.isMultiple(of: 2)
        switch request.action {
        case .save(let token, let result) where hasEvents && step.result == result:
            work(.settle([Settlement(id: id, token: token, outcome: .release(after: nil))]), world)
        case .save(let token, _):
            let events = hasEvents ? ["paid", "cancelled"] : []
            work(.step(StepRequest(id: id, name: "review", .wait(token, until: .after(3_000)), events: events)), world)
            let name = hasEvents ? events[Int(serial % 2)] : "review"
            let notification = StepRequest(id: id, name: name, .notify(result: serial.littleEndianBytes))
            begin(.step(notification), after: .random(in: 0...6_000, using: &random), world)
        case .wait(let token, _): if step.state != .waiting { work(Self.completion(of: id, token), world) }
        case .notify, .spawn: break
        }
    }

    // MARK: After each turn

    func check(at machine: Machine<JobProcess>, in world: JobWorld) {
        guard machine.process?.news.isEmpty == false, let all = machine.process?.news else { return }
        machine.process?.news = []
        let name = "n\(machine.index + 1)"
        for news in all {
            switch news {
            case .reset: if waiter?.machine == machine.index { waitAgain(world) }
            case .leads(let term):
                world.trace.note(.news, machine: machine.index, at: world.now, "leads the jobs")
                if term >= leader.term { leader = (machine.index, term) }
                onElection?(machine.index, world)
            case .applied(let position, let answer): applied(position, answer, name, world)
            case .rewinds(let index):
                rewinds.append(index)
                keys.forgetStarts()
            case .reached(let position, _, _) where lostTerm.map { position.term <= $0 } == true: break
            case .reached(let position, let time, let digest):
                let index = position.index
                let first = rewinds.filter { $0 <= index }.max() ?? .zero
                let latest = states.filter { first <= $0.key && $0.key < index }.map(\.value.time).max() ?? 0
                check(time >= latest, .jobTime, world, "\(name) has the time \(time) after \(latest)")
                let known = states.updateValue((time, digest), forKey: index)?.digest ?? digest
                check(known == digest, .oneHistory, world, "\(name) has other tables at entry \(index)")
            case .answered(let ticket, let answer):
                if ticket == waiter?.ticket { waitAgain(world) }
                guard let answer, let request = requests.removeValue(forKey: tickets[Int(ticket)]) else { continue }
                answered(request, answer, world)
            case .endsLeases(let time): check(time >= 10_000, .leaseGrace, world, "\(name) does after \(time) ms")
            case .fault(.contradiction) where lostTerm != nil: break
            case .fault(let fault): check(false, .soundDisks, world, "\(name): \(fault)")
            case .heard: preconditionFailure("a message of another kind of run")
            case .damaged(let reason): check(false, .soundRing, world, "\(name): \(reason)")
            case .broken(let broken): check(false, .soundCores, world, "\(name): \(broken.rule)")
            case .diverged: check(lostTerm != nil, .soundDisks, world, "\(name) sets its copy aside")
            }
        }
    }

    private func applied(_ position: LogPosition, _ answer: JobAnswer, _ name: String, _ world: JobWorld) {
        if let known = answers.updateValue((position.term, answer), forKey: position.index) {
            return check(known == (position.term, answer), .oneHistory, world, "\(name) differs at \(position)")
        }
        keys.note(answer)
        guard case .leased(let leased) = answer else { return }
        for job in leased {
            check(!completed.contains(job.id), .settledStays, world, "job \(job.id) is delivered again")
            let due = dueAt[job.payload] ?? .zero
            check(due <= world.now.after(milliseconds: 1_000), .notEarly, world, "job \(job.id) is due at \(due)")
            let isInTime =
                job.type != Self.expiringType || job.expiresAt < job.enqueuedAt + Self.expiresIn + Self.leaseTime
            check(isInTime, .notExpired, world, "job \(job.id) has a lease until \(job.expiresAt)")
            let twin = jobs.updateValue(job.id, forKey: job.payload) ?? job.id
            check(twin == job.id, .doneOnce, world, "one request has made the jobs \(twin) and \(job.id)")
            // A repeated request gets its jobs again, and after a restore the watch has not seen the earlier changes.
            if tokens.updateValue(job.token, forKey: job.id) != job.token, lostTerm == nil {
                let objection = keys.objection(toLeaseOf: job, at: job.expiresAt - Self.leaseTime)
                check(objection == nil, .keyLimits, world, "job \(job.id) \(objection ?? "")")
            }
            check(families.noteLease(of: job), .exactJoins, world, "job \(job.id) runs after its parent's join")
            // After a restore, the watch has not seen the earlier jobs run.
            let isInTurn = sequences.noteLease(of: job) || lostTerm != nil
            check(isInTurn, .sequenceOrder, world, "job \(job.id) runs out of turn")
        }
    }

    /// Unless most voters have lost their files.
    func demandAll(_ world: JobWorld) {
        guard let latest = JobProcess.survivor(of: world.machines.compactMap(\.process)) else { return }
        check(world.now.since(lastAnswerAt) < 5_000_000, .progress, world, "no answer since \(lastAnswerAt)")
        let missing = acknowledged.subtracting(tokens.keys).subtracting(mayDelayJobs ? delayed : []).sorted()
        check(missing.isEmpty, .keptJobs, world, "never delivered: \(missing)")
        let sleepers = families.sleepers(completed: completed, tokens: tokens)
        check(sleepers.isEmpty, .exactJoins, world, "never woken: \(sleepers)")
        let lost = mayDelayJobs ? [] : families.lostPayloads(delivered: jobs)
        check(lost.isEmpty, .newestPayload, world, "never delivered: \(lost)")
        let homes = world.machines[0].configuration.copies
        let isWhole = homes.allSatisfy { world.machines[$0].process?.replica != nil }
        let isRight = isWhole && latest.members.voters.count == (homes.count == 2 ? 1 : 3)
        check(isRight, .rightMembers, world, "the members are \(latest.members.text)")
    }
}
