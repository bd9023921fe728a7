import Cluster
import Reactor

extension JobMachine {
    /// Hands out jobs of the first queue that has any, then of the next. An empty answer changes nothing.
    func lease(_ request: LeaseRequest) throws(DatabaseError) -> JobAnswer {
        var grant = Grant(request)
        for name in request.queues {
            guard let queueIndex = queues.index(of: name), !queues.rows[queueIndex].isPaused else { continue }
            let queue = queues.rows[queueIndex].id
            let before = grant.jobs.count
            grant.beginQueue(room: try turns(of: queue).room)
            if let types = try narrow(request.types, to: queue) { try lease(from: queueIndex, types, &grant) }
            if queues.rows[queueIndex][.ready] == 0 { poisonSuspects.noteEmpty(queue, named: name) }
            try automation.rules.noteLeases(grant.jobs.count - before, in: queue, at: time)
            // Waiting workers would take the short answer to mean that the queue is empty.
            if grant.isSpent { try noteReadyJobs(of: queueIndex) }
        }
        return .leased(grant.jobs)
    }

    /// Returns false if `lease` would hand out nothing, and the request has no stored outcome to repeat.
    func mayGrant(_ request: LeaseRequest, id: WriteID?) throws(DatabaseError) -> Bool {
        if let id, try requests.outcome(of: id, at: time) != nil { return true }
        var grant = Grant(request)
        for queueIndex in request.queues.compactMap(queues.index)
        where try turns(of: queues.rows[queueIndex].id).room > 0 {
            let row = queues.rows[queueIndex]
            guard !row.isPaused, row[.ready] > 0, let types = try narrow(request.types, to: row.id),
                let first = try candidates(queueIndex, types, 1, grant).first
            else { continue }
            guard machineVersion >= .safeDefaults, try mustWait(try namedJob(first.id), &grant) else { return true }
            if try !candidates(queueIndex, types, 1, grant).isEmpty { return true }
        }
        return false
    }

    /// The jobs granted to one lease request so far, and the room left.
    private struct Grant {
        let request: LeaseRequest
        /// The most jobs that it may have once the current queue has added its own.
        private var countMax = 0
        /// Nil until the lease changes a job.
        var token: JobToken?
        private(set) var jobs: [LeasedJob] = []
        private var bytes = 0
        /// Ready jobs that were cancelled, put off or held again in place of a lease, since version 10.
        var setAsideCount = 0
        /// When the worker's suspect started, and nil within if it runs none. Looked up on first use.
        var suspectSince: WallTime??
        /// The worker is known to run a suspect, since version 11.
        var skipsPoisonSuspects: Bool

        init(_ request: LeaseRequest) {
            self.request = request
            skipsPoisonSuspects = request.skipsPoisonSuspects
        }

        var countLeft: Int { countMax - jobs.count }
        var isSpent: Bool { setAsideCount >= JobLimits.jobsPerEntryMax }
        var hasRoom: Bool { countLeft > 0 && bytes < JobLimits.leaseBytesMax && !isSpent }

        mutating func beginQueue(room: Int) {
            countMax = jobs.count + min(room, min(request.max, JobLimits.jobsPerEntryMax) - jobs.count)
        }

        mutating func append(_ job: LeasedJob, stepBytes: Int) {
            jobs.append(job)
            bytes += job.byteCount + stepBytes
        }
    }

    /// Each type costs a query, so a long list is cut to the types that have ready jobs. Nil if none is left.
    private func narrow(_ types: [String], to queue: QueueID) throws(DatabaseError) -> [String]? {
        guard types.count > JobLimits.typesQueriedMax else { return types }
        var present: Set<String> = []
        var last = ""
        for _ in types {
            guard let next = try tables.nextType(after: last, in: queue) else {
                let kept = types.filter(present.contains)
                return kept.isEmpty ? nil : kept
            }
            if next.firstReady != nil { present.insert(next.type) }
            last = next.type
        }
        return types
    }

    private func lease(from queueIndex: Int, _ types: [String], _ grant: inout Grant) throws(DatabaseError) {
        // Loop, so that further jobs make up for any that are set aside or skipped.
        while grant.hasRoom, queues.rows[queueIndex][.ready] > 0 {
            let found = try candidates(queueIndex, types, grant.countLeft, grant)
            guard !found.isEmpty else { return }
            let before = (queues.rows[queueIndex][.ready], last.job, skips: grant.skipsPoisonSuspects)
            for candidate in found where grant.hasRoom && grant.skipsPoisonSuspects == before.skips {
                try leaseInTurn(candidate.id, types, &grant)
            }
            // A pass that changes nothing would repeat for ever: the index disagrees with the rows. The follow-up of a
            // damaged job can leave the count as it was.
            guard (queues.rows[queueIndex][.ready], last.job, grant.skipsPoisonSuspects) != before else {
                throw JobTables.damaged(found[0].id)
            }
        }
    }

    /// The ready jobs that come first and may start, of these types or of all.
    private func candidates(
        _ queueIndex: Int, _ types: [String], _ max: Int, _ grant: borrowing Grant
    ) throws(DatabaseError) -> [JobPosition] {
        let queue = queues.rows[queueIndex].id
        let skipsPoisonSuspects = grant.skipsPoisonSuspects
        func first(of type: String?) throws(DatabaseError) -> [JobPosition] {
            if skipsPoisonSuspects { return try poisonSuspects.firstSound(max, of: type, in: queues.rows[queueIndex]) }
            guard let type else { return try tables.first(max, .ready, in: queue) }
            return try tables.first(max, .ready, in: queue, type: type)
        }

        let line = try line(of: queue)
        guard !types.isEmpty else { return line.eligible(try first(of: nil)) }
        var found: [JobPosition] = []
        for type in types { found += try first(of: type) }
        if types.count > 1 { found.sort { $0.precedes($1) } }
        return line.eligible(Array(found.prefix(max)))
    }

    private func leaseInTurn(_ id: JobID, _ types: [String], _ grant: inout Grant) throws(DatabaseError) {
        var job = try namedJob(id)
        // It has passed an earlier candidate, or the request lists its type twice.
        guard job.state == .ready, try !mustWait(job, &grant) else { return }
        guard job.extras.contains(.limit) else { return try lease(&job, &grant) }
        if var other = try passer(of: job, types: types), try !mustWait(other, &grant) {
            try automation.keys.turns?.giveFirstTurn(to: job)
            try leaseEarliest(beside: &other, types, &grant)
            guard grant.hasRoom, try !mustWait(job, &grant) else { return }
        }
        try leaseEarliest(beside: &job, types, &grant)
    }

    /// The turn belongs to the job's key, which uses it for its job with the earliest place.
    private func leaseEarliest(beside job: inout JobRow, _ types: [String], _ grant: inout Grant) throws(DatabaseError)
    {
        guard var earlier = try predecessor(of: job, types: types), try !mustWait(earlier.job, &grant) else {
            return try lease(&job, &grant)
        }
        try automation.keys.places?.giveTurn(earlier.turn, to: job)
        try lease(&earlier.job, &grant)
    }

    /// Whether the job is a suspect, and the worker runs another (job rule: poison jobs).
    private func mustWait(_ job: JobRow, _ grant: inout Grant) throws(DatabaseError) -> Bool {
        guard job.isPoisonSuspect, machineVersion >= .safeDefaults else { return false }
        if !grant.skipsPoisonSuspects { grant.skipsPoisonSuspects = try suspectSince(&grant) != nil }
        return grant.skipsPoisonSuspects
    }

    private func suspectSince(_ grant: inout Grant) throws(DatabaseError) -> WallTime? {
        if let known = grant.suspectSince { return known }
        let since = try poisonSuspects.runningSince(at: grant.request.worker)
        grant.suspectSince = .some(since)
        return since
    }

    private func lease(_ job: inout JobRow, _ grant: inout Grant) throws(DatabaseError) {
        let id = job.id
        let token = grant.token ?? JobToken(rawValue: beginChange())
        grant.token = token
        if machineVersion >= .fairTurns, try setAside(&job, &grant) {
            grant.setAsideCount += 1
            return
        }
        guard let payload = try tables.payload(of: id) else { return try buryDamaged(&job, part: "The payload") }
        if job.extras.contains(.steps), try hasDamagedSteps(id) { return try buryDamaged(&job, part: "A step") }
        guard try takeSlot(for: job) else {
            if machineVersion >= .overrides { grant.setAsideCount += 1 }
            return try demote(&job)
        }

        try noteWait(of: job)
        job.token = token
        job.ending = .running
        job.attempt += 1
        job.leaseTime = min(grant.request.time ?? job.head.timeout, JobLimits.waitMax)
        job.startedAt = time
        job.worker = grant.request.worker
        if job.extras.contains(.key), let key = job.head.unique {
            if key.until == .started || (key.isDebounce && machineVersion < .fairTurns) { try releaseKey(of: &job) }
        }
        try retakeDebounceKey(of: &job)
        if job.isPoisonSuspect { grant.suspectSince = time }
        try move(&job, to: .leased, at: time + job.leaseTime)
        try tables.update(job)
        // Its steps have been read too, for their checksums.
        let stepBytes = machineVersion >= .overrides ? max(0, job.size - payload.count) : 0
        grant.append(try leased(job, payload), stepBytes: stepBytes)
    }

    /// Cancels a job that must not run any more (job rules: debounce, expiry). Version 10 also puts off a suspect for
    /// as long as its worker has run another (job rule: poison jobs). Returns false if the job may start.
    private func setAside(_ job: inout JobRow, _ grant: inout Grant) throws(DatabaseError) -> Bool {
        let isOutdated = job.extras.contains(.steps) || !job.hasStarted ? false : try isSuperseded(job)
        if isOutdated || job.isExpired(at: time) {
            try discard(&job, as: isOutdated ? .replaced : .expired)
            return true
        }
        guard job.isPoisonSuspect, machineVersion < .safeDefaults, let since = try suspectSince(&grant) else {
            return false
        }
        let pause = JobLimits.poisonSuspectPause
        let ran = time.since(min(since, time))
        try move(&job, to: .retrying, at: time + min(max(ran, pause.lowerBound), pause.upperBound))
        try tables.update(job)
        return true
    }

    /// Cancels a job that no worker has, and leaves it to the next tick to drop old ones. `makeRoom` would take an
    /// entry number, which a lease uses as its token, and could delete a candidate.
    func discard(_ job: inout JobRow, as cause: CancelCause) throws(DatabaseError) {
        if machineVersion >= .safeDefaults { job.extras.insert(cause == .expired ? .expired : .replaced) }
        if cause == .expired { try noteDropped(job, .expired(isOfSchedule: job.isOfSchedule)) }
        try releaseUniqueKey(of: &job)
        try move(&job, to: .cancelled, at: time)
        try tables.update(job)
    }

    func leased(_ job: JobRow, _ stored: [UInt8]) throws(DatabaseError) -> LeasedJob {
        let payload = job.json(of: stored)
        var leased = LeasedJob(
            id: job.id, queue: try queues.name(of: job.queue), type: job.type, payload: payload, attempt: job.attempt,
            attemptsMax: job.head.attemptsMax, token: job.token, expiresAt: WallTime(milliseconds: job.rank),
            enqueuedAt: job.enqueuedAt,
            priority: job.head.priority, tags: job.head.tags)
        if machineVersion >= .safeDefaults {
            leased.terms.isPoisonSuspect = job.isPoisonSuspect
            leased.terms.hasOffers = machineVersion >= .overrides
            if job.extras.contains(.ownTimeout) { leased.terms.timeout = job.head.timeout }
            if job.extras.contains(.limit), case let key = try automation.keys.key(of: job).name {
                leased.terms.limitKey = KeyLimit.isSerial(key) ? nil : key
            }
        }

        guard let rules = automation.rules[job.queue], rules.isPushed else { return leased }
        let plan = try automation.plan(of: job)
        let destination: PushOrder.Destination =
            plan?.message.map { .message($0) } ?? rules.target.map { .queue($0) } ?? .none
        leased.push = PushOrder(
            destination: destination, backoff: job.head.wait(after: job.attempt, of: job.id),
            passesResultOn: plan?.followUps.contains { $0.trigger != .dead } ?? false, timeout: job.head.timeout,
            source: job.extras.contains(.source) ? try? CallbackSource(suffix: Array(stored[payload.count...])) : nil)
        return leased
    }

    /// A job whose payload or step has changed on the disk is never handed out (job rule: checksums).
    private func buryDamaged(_ job: inout JobRow, part: String) throws(DatabaseError) {
        let error = JobError(kind: "corrupt", message: "\(part) was damaged on the disk.")
        let attempt = JobAttempt(
            number: job.attempt + 1, worker: "", startedAt: time, endedAt: time, ending: .failed, error: error)
        try notes.add(attempt, JobToken(rawValue: last.number), of: job.id)
        job.extras.insert(.attempts)
        try tables.markPayloadLost(of: job.id)
        try bury(&job, error)
        try tables.update(job)
    }

    /// Makes a job dead that has used up its attempts or was given up. The caller writes the row.
    func bury(_ job: inout JobRow, _ error: JobError) throws(DatabaseError) {
        // A duplicate of a job that blocks its sequence would run after the later ones.
        if job.head.sequence?.blocksOnDeath != true { try releaseUniqueKey(of: &job) }
        try move(&job, to: .dead, at: time)
        try followUp(job, error: error)
    }
}
