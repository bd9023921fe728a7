import Reactor

// Time-driven changes: due jobs become ready, and leases expire.

extension JobMachine {
    /// Makes due jobs ready and expires leases, up to 1,000 jobs in all. Returns whether there may be more.
    ///
    /// - Parameter leasesMayEnd: false in a leader's first seconds, or all running jobs would go to a second worker
    ///   after an outage (job rule: grace period).
    func advance(to time: WallTime, leasesMayEnd: Bool) throws(DatabaseError) -> Bool {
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

        left -= try endDueHolds(left, leasesMayEnd: leasesMayEnd)
        let hasMoreKeys = try reopenRates()
        try endJoins()
        try admitHeld()
        return left == 0 || hasMoreKeys
    }

    /// An expired lease does not count as an attempt: the leader may have died before any worker received the job. The
    /// job dies at the third expiry in a row (job rule: lost leases).
    private func lose(_ job: inout JobRow) throws(DatabaseError) {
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
