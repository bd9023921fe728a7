import Cluster
import Reactor

extension JobMachine {
    /// Hands out jobs of the first queue that has any, then of the next. An empty answer changes nothing.
    func lease(_ request: LeaseRequest) throws(DatabaseFault) -> JobAnswer {
        var grant = Grant(request)
        for name in request.queues {
            guard let place = queues.place(of: name), !queues.rows[place].isPaused else { continue }
            // Damaged jobs make no answer short: the next ones are looked at.
            while grant.hasRoom, queues.rows[place][.ready] > 0 {
                let found = try candidates(queues.rows[place].id, request, grant.countLeft)
                guard !found.isEmpty else { break }
                for candidate in found where grant.hasRoom { try lease(candidate.id, &grant) }
            }
        }
        return .leased(grant.jobs)
    }

    /// False: `lease` would hand out nothing, and this request has had no jobs before.
    func mayGrant(_ request: LeaseRequest, id: WriteID?) throws(DatabaseFault) -> Bool {
        if let id, try requests.outcome(of: id, at: time) != nil { return true }
        for row in request.queues.compactMap(queues.place).map({ queues.rows[$0] }) where !row.isPaused {
            if row[.ready] > 0, try !candidates(row.id, request, 1).isEmpty { return true }
        }
        return false
    }

    /// The jobs of one lease, and what else fits it.
    private struct Grant {
        let request: LeaseRequest
        private let countMax: Int
        /// Nil: nothing has changed yet.
        var token: JobToken?
        private(set) var jobs: [LeasedJob] = []
        private var bytes = 0

        init(_ request: LeaseRequest) {
            self.request = request
            countMax = min(request.max, JobLimits.jobsPerEntryMax)
        }

        var countLeft: Int { countMax - jobs.count }
        var hasRoom: Bool { countLeft > 0 && bytes < JobLimits.leaseBytesMax }

        mutating func append(_ job: LeasedJob) {
            jobs.append(job)
            bytes += job.payload.count
        }
    }

    /// The ready jobs that come first, of the types that were asked for.
    private func candidates(
        _ queue: QueueID, _ request: LeaseRequest, _ max: Int
    ) throws(DatabaseFault) -> [JobPosition] {
        guard !request.types.isEmpty else { return try tables.first(max, .ready, in: queue) }
        var found: [JobPosition] = []
        for type in request.types { found += try tables.first(max, .ready, in: queue, type: type) }
        if request.types.count > 1 { found.sort { ($0.rank, $0.id) < ($1.rank, $1.id) } }
        return Array(found.prefix(max))
    }

    private func lease(_ id: JobID, _ grant: inout Grant) throws(DatabaseFault) {
        var job = try namedJob(id)
        // A type that was named twice.
        guard job.state == .ready else { return }
        let token = grant.token ?? JobToken(rawValue: beginChange())
        grant.token = token
        guard let payload = try tables.payload(of: id) else { return try buryDamaged(&job) }
        job.token = token
        job.ending = .running
        job.attempt += 1
        job.leaseTime = min(grant.request.time ?? job.head.timeout, JobLimits.waitMax)
        job.startedAt = time
        job.worker = grant.request.worker
        if job.head.unique?.until == .started { try releaseKey(of: &job) }
        move(&job, to: .leased, rank: time + job.leaseTime)
        try tables.update(job)
        grant.append(leased(job, payload))
    }

    func leased(_ job: JobRow, _ payload: [UInt8]) -> LeasedJob {
        LeasedJob(
            id: job.id, queue: queues.name(of: job.queue), type: job.type, payload: payload, attempt: job.attempt,
            attemptsMax: job.head.attemptsMax, token: job.token, expiresAt: job.rank, enqueuedAt: job.enqueuedAt,
            priority: job.head.priority, tags: job.head.tags)
    }

    /// A job whose payload has changed on the disk is never handed out (Job rule 14).
    private func buryDamaged(_ job: inout JobRow) throws(DatabaseFault) {
        let error = JobError(kind: "corrupt", message: "The payload was damaged on the disk.")
        let attempt = JobAttempt(
            number: job.attempt + 1, worker: "", startedAt: time, endedAt: time, ending: .failed, error: error)
        try notes.add(attempt, JobToken(rawValue: last.number), of: job.id)
        job.extras.insert(.attempts)
        try tables.markPayloadLost(of: job.id)
        try bury(&job)
        try tables.update(job)
    }

    /// The job is dead: it has used up its attempts, or was given up. The row is written by the caller.
    func bury(_ job: inout JobRow) throws(DatabaseFault) {
        try releaseKey(of: &job)
        move(&job, to: .dead, rank: time)
    }
}
