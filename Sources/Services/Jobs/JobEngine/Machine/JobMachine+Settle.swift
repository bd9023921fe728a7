import Reactor

extension JobMachine {
    func settle(_ settlements: [Settlement]) throws(DatabaseError) -> JobAnswer {
        var outcomes: [Settled] = []
        outcomes.reserveCapacity(settlements.count)
        for settlement in settlements { outcomes.append(try settle(settlement)) }
        return .settled(outcomes)
    }

    func settle(_ settlement: Settlement) throws(DatabaseError) -> Settled {
        if settlement.$log { try appendLog(settlement.log, of: settlement.id, settlement.token) }
        if try adjustHold(to: settlement) { return .cancelled }
        guard var job = try findJob(settlement.id) else { return .notFound }
        guard job.token == settlement.token, settlement.token.rawValue != 0 else { return .leaseLost }
        guard job.state != .cancelled else {
            // The settlement itself may have cancelled the job, and its answer may have been lost.
            let causes: JobRow.Extras = machineVersion >= .gates ? [.expired, .replaced] : .expired
            let answer = !job.extras.isDisjoint(with: causes) ? Self.answerAgain(job, settlement.outcome) : .leaseLost
            return answer == .leaseLost ? .cancelled : .done(.cancelled, expiresAt: nil)
        }
        switch job.ending {
        case .running: break
        case .lost: return try settleLate(&job, settlement.outcome)
        case .completed, .failed, .released, .cancelled: return Self.answerAgain(job, settlement.outcome)
        }

        beginChange()
        switch settlement.outcome {
        case .complete(let result): return try complete(&job, result)
        case .fail(let error, let retryIn, let isFinal): return try fail(&job, error, retryIn, isFinal)
        case .extend(let lease, let progress): return try extend(&job, lease, progress)
        case .release(let delay, let reason, let refunds):
            // A run that has saved a step has done work, whatever its worker says.
            if refunds, machineVersion >= .overrides, try !keepsPlace(job) {
                try refundLease(of: job)
            } else if job.extras.contains(.limit), delay ?? .zero > .zero {
                try automation.keys.places?.noteReturn(of: job)
            }
            return try release(&job, delay, reason)
        case .postpone(let error, let wait):
            return try fail(&job, error, max(wait, job.head.wait(after: job.attempt, of: job.id)), false)
        case .giveBack: return try giveBack(&job)
        }
    }

    /// A repeated settlement gets the same answer. One that contradicts the first gets `leaseLost`.
    private static func answerAgain(_ job: JobRow, _ outcome: Settlement.Outcome) -> Settled {
        switch (outcome, job.ending) {
        case (.complete, .completed): .done(.completed, expiresAt: nil)
        case (.fail, .failed), (.postpone, .failed): .done(job.state == .dead ? .dead : .retrying, expiresAt: nil)
        case (.release, .released), (.giveBack, .released):
            .done(job.state == .scheduled ? .scheduled : .ready, expiresAt: nil)
        default: .leaseLost
        }
    }

    /// Settles a job whose lease has expired, but which has not been leased again
    /// (job rules: late settlement, lost leases).
    private func settleLate(_ job: inout JobRow, _ outcome: Settlement.Outcome) throws(DatabaseError) -> Settled {
        beginChange()
        switch outcome {
        case .complete(let result):
            if machineVersion >= .strictTurns, job.state == .dead, try hasFollowUpForDeath(job) { return .leaseLost }
            try undoLeaseExpiry(&job)
            return try complete(&job, result)
        case .extend(let lease, let progress):
            // The unique key may have gone to another job when this one died.
            guard job.state != .dead else { return .leaseLost }
            if machineVersion >= .strictTurns, try !hasSlot(for: job) { return .leaseLost }
            try undoLeaseExpiry(&job)
            return try extend(&job, lease, progress)
        case .fail(let error, _, isFinal: true) where machineVersion >= .strictTurns && job.state != .dead:
            try undoLeaseExpiry(&job)
            return try fail(&job, error, nil, true)
        case .giveBack: return .done(job.state, expiresAt: nil)
        case .fail(let error, _, _), .postpone(let error, _):
            try notes.set(error, of: job.id, job.token)
            return .done(job.state, expiresAt: nil)
        case .release:
            // A push ends with a `complete`, which must not count after its handler has stopped between two steps.
            // Other jobs stay as they are, as in job tables 4, whose entries must apply as they did.
            if job.extras.contains(.steps) {
                job.ending = .released
                try tables.update(job)
            }
            return .done(job.state, expiresAt: nil)
        }
    }

    private func hasFollowUpForDeath(_ job: JobRow) throws(DatabaseError) -> Bool {
        try automation.plan(of: job)?.followUps.contains { $0.trigger == .dead } ?? false
    }

    /// Undoes a lease's expiry when its worker reports after all, so the lease counts as an attempt again.
    private func undoLeaseExpiry(_ job: inout JobRow) throws(DatabaseError) {
        try notes.deleteAttempt(of: job.id, job.token)
        job.attempt += 1
        job.lostCount -= min(job.lostCount, 1)
        job.ending = .running
    }

    private func complete(_ job: inout JobRow, _ result: [UInt8]?) throws(DatabaseError) -> Settled {
        if let result {
            try notes.set(result: result, of: job.id)
            job.extras.insert(.notes)
            job.size += result.count
        }
        // With its debounce key, a rerun can tell whether a newer job has done its work since.
        if machineVersion >= .overrides { try releaseUniqueKey(of: &job) } else { try releaseKey(of: &job) }
        try noteRun(of: job)
        job.ending = .completed
        try move(&job, to: .completed, at: time)
        try tables.update(job)

        let queueIndex = try queues.index(of: job.queue)
        queues[queueIndex].completed += 1
        try noteSuccess(of: job)
        try followUp(job, result: result)
        try makeRoom(queueIndex)
        return .done(.completed, expiresAt: nil)
    }

    private func fail(
        _ job: inout JobRow, _ error: JobError, _ retryIn: Interval?, _ isFinal: Bool
    ) throws(DatabaseError) -> Settled {
        try endAttempt(&job, .failed, error)
        clearSuspicion(of: &job)
        queues[try queues.index(of: job.queue)].failed += 1
        // A final failure is the worker's deliberate choice, and no sign of a broken handler.
        let isLast = job.attempt >= job.head.attemptsMax
        if !isFinal, isLast || !error.isPoll { try noteFailure(of: job, error) }
        if isFinal || isLast {
            try bury(&job, error)
        } else {
            let wait = min(retryIn ?? job.head.wait(after: job.attempt, of: job.id), JobLimits.waitMax)
            if !job.extras.contains(.steps), try isOutdated(job) {
                try discard(&job, as: .replaced)
            } else if try !expire(&job, ifLateAt: time + wait) {
                if job.extras.contains(.limit) { try automation.keys.places?.noteReturn(of: job) }
                try move(&job, to: .retrying, at: time + wait)
            }
            try followUp(job, error: error)
        }
        try tables.update(job)
        return .done(job.state, expiresAt: nil)
    }

    private func extend(_ job: inout JobRow, _ lease: Interval?, _ progress: [UInt8]?) throws(DatabaseError) -> Settled
    {
        if let progress {
            try notes.set(progress: progress, of: job.id)
            job.extras.insert(.notes)
        }
        try move(&job, to: .leased, at: time + min(lease ?? job.leaseTime, JobLimits.waitMax))
        try tables.update(job)
        return .done(.leased, expiresAt: WallTime(milliseconds: job.rank))
    }

    private func release(_ job: inout JobRow, _ delay: Interval?, _ reason: String?) throws(DatabaseError) -> Settled {
        // A job that is released again and again would push its errors out of its history.
        if machineVersion >= .gates, job.extras.contains(.attempts) { try notes.deleteIdleRelease(of: job.id) }
        try endAttempt(&job, .released, reason.map { JobError(message: $0) })
        job.attempt -= 1
        clearSuspicion(of: &job)
        let start = time + min(delay ?? .zero, JobLimits.waitMax)
        if try expire(&job, ifLateAt: start) { return .done(job.state, expiresAt: nil) }
        if start > time {
            try move(&job, to: turns(of: job.queue).parkedState, at: start)
        } else if try keepsPlace(job) {
            try makeReady(&job, at: JobRank.front)
        } else {
            // With its old place, a job that is always released would block its key.
            if job.extras.contains(.limit) { try automation.keys.places?.giveUpPlace(of: job) }
            try makeReady(&job, at: time)
        }
        try tables.update(job)
        return .done(job.state, expiresAt: nil)
    }

    /// It adds no attempt to the history, where it would push out the lost leases.
    private func giveBack(_ job: inout JobRow) throws(DatabaseError) -> Settled {
        job.ending = .released
        job.attempt -= 1
        try refundLease(of: job)
        try makeReady(&job, at: time)
        try tables.update(job)
        return .done(job.state, expiresAt: nil)
    }

    /// A job that can never start again must not keep its key, its place in an ordered queue or its parent waiting
    /// (job rule: expiry). Returns whether it has cancelled the job.
    private func expire(_ job: inout JobRow, ifLateAt start: WallTime) throws(DatabaseError) -> Bool {
        guard machineVersion >= .safeDefaults, job.isExpired(at: start) else { return false }
        try discard(&job, as: .expired)
        return true
    }

    /// The job's worker has survived it.
    func clearSuspicion(of job: inout JobRow) {
        if job.isPoisonSuspect { poisonSuspects.noteEnd() }
        job.lostCount = 0
    }

    /// Records how the current attempt ended. The caller writes the job's row.
    func endAttempt(_ job: inout JobRow, _ ending: JobAttempt.Ending, _ error: JobError?) throws(DatabaseError) {
        if ending != .lost { try noteRun(of: job) }
        job.ending = ending
        job.extras.insert(.attempts)
        let attempt = JobAttempt(
            number: job.attempt, worker: job.worker, startedAt: job.startedAt, endedAt: time, ending: ending,
            error: error)
        try notes.add(attempt, job.token, of: job.id)
    }
}
