import Reactor

// Job rules 54 and 55. A request is answered with the step that stands, or with the refusal of its lease as `settled`.

extension JobMachine {
    func perform(_ request: StepRequest) throws(DatabaseFault) -> JobAnswer {
        switch request.action {
        case .save(let token, let result): try save(request.name, result, of: request.id, token)
        case .wait(let token, let start): try wait(request.name, until: dueTime(of: start), of: request.id, token)
        case .notify(let result): try notify(request.name, result, of: request.id)
        }
    }

    private func save(_ name: String, _ result: [UInt8]?, of id: JobID, _ token: JobToken) throws(DatabaseFault)
        -> JobAnswer
    {
        if let refusal = try renewLease(of: id, token) { return refusal }
        if let saved = try steps?.step(name, isWait: false, of: id) { return .steps([saved]) }
        var job = try namedJob(id)
        // Only after the renewal, which takes a lost lease out of both counts.
        (job.attempt, job.lostCount) = (1, 0)
        return try store(JobStep(name: name, state: .done, at: time, result: result), in: job)
    }

    private func wait(_ name: String, until: UInt64, of id: JobID, _ token: JobToken) throws(DatabaseFault) -> JobAnswer
    {
        let known = try steps?.step(name, isWait: true, of: id)
        if let refusal = try renewLease(of: id, token) {
            // The wait has ended its own lease, and its answer may have been lost.
            guard let known, known.state == .waiting, let job = try findJob(id), job.token == token, job.isParked
            else { return refusal }
            return .steps([known])
        }
        var step = known ?? JobStep(name: name, state: .waiting, at: time, until: until)
        guard step.state == .waiting, let deadline = step.until else { return .steps([step]) }
        if deadline <= time { (step.state, step.at) = (.elapsed, time) }
        let job = try namedJob(id)
        let answer = try store(step, over: known, in: job)
        if case .steps = answer, step.state == .waiting {
            _ = try settle(Settlement(id: id, token: token, outcome: .release(after: deadline - time)))
            // The run has ended well, although the job may not complete for days.
            failures.noteSuccess(in: queues.name(of: job.queue))
        }
        return answer
    }

    private func notify(_ name: String, _ result: [UInt8]?, of id: JobID) throws(DatabaseFault) -> JobAnswer {
        guard let job = try findJob(id) else { return .settled([.notFound]) }
        let known = try steps?.step(name, isWait: true, of: id)
        if let known, known.state != .waiting { return .steps([known]) }
        let isLate = known?.until ?? .max <= time
        // The size of such a job is part of its queue's `settledBytes`, and must not change.
        guard isLate || job.state != .completed && job.state != .cancelled else { return .refused(.conflict) }
        let step = JobStep(
            name: name, state: isLate ? .elapsed : .notified, at: time, until: known?.until,
            result: isLate ? nil : result)
        return try store(step, over: known, in: job)
    }

    /// Returns the refusal, if the token is not that of the job's lease.
    private func renewLease(of id: JobID, _ token: JobToken) throws(DatabaseFault) -> JobAnswer? {
        let outcome = try settle(Settlement(id: id, token: token, outcome: .extend(lease: nil, progress: nil)))
        return if case .done = outcome { nil } else { .settled([outcome]) }
    }

    /// Writes both rows or neither, and wakes a job whose wait this ends.
    private func store(_ step: JobStep, over old: JobStep? = nil, in job: JobRow) throws(DatabaseFault) -> JobAnswer {
        let (table, growth) = (try stepsForWriting(), step.size - (old?.size ?? 0))
        let totals = try table.totals(of: job.id)
        guard old != nil || totals.count < JobLimits.stepsMax, totals.bytes + growth <= JobLimits.stepBytesMax else {
            return .refused(.tooManySteps)
        }
        try table.save(step, of: job.id, number: beginChange())
        var job = job
        job.size += growth
        job.extras.insert(.steps)
        if old != nil, job.isParked { try makeReady(&job, at: time) }
        try tables.update(job)
        return .steps([step])
    }
}

extension JobRow {
    /// It was released until a later time, as by a wait. In an ordered queue such a job is `retrying`.
    var isParked: Bool { ending == .released && (state == .scheduled || state == .retrying) }
}
