import Reactor

// Sequences (Job rule 99): a gate before the ordinary life of a job.
//
// A job joins the end of its sequence as `held` and *behind*, outside its limit key and every index that a lease reads.
// Each entry ends by letting in the first job of each sequence that it has touched. So, as with limits, there is a
// single place where a wake-up could be missed.

extension JobMachine {
    /// Puts a new or restarted job at the end of its sequence. Its state must be `held`, with the time at which it is
    /// due as its rank. The caller writes the row.
    func joinSequence(_ job: inout JobRow) throws(DatabaseFault) {
        guard let sequences, let key = job.sequenceKey else { throw JobTables.damaged(job.id) }
        job.extras.remove(.overtaken)
        job.extras.formUnion(job.stateAt > time ? [.sequence, .behind, .delayed] : [.sequence, .behind])
        try sequences.append(job.id, to: key)
    }

    /// For a job that its sequence has gone on without. It gets its limit key back when it is let in.
    func rejoinSequence(_ job: inout JobRow) throws(DatabaseFault) {
        if job.extras.contains(.limit) { try automation.keys.remove(job) }
        job.extras.remove(.limit)
        try move(&job, to: .held, at: time)
        try joinSequence(&job)
    }

    /// Call it before a job with a row changes its state, or is removed if `state` is nil.
    func noteSequenceChange(of job: inout JobRow, to state: JobState?) throws(DatabaseFault) {
        guard let sequences, let key = job.sequenceKey else { throw JobTables.damaged(job.id) }
        let blocks = state == .dead && job.head.sequence?.blocksOnDeath == true
        if state?.isSettled != false, !blocks {
            try sequences.remove(job.id, from: key)
            job.extras.subtract([.sequence, .behind, .delayed])
            job.extras.insert(.overtaken)
        } else if blocks || job.state == .dead {
            sequences.touched.add(key)
        } else if let state, (state == .scheduled) != (job.state == .scheduled) {
            try sequences.noteCause(SequenceTable.Cause(state), of: job.id, at: time)
        }
    }

    /// - Parameter budget: how many more jobs this entry may expire. Beyond it, they are let in for a lease to cancel.
    func admitFirstOfSequences(_ budget: inout Int) throws(DatabaseFault) {
        guard let sequences else { return }
        for key in sequences.touched.take() {
            let front = try sequences.jobs(2, of: key)
            guard let id = front.first?.id else { continue }
            var first = try namedJob(id)
            if first.extras.contains(.behind) {
                if budget > 0, first.isExpired(at: time) {
                    budget -= 1
                    try discard(&first, as: .expired)
                    continue
                }
                try letIn(&first)
            }
            try sequences.noteWait(behind: first, of: front.count > 1 ? try namedJob(front[1].id) : nil, at: time)
        }
    }

    /// As if it were enqueued now.
    private func letIn(_ job: inout JobRow) throws(DatabaseFault) {
        let isDue = !job.extras.contains(.delayed) || job.stateAt <= time
        job.extras.subtract([.behind, .delayed])
        if let limit = try automation.plan(of: job)?.limit {
            job.extras.insert(.limit)
            try automation.keys.add(job, limit)
        }
        if isDue { try makeReady(&job, at: time) } else { try move(&job, to: .scheduled, at: job.stateAt) }
        try tables.update(job)
    }

    /// Moves back the delays that began while the clock was wrong, as a rewind does for scheduled jobs.
    func rewindSequences(by lead: Interval, to time: WallTime, from first: JobID) throws(DatabaseFault) {
        guard sequences != nil else { return }
        let update = try database.prepare(
            "UPDATE jobs SET rank = max(rank - ?, ?) WHERE id >= ? AND extras & \(JobRow.Extras.behind.rawValue)")
        try update.bind(lead).bind(time).bind(first.rawValue).run()
    }
}

// MARK: - Queries

extension JobMachine {
    func standing(of job: JobRow) throws(DatabaseFault) -> SequenceStanding? {
        guard let sequence = job.head.sequence else { return nil }
        guard job.extras.contains(.sequence), let sequences, let key = job.sequenceKey else {
            return SequenceStanding(sequence)
        }
        let first = job.extras.contains(.behind) ? try sequences.jobs(1, of: key).first?.id : nil
        return SequenceStanding(sequence, place: try sequences.place(of: job.id), behind: first)
    }

    func addSequenceFigures(of queue: QueueRow, to figures: inout QueueFigures) throws(DatabaseFault) {
        guard let sequences, queue[.held] > 0 || queue[.dead] > 0 else { return }
        let oldest =
            try sequences.oldest(1, in: queue.id, for: .unfinished) + sequences.oldest(1, in: queue.id, for: .dead)
        figures.oldestSequenceAt = oldest.map { WallTime(milliseconds: $0.rank) }.min()
        figures.blockedSequences = try sequences.blockedCount(in: queue.id, max: JobLimits.rowsPerPageMax)
    }

    func sequenceOverview(of name: String) throws(DatabaseFault) -> JobAnswer {
        guard let queue = queues.index(of: name).map({ queues.rows[$0].id }) else { return .refused(.notFound) }
        var overview = SequenceOverview(waiting: 0, oldest: [])
        guard let sequences else { return .sequences(overview) }

        overview.waiting = try sequences.waitingCount(in: queue)
        var bytesRead = 0
        for cause in SequenceTable.Cause.allCases {
            let room = SequenceOverview.oldestMax - overview.oldest.count
            for position in try sequences.oldest(room, in: queue, for: cause) {
                let job = try namedJob(position.id)
                guard let key = job.sequenceKey else { throw JobTables.damaged(job.id) }
                let first = FoundJob(try summary(of: job), lastError: try lastError(of: job, &bytesRead))
                let since = WallTime(milliseconds: position.rank)
                overview.oldest.append(
                    WaitingSequence(first: first, waiting: try sequences.count(of: key) - 1, since: since))
            }
        }
        return .sequences(overview)
    }
}
