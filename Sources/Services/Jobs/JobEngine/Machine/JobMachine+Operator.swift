import Reactor

// Management commands from operators and applications.

extension JobMachine {
    func cancel(_ id: JobID, isForced: Bool) throws(DatabaseError) -> JobAnswer {
        if isForced { try endHolds(of: id) }
        guard var job = try findJob(id) else { return .refused(.notFound) }
        switch job.state {
        case .cancelled: return try details(of: id)
        case .dead where machineVersion >= .gates && job.extras.contains(.sequence): break
        case .completed, .dead: return .refused(.conflict)
        case .leased: job.ending = .cancelled
        case .scheduled, .ready, .held, .retrying: break
        }

        beginChange()
        if !isForced { try holdSequence(of: job) }
        try releaseUniqueKey(of: &job)
        try move(&job, to: .cancelled, at: time)
        try tables.update(job)
        let answer = try details(of: id)
        try makeRoom(queues.index(of: job.queue))
        return answer
    }

    func retry(_ id: JobID, if seen: SeenState?, spares: Bool, from step: String?) throws(DatabaseError) -> JobAnswer {
        guard step == nil || machineVersion >= .safeDefaults else { return .refused(.awaitsFinish) }
        guard seen == nil || machineVersion >= .strictTurns else { return .refused(.upgradePending) }
        guard var job = try findJob(id) else { return .refused(.notFound) }
        guard seen?.matches(job.summary(queue: "")) != false else { return .refused(.conflict) }
        if spares, job.state != .leased, try isTakenOver(job) { return .refused(.superseded) }
        guard !job.extras.contains(.behind) else { return .refused(.behindInSequence) }
        guard !spares || !job.extras.contains(.overtaken) else { return .refused(.overtaken) }

        var forgotten: (rows: [StepRow], from: UInt64) = ([], .max)
        if let step {
            switch try planRerun(of: job, from: step) {
            case .refuse(let refusal): return .refused(refusal)
            case .forget(let rows, let number): forgotten = (rows, number)
            }
        }

        switch job.state {
        case .leased: return .refused(.conflict)
        case .ready where step != nil, .scheduled where step != nil, .retrying where step != nil,
            .held where step != nil:
            revokeLostLease(of: &job, number: beginChange())
            try reprieve(&job)
            if job.state == .scheduled || job.state == .retrying { try makeReady(&job, at: time) }
            try forget(forgotten.rows, from: forgotten.from, of: &job)
        case .ready:
            guard try reprieve(&job) else { return try details(of: id) }
            beginChange()
            try tables.update(job)
        case .scheduled, .retrying, .held:
            beginChange()
            try reprieve(&job)
            if job.isParked { try steps.elapseWaits(of: id, at: time) }
            try makeReady(&job, at: time)
            try tables.update(job)
        case .completed, .dead, .cancelled:
            beginChange()
            try restart(&job)
            if !forgotten.rows.isEmpty || (step != nil && machineVersion >= .gates) {
                try forget(forgotten.rows, from: forgotten.from, of: &job)
            }
        }
        try admitHeld()
        return try details(of: id)
    }

    /// A retry by hand runs even a job that its next lease would cancel. Returns whether that has changed the job.
    @discardableResult
    private func reprieve(_ job: inout JobRow) throws(DatabaseError) -> Bool {
        let hadDeadline = job.head.startBy != nil
        try tables.setDeadline(nil, of: &job)
        guard try isSuperseded(job) else { return hadDeadline }
        try releaseKey(of: &job)
        return true
    }

    /// Restarts a settled job with all its attempts. It takes its unique key again, unless another job now holds it.
    private func restart(_ job: inout JobRow) throws(DatabaseError) {
        if let attempt = latestAttempt(of: job) {
            try notes.add(attempt, job.token, of: job.id)
            job.extras.insert(.attempts)
        }
        if try isSuperseded(job) { try releaseKey(of: &job) }
        if let key = job.head.unique,
            key.until == .started || key.until == .finished || (key.isDebounce && machineVersion >= .safeDefaults),
            try keys.holder(of: key, type: job.type, in: job.queue, at: time) == nil
        {
            try keys.hold(key, for: job, at: time)
            job.extras.insert(.key)
        }

        job.extras.subtract([.expired, .replaced])
        job.lostCount = 0
        try tables.setDeadline(nil, of: &job)
        try noteRestart(of: &job)
        if job.extras.contains(.overtaken) { try rejoinSequence(&job) } else { try makeReady(&job, at: time) }
        if job.extras.contains(.notes) {
            job.size -= try notes.notes(of: job.id).result?.count ?? 0
            try notes.deleteNotes(of: job.id)
            job.extras.remove(.notes)
        }
        job.attempt = 0
        job.token = JobToken(rawValue: 0)
        job.ending = .running
        try tables.update(job)
    }

    func configure(_ name: String, _ change: QueueChange) throws(DatabaseError) -> JobAnswer {
        guard let queueIndex = try findOrAddQueue(name) else { return .refused(.tooManyQueues) }
        beginChange()
        let wasPaused = queues.rows[queueIndex].isPaused
        if let isPaused = change.isPaused { queues[queueIndex].isPaused = isPaused }
        if let retention = change.retention { queues[queueIndex].retention = retention }
        if wasPaused && !queues.rows[queueIndex].isPaused {
            resumedAt[name] = time
            try noteReadyJobs(of: queueIndex)
        }
        return .queues([try figures(queueIndex)])
    }

    func redrive(_ name: String, _ type: String?, _ max: Int, spares: Bool) throws(DatabaseError) -> JobAnswer {
        guard let queueIndex = queues.index(of: name) else { return .refused(.notFound) }
        let queue = queues.rows[queueIndex].id
        let max = min(max, JobLimits.jobsPerEntryMax)
        let dead = try firstDead(max, type, in: queue, spares: spares)
        if !dead.isEmpty { beginChange() }
        var superseded = 0
        for position in dead {
            var job = try namedJob(position.id)
            guard job.state == .dead else { throw JobTables.damaged(job.id) }
            // If the loser stayed dead, every further step of the redrive would meet it again.
            if spares, var loser = try loser(against: job) {
                try discard(&loser, as: .replaced)
                superseded += 1
                if loser.id == job.id { continue }
                try releaseKey(of: &loser)
                try tables.update(loser)
            }
            try restart(&job)
        }

        let hasMore = try !firstDead(1, type, in: queue, spares: spares).isEmpty
        guard spares else { return .changed(count: dead.count, hasMore: hasMore) }
        return .redriven(count: dead.count - superseded, superseded: superseded, hasMore: hasMore)
    }

    func removeDead(_ ids: [JobID]) throws(DatabaseError) -> JobAnswer {
        var count = 0
        for id in ids where try findJob(id)?.state == .dead {
            try drop(id)
            count += 1
        }
        return .changed(count: count, hasMore: false)
    }

    func fence(_ key: String, closes: Bool) throws(DatabaseError) -> JobAnswer {
        if !closes, let known = try keys.fence(key, at: time) { return .fence(known) }
        let fence = closes ? .lowest : last.job
        beginChange()
        try keys.setFence(key, to: fence, at: time)
        return .fence(fence)
    }

    func resume() throws(DatabaseError) -> JobAnswer {
        guard automation.isSuspended else { return .changed(count: 0, hasMore: false) }
        beginChange()
        try automation.resume()
        return .changed(count: 1, hasMore: false)
    }

    private func firstDead(
        _ max: Int, _ type: String?, in queue: QueueID, spares: Bool
    ) throws(DatabaseError) -> [JobPosition] {
        try lists.firstDead(max, in: queue, type: type, without: spares ? .overtaken : [])
    }
}
