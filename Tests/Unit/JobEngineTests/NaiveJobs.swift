import Cluster
import JobEngine
import Reactor
import TestSupport

/// The machine's twin: all jobs in one array, looked through from end to end for each question.
struct NaiveJobs {
    struct Job {
        var id: JobID
        var queue: String
        var new: NewJob
        var state: JobState
        /// When it is due, loses its lease, became ready or ended.
        var at: WallTime
        var attempt: UInt32 = 0
        var lost = 0
        var token = JobToken(rawValue: 0)
        var ending = JobAttempt.Ending.running
        var lease: Interval = 0
        var startedAt: WallTime = 0
        var worker = ""
        var progress: [UInt8]?
        var result: [UInt8]?
        var ended: [(token: JobToken, attempt: JobAttempt)] = []

        var size: Int { new.payload.count + (result?.count ?? 0) }
        var isDroppable: Bool { state == .completed || state == .cancelled }
    }

    struct Key: Hashable {
        let queue: String
        let key: String
    }

    struct Queue {
        var isPaused = false
        var retention: JobRetention?
        var enqueued = 0
        var completed = 0
        var failed = 0
    }

    var jobs: [Job] = []
    var queues: [String: Queue] = [:]
    /// `until`: nil while the job holds it.
    var unique: [Key: (job: JobID, until: WallTime?)] = [:]
    var idempotent: [Key: (body: UInt64, until: WallTime, answer: [Enqueued])] = [:]
    var lastID: JobID?
    var time: WallTime = 0
    let partition: JobPartitionID
    var defaultRetention = JobRetention()

    init(_ partition: JobPartitionID) { self.partition = partition }

    func jobIndex(_ id: JobID) -> Int? { jobs.firstIndex { $0.id == id } }

    /// - Parameter token: what a lease that finds jobs gives them.
    mutating func apply(_ command: JobCommand, token: JobToken?) -> JobAnswer {
        switch command {
        case .enqueue(let request): return enqueue(request)
        case .lease(let request): return .leased(lease(request, token))
        case .settle(let all): return .settled(all.map { settle($0) })
        case .cancel(let id, _): return cancel(id)
        case .retry(let id, _, _, _): return retry(id)
        case .configure(let name, let change):
            var queue = queues[name] ?? Queue()
            queue.isPaused = change.isPaused ?? queue.isPaused
            queue.retention = change.retention ?? queue.retention
            queues[name] = queue
            return .queues([figures(name)])
        case .purge(let name, let states):
            guard queues[name] != nil else { return .refused(.notFound) }
            let goes = jobs.filter { $0.queue == name && $0.state != .leased && states.contains($0.state) }
            for job in goes { remove(job.id) }
            return .changed(count: goes.count, hasMore: false)
        case .redrive(let name, let type, let max, _):
            guard queues[name] != nil else { return .refused(.notFound) }
            let dead = jobs.filter { $0.queue == name && $0.state == .dead && (type == nil || type == $0.new.type) }
                .sorted { ($0.at, $0.id) < ($1.at, $1.id) }
            for job in dead.prefix(max) { restart(job.id) }
            return .changed(count: min(dead.count, max), hasMore: dead.count > max)
        case .setRules, .schedule, .fire, .removeDead, .resume, .durable, .many, .step, .deleteQueue, .fence, .edit,
            .setKey:
            return .refused(.upgradePending)
        }
    }

    // MARK: Enqueue and lease

    mutating func enqueue(_ request: EnqueueRequest) -> JobAnswer {
        queues[request.queue] = queues[request.queue] ?? Queue()
        let key = request.idempotency.map { Key(queue: request.queue, key: $0.key) }
        if let key, let earlier = idempotent[key], earlier.until > time {
            return earlier.body == request.idempotency!.body ? .enqueued(earlier.answer) : .refused(.keyReused)
        }
        var answer: [Enqueued] = []
        for new in request.jobs {
            let unique = new.unique.map { Key(queue: request.queue, key: $0.key) }
            if let unique, let holder = holder(of: unique) {
                answer.append(Enqueued(id: holder, isDuplicate: true))
                continue
            }
            let due =
                switch new.start {
                case .now: time
                case .after(let delay): time + delay
                case .at(let start): start
                }
            lastID = JobID(after: lastID, at: time, in: partition)
            let (id, state) = (lastID!, due <= time ? JobState.ready : .scheduled)
            jobs.append(Job(id: id, queue: request.queue, new: new, state: state, at: max(due, time)))
            if let unique {
                if case .window(let length) = new.unique!.until {
                    self.unique[unique] = (id, time + length)
                } else {
                    self.unique[unique] = (id, nil)
                }
            }
            queues[request.queue]!.enqueued += 1
            answer.append(Enqueued(id: id))
        }
        if let key { idempotent[key] = (request.idempotency!.body, time + request.idempotency!.keptFor, answer) }
        return .enqueued(answer)
    }

    func holder(of key: Key) -> JobID? {
        guard let held = unique[key], held.until ?? .never > time else { return nil }
        return held.job
    }

    mutating func releaseKey(_ index: Int) {
        guard let key = jobs[index].new.unique.map({ Key(queue: jobs[index].queue, key: $0.key) }) else { return }
        if let held = unique[key], held.job == jobs[index].id, held.until == nil { unique[key] = nil }
    }

    mutating func lease(_ request: LeaseRequest, _ token: JobToken?) -> [LeasedJob] {
        var leased: [LeasedJob] = []
        for queue in request.queues where queues[queue]?.isPaused == false {
            let ready = jobs.indices.filter { index in
                jobs[index].queue == queue && jobs[index].state == .ready
                    && (request.types.isEmpty || request.types.contains(jobs[index].new.type))
            }.sorted { left, right in
                let (left, right) = (jobs[left], jobs[right])
                if left.new.priority != right.new.priority { return left.new.priority > right.new.priority }
                return (left.at, left.id) < (right.at, right.id)
            }
            for index in ready.prefix(request.max - leased.count) { leased.append(lease(index, request, token)) }
        }
        return leased
    }

    private mutating func lease(_ index: Int, _ request: LeaseRequest, _ token: JobToken?) -> LeasedJob {
        if jobs[index].new.unique?.until == .started { releaseKey(index) }
        jobs[index].state = .leased
        jobs[index].lease = request.time ?? jobs[index].new.timeout
        jobs[index].at = time + jobs[index].lease
        jobs[index].attempt += 1
        jobs[index].token = token ?? JobToken(rawValue: 0)
        jobs[index].ending = .running
        (jobs[index].startedAt, jobs[index].worker) = (time, request.worker)
        let job = jobs[index]
        return LeasedJob(
            id: job.id, queue: job.queue, type: job.new.type, payload: job.new.payload, attempt: job.attempt,
            attemptsMax: job.new.attemptsMax, token: job.token, expiresAt: job.at,
            enqueuedAt: WallTime(milliseconds: job.id.milliseconds),
            priority: job.new.priority, tags: job.new.tags)
    }

    // MARK: Questions

    func figures(_ name: String) -> QueueFigures {
        let queue = queues[name]!
        let counts = JobState.allCases.map { state in jobs.count { $0.queue == name && $0.state == state } }
        var figures = QueueFigures(name: name, retention: queue.retention ?? defaultRetention, counts: counts)
        figures.isPaused = queue.isPaused
        figures.oldestReadyAt = jobs.filter { $0.queue == name && $0.state == .ready }.map(\.at).min()
        figures.deadRecently = jobs.count {
            $0.queue == name && $0.state == .dead && $0.at + JobLimits.recentTime > time
        }
        figures.enqueued = UInt64(queue.enqueued)
        (figures.completed, figures.failed) = (UInt64(queue.completed), UInt64(queue.failed))
        return figures
    }

    func summary(_ job: Job) -> JobSummary {
        JobSummary(
            id: job.id, queue: job.queue, type: job.new.type, state: job.state, priority: job.new.priority,
            attempt: job.attempt, attemptsMax: job.new.attemptsMax,
            enqueuedAt: WallTime(milliseconds: job.id.milliseconds), stateAt: job.at,
            tags: job.new.tags)
    }

    func details(_ id: JobID) -> JobAnswer {
        guard let index = jobIndex(id) else { return .refused(.notFound) }
        let job = jobs[index]
        return .job(
            JobDetails(
                summary: summary(job), payload: job.new.payload, progress: job.progress, result: job.result,
                attempts: (job.ended.suffix(10).map(\.attempt) + [latest(job)].compactMap { $0 }).suffix(10)))
    }

    func latest(_ job: Job) -> JobAttempt? {
        guard job.token.rawValue != 0, [.running, .completed, .cancelled].contains(job.ending) else { return nil }
        return JobAttempt(
            number: job.attempt, worker: job.worker, startedAt: job.startedAt,
            endedAt: job.ending == .running ? nil : job.at, ending: job.ending)
    }

    func list(_ filter: JobFilter) -> [JobSummary] {
        var found = jobs.map(summary)
        if let queue = filter.queue { found.removeAll { $0.queue != queue } }
        if let state = filter.state { found.removeAll { $0.state != state } }
        if let type = filter.type { found.removeAll { $0.type != type } }
        if let tag = filter.tag { found.removeAll { !$0.tags.contains(tag) } }
        if let from = filter.from { found.removeAll { $0.enqueuedAt < from } }
        if let to = filter.to { found.removeAll { $0.enqueuedAt > to } }
        return found.sorted { filter.isInOrder(filter.position(of: $0), filter.position(of: $1)) }
    }
}
