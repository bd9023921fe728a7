import Reactor

// Saves steps and waits (job rules: steps, waits, resumed jobs, step checksums). A request is answered with the stored
// step, or with `settled` if its lease is refused.

extension JobMachine {
    func perform(_ request: StepRequest) throws(DatabaseError) -> JobAnswer {
        if request.$log, let token = request.action.token { try appendLog(request.log, of: request.id, token) }
        return switch request.action {
        case .save(let token, let result): try save(request.name, result, of: request.id, token)
        case .wait(let token, let start): try beginWait(request, until: dueTime(of: start), token)
        case .notify(let result): try deliverEvent(request.name, result, of: request.id)
        case .spawn(let token, let jobs, let queue): try spawn(jobs, in: queue, request, token)
        }
    }

    func listSteps(of id: JobID) throws(DatabaseError) -> JobAnswer {
        guard try findJob(id) != nil else { return .refused(.notFound) }
        let rows = try steps.all(of: id)
        guard try !hasDamagedSteps(id), rows.allSatisfy(\.isSound) else { return .refused(.damagedSteps) }
        let all = rows.map(\.step)
        return .steps(all.map { $0.withResultOfEvent(among: all) })
    }

    /// Throws if there are other copies: giving the job up here alone would make them differ.
    func hasDamagedSteps(_ id: JobID) throws(DatabaseError) -> Bool {
        guard machineVersion >= .summedSteps, try steps.hasNewDamage(id) else { return false }
        guard !tables.hasOtherCopies else { throw JobTables.damaged(id) }
        return true
    }

    /// Whether a job that is released without delay stays at the front of its queue. It must have saved a step in this
    /// run, or a job that is always released would block the queue.
    func keepsPlace(_ job: JobRow) throws(DatabaseError) -> Bool {
        guard job.extras.contains(.steps), machineVersion >= .summedSteps else { return false }
        return try steps.hasResult(of: job.id, since: job.token)
    }

    private func save(_ name: String, _ result: [UInt8]?, of id: JobID, _ token: JobToken) throws(DatabaseError)
        -> JobAnswer
    {
        if let answer = try beginStep(name, of: id, token) { return answer }
        return try finishStep(name, result, of: try namedJob(id))
    }

    /// Renews the lease. Returns the refusal or the step that stands, or nil if the step is new.
    func beginStep(_ name: String, of id: JobID, _ token: JobToken) throws(DatabaseError) -> JobAnswer? {
        if let refusal = try renewLease(of: id, token) { return refusal }
        guard let saved = try steps.result(name, of: id) else { return nil }
        if !saved.isSound, try hasDamagedSteps(id) { return .refused(.damagedSteps) }
        return .steps([saved.step])
    }

    func finishStep(_ name: String, _ result: [UInt8]?, of job: JobRow) throws(DatabaseError) -> JobAnswer {
        var job = job
        // Reset these after the renewal, which adjusts both counts if the lease had expired.
        job.attempt = 1
        clearSuspicion(of: &job)
        return try store(JobStep(name: name, state: .done, at: time, result: result), in: job, isProgress: true)
    }

    private func beginWait(_ request: StepRequest, until: WallTime, _ token: JobToken) throws(DatabaseError)
        -> JobAnswer
    {
        let id = request.id
        guard request.events.isEmpty || machineVersion >= .summedSteps else { return .refused(.upgradePending) }
        guard let rows = try soundWaits(of: id) else { return .refused(.damagedSteps) }
        let known = rows.first { $0.step.isNamed(request.name) }
        if let refusal = try renewLease(of: id, token) {
            // The wait has ended its own lease, and its answer may have been lost.
            guard let known, known.step.state == .waiting, let job = try findJob(id), job.token == token, job.isParked
            else { return refusal }
            return .steps([known.step])
        }

        let waits = rows.map(\.step)
        var step =
            known?.step ?? JobStep(name: request.name, state: .waiting, at: time, until: until, events: request.events)
        if step.state == .notified, step.events.isEmpty, !request.events.isEmpty { return .refused(.nameOfWait) }
        guard step.isJoin == request.isJoin else { return .refused(.nameOfWait) }
        let job = try namedJob(id)
        if step.state == .notified, step.until == nil, job.extras.contains(.strict) {
            // The notification came first. Storing the deadline with the verdict makes both final.
            step.until = until
            if isLate(step, for: until, in: job) { step.end(by: nil, at: time) }
            return try store(step, over: known, in: job, isProgress: true)
        }
        guard step.state == .waiting, let deadline = step.until else {
            return .steps([step.withResultOfEvent(among: waits)])
        }

        // A join from before the queue was ordered may still end.
        if step.isJoin, isOrdered(job.queue), known == nil || deadline > time { return .refused(.orderedParent) }
        if step.isJoin, case let counts = try families.counts(of: job), counts.unfinished == 0 {
            step.end(with: counts, at: time)
        } else if let earliest = waits.filter(step.isEnded).min(by: { $0.at < $1.at }),
            !isLate(earliest, for: deadline, in: job)
        {
            guard Self.repeatedBytes(in: waits) < JobLimits.olderStepBytesMax else { return .refused(.tooManySteps) }
            step.end(by: earliest.name, at: time)
        } else if deadline <= time {
            step.end(by: nil, at: time)
        }

        let answer = try store(step, over: known, in: job, isProgress: known == nil)
        guard case .steps = answer else { return answer }
        if step.state == .waiting {
            _ = try settle(Settlement(id: id, token: token, outcome: .release(after: deadline.since(time))))
            waitCounts[try queues.name(of: job.queue), default: 0] += 1
        }
        return .steps([step.withResultOfEvent(among: waits)])
    }

    /// Whether a notification came after the date of a wait that the job has reached only now (job rule: waits).
    private func isLate(_ notification: JobStep, for deadline: WallTime, in job: JobRow) -> Bool {
        job.extras.contains(.strict) && deadline < min(notification.at, time)
    }

    /// A list of steps repeats an event's result for each wait that it has ended.
    private static func repeatedBytes(in waits: [JobStep]) -> Int {
        waits.filter { $0.event != nil }.reduce(0) { $0 + ($1.withResultOfEvent(among: waits).result?.count ?? 0) }
    }

    private func deliverEvent(_ name: String, _ result: [UInt8]?, of id: JobID) throws(DatabaseError) -> JobAnswer {
        guard let job = try findJob(id) else { return .settled([.notFound]) }
        guard let rows = try soundWaits(of: id) else { return .refused(.damagedSteps) }
        let known = rows.first { $0.step.isNamed(name) }
        if let known, !known.step.events.isEmpty { return .refused(.nameOfWait) }
        if let known, known.step.state != .waiting { return .steps([known.step]) }
        let isLate = (known?.step.until ?? .never) <= time
        // The size of such a job is part of its queue's `settledBytes`, and must not change.
        guard isLate || (job.state != .completed && job.state != .cancelled) else { return .refused(.conflict) }

        let step = JobStep(
            name: name, state: isLate ? .elapsed : .notified, at: time, until: known?.step.until,
            result: isLate ? nil : result)
        let answer = try store(step, over: known, in: job)
        guard case .steps = answer else { return answer }
        for row in rows where row.step.state == .waiting && row.step.isEnded(by: step) {
            var wait = row.step
            wait.end(by: (wait.until ?? .never) <= time ? nil : name, at: time)
            _ = try store(wait, over: row, in: try namedJob(id))
        }
        return answer
    }

    /// Returns the job's waits, or nil if one of them is damaged.
    func soundWaits(of id: JobID) throws(DatabaseError) -> [StepRow]? {
        let rows = try steps.waits(of: id)
        if !rows.allSatisfy(\.isSound), try hasDamagedSteps(id) { return nil }
        return rows
    }

    /// Returns the refusal, if the token is not that of the job's lease.
    private func renewLease(of id: JobID, _ token: JobToken) throws(DatabaseError) -> JobAnswer? {
        let outcome = try settle(Settlement(id: id, token: token, outcome: .extend(lease: nil, progress: nil)))
        return if case .done = outcome { nil } else { .settled([outcome]) }
    }

    /// Writes the step's row and the job's, or neither, and wakes a job whose wait this ends.
    ///
    /// - Parameter isProgress: the job's handler has reached this step for the first time.
    func store(
        _ step: JobStep, over old: StepRow? = nil, in job: JobRow, isProgress: Bool = false
    ) throws(DatabaseError) -> JobAnswer {
        let growth = step.size - (old?.step.size ?? 0)
        let totals = try steps.totals(of: job.id)
        // A join that has begun always gets its counts, since nobody could be told of a refusal.
        let hasRoom = totals.bytes + growth <= stepBytesMax || (old != nil && (step.isJoin || growth == 0))
        guard old != nil || totals.count < JobLimits.stepsMax, hasRoom else { return .refused(.tooManySteps) }
        if isProgress { try noteSuccess(of: job) }
        let number = beginChange()
        var row = old ?? StepRow(job: job.id, number: number, step: step)
        row.step = step
        // A notification that came too late is no longer one. A rerun needs its wait where the handler has reached it.
        if isProgress, step.state == .elapsed { row.number = number }
        if job.extras.contains(.edited), step.state == .done {
            let forgotten = ForgottenSteps(database, of: job.id)
            row.number = try forgotten.row(step.name)?.number ?? number
            try forgotten.delete(step.name)
        }
        try steps.save(row)

        var job = job
        job.size += growth
        job.extras.insert(.steps)
        if old != nil, job.isParked { try makeReady(&job, at: time) }
        try tables.update(job)
        return .steps([step])
    }
}

extension JobRow {
    /// The job was released until a later time, as by a wait. In an ordered queue such a job is `retrying`.
    var isParked: Bool { ending == .released && (state == .scheduled || state == .retrying) }
}
