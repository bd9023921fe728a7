import Reactor

// Time-driven changes: due jobs become ready, leases expire, and old jobs are removed.

extension JobMachine {
    /// Makes due jobs ready and expires leases, up to 1,000 jobs in all. Returns whether there may be more.
    ///
    /// - Parameter leasesMayEnd: false in a leader's first seconds, or all running jobs would go to a second worker
    ///   after an outage (Job rule 22).
    func advance(to time: WallTime, leasesMayEnd: Bool) throws(DatabaseFault) -> Bool {
        advanceTime(time)
        var left = JobLimits.jobsPerEntryMax
        for state in [JobState.retrying, .scheduled, .leased] where state != .leased || leasesMayEnd {
            let ids = try tables.due(left, state, at: time)
            if !ids.isEmpty { beginChange() }
            for id in ids {
                var job = try namedJob(id)
                guard job.state == state else { throw JobTables.damaged(id) }
                if state == .leased {
                    try lose(&job)
                } else {
                    try makeReady(&job, at: WallTime(milliseconds: job.rank))
                }
                try tables.update(job)
            }
            left -= ids.count
        }

        let hasMoreKeys = try reopenRates()
        try endJoins()
        try admitHeld()
        return left == 0 || hasMoreKeys
    }

    /// An expired lease does not count as an attempt: the leader may have died before any worker received the job. The
    /// job dies at the third expiry in a row (Job rule 23).
    private func lose(_ job: inout JobRow) throws(DatabaseFault) {
        try endAttempt(&job, .lost, nil)
        job.attempt -= 1
        job.lostCount += 1
        if job.lostCount >= JobLimits.lostLeasesMax {
            try bury(&job, JobError(kind: "lost", message: "Its lease expired \(job.lostCount) times in a row."))
        } else {
            try makeReady(&job, at: time)
        }
    }
}

// MARK: - Retention

extension JobMachine {
    /// Queues that one step looks at.
    private static let queuesPerStep = 100
    /// One step deletes at most this many jobs, and as many keys and requests.
    private static let dropsPerStep = 1_000

    /// Returns the index of a queue that has jobs to drop. Looks at a bounded number of queues and moves `cursor` past
    /// them.
    func findOld(from cursor: inout Int, at time: WallTime) throws(DatabaseFault) -> Int? {
        for _ in 0..<min(queues.rows.count, Self.queuesPerStep) {
            cursor = (cursor + 1) % queues.rows.count
            if try nextToDrop(cursor, at: time) != nil { return cursor }
        }
        return nil
    }

    /// Deletes a bounded number of jobs that are over their queue's limits, beginning with the queue at `start`.
    func dropOld(from start: Int = 0, at time: WallTime) throws(DatabaseFault) {
        advanceTime(time)
        var left = Self.dropsPerStep
        for step in 0..<min(queues.rows.count, Self.queuesPerStep) {
            while left > 0, let id = try nextToDrop((start + step) % queues.rows.count, at: time) {
                try drop(id)
                left -= 1
            }
        }
    }

    /// Deletes rows of keys and requests that no longer count. That changes no answer, so it needs no entry.
    func forgetExpired() throws(DatabaseFault) {
        try keys.forget(Self.dropsPerStep, at: time)
        try requests.forget(Self.dropsPerStep, at: time)
    }

    private func nextToDrop(_ queueIndex: Int, at time: WallTime) throws(DatabaseFault) -> JobID? {
        let row = queues.rows[queueIndex]
        let age = min((row.retention ?? defaultRetention).age, JobLimits.waitMax)
        if let oldest = try oldestSettled(queueIndex), isOverfull(queueIndex) || oldest.rank < (time - age).milliseconds
        {
            return oldest.id
        }
        guard row[.dead] > 0, let oldest = try tables.first(1, .dead, in: row.id).first else { return nil }
        return oldest.rank < (time - JobLimits.deadKeptFor).milliseconds ? oldest.id : nil
    }

    /// Called when a job settles. Drops up to two old jobs, so that an overfull queue shrinks back to its limit.
    func makeRoom(_ queueIndex: Int) throws(DatabaseFault) {
        for _ in 0..<2 where isOverfull(queueIndex) {
            if let oldest = try oldestSettled(queueIndex) { try drop(oldest.id) }
        }
    }

    private func isOverfull(_ queueIndex: Int) -> Bool {
        let row = queues.rows[queueIndex]
        let limit = row.retention ?? defaultRetention
        return row.settledCount > limit.count || row.settledBytes > limit.bytes
    }

    private func oldestSettled(_ queueIndex: Int) throws(DatabaseFault) -> JobPosition? {
        let row = queues.rows[queueIndex]
        var oldest: JobPosition?
        for state in [JobState.completed, .cancelled] where row[state] > 0 {
            guard let first = try tables.first(1, state, in: row.id).first else { continue }
            if first.rank < (oldest?.rank ?? .max) { oldest = first }
        }
        return oldest
    }

    func drop(_ id: JobID) throws(DatabaseFault) {
        let job = try namedJob(id)
        beginChange()
        try remove(job)
    }
}
