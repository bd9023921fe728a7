import Cluster
import Reactor
import TestSupport
import Testing

@testable import JobEngine

/// Random commands for a few jobs, so that they meet in every state.
private struct JobCommands {
    var random: SeededRandom
    var known: [(id: JobID, token: JobToken)] = []

    private static let queues = ["a", "b", "c"]
    private static let types = ["x", "y", "z"]

    init(seed: UInt64) { random = SeededRandom(seed: seed) }

    mutating func chance(_ percent: Int) -> Bool { Int.random(in: 0..<100, using: &random) < percent }
    mutating func pick<Value>(_ values: [Value]) -> Value { values.randomElement(using: &random)! }
    mutating func time(_ max: UInt64) -> Interval { .milliseconds(UInt64.random(in: 0...max, using: &random)) }
    mutating func job() -> (id: JobID, token: JobToken) {
        known.isEmpty ? (JobID(rawValue: 7), JobToken(rawValue: 1)) : pick(known.suffix(30))
    }

    mutating func next(at now: WallTime) -> JobCommand {
        switch Int.random(in: 0..<100, using: &random) {
        case 0..<35: return .enqueue(enqueue(at: now))
        case 35..<60: return .lease(lease())
        case 60..<90: return .settle((0..<Int.random(in: 1...3, using: &random)).map { _ in settlement() })
        case 90..<92: return .cancel(job().id)
        case 92..<95: return .retry(job().id)
        case 95..<97:
            var change = QueueChange()
            if chance(80) { change.isPaused = chance(30) }
            if chance(30) { change.retention = JobRetention(count: 3, age: 1_000_000, bytes: 20) }
            return .configure(queue: pick(Self.queues), change)
        case 97: return .purge(queue: pick(Self.queues), states: chance(50) ? [.dead, .leased] : [.scheduled, .ready])
        default:
            let type = chance(50) ? pick(Self.types) : nil
            return .redrive(queue: pick(Self.queues), type: type, max: chance(50) ? 1 : 9)
        }
    }

    private mutating func enqueue(at now: WallTime) -> EnqueueRequest {
        let jobs = (0..<Int.random(in: 1...3, using: &random)).map { _ in newJob(at: now) }
        var request = EnqueueRequest(queue: pick(Self.queues), jobs: jobs)
        if chance(20) {
            request.idempotency = IdempotencyKey(
                key: pick(["k", "l"]), body: time(1).milliseconds, keptFor: 1 + time(3_000))
        }
        return request
    }

    private mutating func newJob(at now: WallTime) -> NewJob {
        var job = NewJob(type: pick(Self.types), payload: [UInt8](repeating: 7, count: Int(time(9).milliseconds)))
        if chance(30) { job.start = chance(50) ? .after(time(500)) : .at(now - 100 + time(500)) }
        if chance(30) { job.priority = UInt8(time(9).milliseconds) }
        job.attemptsMax = UInt32(1 + time(3).milliseconds)
        job.backoff.kind = pick(Backoff.Kind.allCases)
        (job.backoff.base, job.backoff.max, job.timeout) = (time(200), 900, 1 + time(400))
        if chance(30) {
            job.unique = UniqueKey(key: pick(["u", "v"]), until: pick([.started, .finished, .window(1 + time(900))]))
        }
        job.tags = chance(30) ? [pick(["p", "q"])] : []
        return job
    }

    private mutating func lease() -> LeaseRequest {
        var request = LeaseRequest(queues: chance(70) ? [pick(Self.queues)] : ["c", "a", "none"])
        if chance(40) { request.types = chance(50) ? [pick(Self.types)] : ["z", "x"] }
        request.max = 1 + Int(time(3).milliseconds)
        request.time = chance(50) ? 1 + time(300) : nil
        request.worker = pick(["w1", "w2"])
        return request
    }

    private mutating func settlement() -> Settlement {
        let (id, token) = job()
        let outcome: Settlement.Outcome =
            switch Int.random(in: 0..<10, using: &random) {
            case 0..<4: .complete(result: chance(50) ? [1, 2] : nil)
            case 4..<7: .fail(JobError(kind: "E"), retryIn: chance(30) ? time(100) : nil, isFinal: chance(10))
            case 7..<9: .extend(lease: chance(50) ? 1 + time(500) : nil, progress: chance(50) ? [3] : nil)
            default: .release(after: chance(50) ? time(100) : nil)
            }
        return Settlement(id: id, token: token, outcome: outcome)
    }

    mutating func filter(at now: WallTime) -> JobFilter {
        var filter = JobFilter()
        if chance(60) { filter.queue = pick(Self.queues) }
        if chance(70) { filter.state = pick(JobState.allCases) }
        if chance(30) { filter.type = pick(Self.types) }
        if chance(20) { filter.tag = "p" }
        if chance(20) { filter.from = now - time(2_000) }
        if chance(20) { filter.to = now - time(2_000) }
        return filter
    }
}

struct JobMachineTwinTests {
    private static let partition = JobPartitionID(rawValue: 3)

    @Test(.optimisedOnly, arguments: 1...4 as ClosedRange<UInt64>)
    func machineAnswersLikeItsNaiveTwin(_ seed: UInt64) throws {
        let machine = try JobMachine(try Database(nil), Self.partition)
        var twin = NaiveJobs(Self.partition)
        var commands = JobCommands(seed: seed)
        var time: WallTime = 1_766_000_000_000
        var latest = JobToken(rawValue: 0)
        for step in 0..<800 {
            if commands.chance(60) { time += commands.time(commands.chance(5) ? 2_000 : 60) }
            try machine.begin()
            #expect(try machine.advance(to: time, leasesMayEnd: true) == false)
            twin.advance(to: time)
            let command = commands.next(at: time)
            let answer = try machine.apply(command, id: nil, at: time)
            try machine.commit()
            var token: JobToken?
            if case .leased(let jobs) = answer, let first = jobs.first {
                #expect(first.token > latest, "tokens rise")
                (token, latest) = (first.token, first.token)
                commands.known += jobs.map { ($0.id, $0.token) }
            }
            let expected = twin.apply(command, token: token)
            try #require(answer == expected, "seed \(seed), step \(step): \(command)")
            if step % 100 == 99 { try compare(machine, twin, &commands, "seed \(seed), step \(step)") }
        }
    }

    private func compare(
        _ machine: JobMachine, _ twin: NaiveJobs, _ commands: inout JobCommands, _ place: Comment
    ) throws {
        for job in twin.jobs { try #require(try machine.answer(.job(job.id)) == twin.details(job.id), place) }
        let figures = twin.queues.keys.sorted().map(twin.figures)
        try #require(try machine.answer(.queues) == .queues(figures), place)
        for _ in 0..<20 {
            let filter = commands.filter(at: twin.time)
            var (found, position): ([JobSummary], JobPosition?) = ([], nil)
            repeat {
                let answer = try machine.answer(
                    .list(filter, after: position, limit: 1 + Int(commands.time(20).milliseconds)))
                guard case .jobs(let jobs, let next) = answer else { preconditionFailure("\(answer)") }
                found += jobs
                position = next
            } while position != nil
            try #require(found == twin.list(filter), "\(filter)")
        }
    }
}
