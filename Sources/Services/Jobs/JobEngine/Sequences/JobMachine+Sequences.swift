import Reactor

// A sequence is a gate before the ordinary life of a job (job rule: sequences).
//
// A job joins the end of its sequence as `held` and *behind*, outside its limit key and every index that a lease reads.
// Each entry ends by letting in the first job of each sequence that it has touched. So, as with limits, there is a
// single place where a wake-up could be missed.

extension JobMachine {
    /// Puts a new or restarted job at the end of its sequence. Its state must be `held`, with the time at which it is
    /// due as its rank. The caller writes the row.
    func joinSequence(_ job: inout JobRow) throws(DatabaseError) {
        guard let sequences, let key = job.sequenceKey else { throw JobTables.damaged(job.id) }
        job.putBehind(at: time)
        try sequences.append(job.id, to: key)
    }

    /// For a job that its sequence has gone on without.
    func rejoinSequence(_ job: inout JobRow) throws(DatabaseError) {
        try dropLimitKey(of: &job)
        try move(&job, to: .held, at: time)
        try joinSequence(&job)
    }

    /// The job gets it back when it is let in.
    func dropLimitKey(of job: inout JobRow) throws(DatabaseError) {
        if job.extras.contains(.limit) { try automation.keys.remove(job) }
        job.extras.remove(.limit)
    }

    /// Call it before a job with a row changes its state, or is removed if `state` is nil.
    func noteSequenceChange(of job: inout JobRow, to state: JobState?) throws(DatabaseError) {
        guard let sequences, let key = job.sequenceKey else { throw JobTables.damaged(job.id) }
        let blocks = state == .dead && job.head.sequence?.blocksOnDeath == true
        let isImplicit = job.extras.contains(.gated)
        if state.map({ $0.isSettled || (isImplicit && job.givesUpPlace(in: $0)) }) != false, !blocks {
            try sequences.remove(job.id, from: key)
            job.extras.subtract([.sequence, .behind, .delayed])
            if !isImplicit { job.extras.insert(.overtaken) }
        } else if isImplicit {
            // It may be outdated.
            if state == .retrying || state == .scheduled { sequences.touched.add(key) }
        } else if blocks || job.state == .dead {
            sequences.touched.add(key)
        } else if let state {
            try noteCause(ofFirst: job, in: state, sequences)
        }
    }

    private func noteCause(ofFirst job: JobRow, in state: JobState, _ sequences: SequenceTable) throws(DatabaseError) {
        let wasHeld = sequences.isHeldByKey(job, in: job.state)
        let isHeld = sequences.isHeldByKey(job, in: state)
        let cause = isHeld ? .scheduled : SequenceTable.Cause(state)
        if (state == .scheduled) != (job.state == .scheduled) {
            try sequences.noteCause(cause, of: job.id, at: time)
        } else if wasHeld != isHeld {
            let since = wasHeld ? try automation.keys.places?.heldSince(of: job) : nil
            try sequences.noteCause(cause, of: job.id, excused: time.since(since ?? time), at: time)
        }
    }

    /// - Parameter budget: how many more jobs this entry may expire. Beyond it, they are let in for a lease to cancel.
    func admitFirstOfSequences(_ budget: inout Int) throws(DatabaseError) {
        guard let sequences else { return }
        for key in sequences.touched.take() {
            let front = try sequences.jobs(2, of: key)
            guard let id = front.first?.id else { continue }
            var first = try namedJob(id)
            let isImplicit = first.extras.contains(.gated)
            if !first.extras.contains(.behind) {
                if isImplicit, front.count > 1 { try reconcileFirst(&first, before: front[1].id) }
            } else if try sequences.holds?.job(holding: key) == nil {
                if budget > 0, first.isExpired(at: time) {
                    budget -= 1
                    try discard(&first, as: .expired)
                    continue
                }
                try letIn(&first)
                if isImplicit { try sequences.place(implicit: first, in: key) }
            }
            guard !isImplicit else { continue }
            try sequences.noteWait(behind: first, of: front.count > 1 ? try namedJob(front[1].id) : nil, at: time)
        }
    }

    /// The job keeps the place of its enqueue, or of its delay's end. Version 11 treats it as enqueued now.
    private func letIn(_ job: inout JobRow) throws(DatabaseError) {
        let isDue = !job.extras.contains(.delayed) || job.stateAt <= time
        job.extras.subtract([.behind, .delayed])
        if let limit = try automation.plan(of: job)?.limit {
            job.extras.insert(.limit)
            try automation.keys.add(job, limit, at: time)
        }
        if isDue {
            try makeReady(&job, at: machineVersion >= .gates ? min(job.stateAt, time) : time)
        } else {
            try move(&job, to: .scheduled, at: job.stateAt)
        }
        try tables.update(job)
    }

    /// Moves back the delays that began while the clock was wrong, as a rewind does for scheduled jobs.
    func rewindSequences(by lead: Interval, to time: WallTime, from first: JobID) throws(DatabaseError) {
        guard let sequences else { return }
        let update = try database.prepare(
            "UPDATE jobs SET rank = max(rank - ?, ?) WHERE id >= ? AND extras & \(JobRow.Extras.behind.rawValue)")
        try update.bind(lead).bind(time).bind(first.rawValue).run()
        try sequences.renewImplicitWaits()
        try sequences.holds?.rewind(to: time)
    }
}

// MARK: - Queries

extension JobMachine {
    func sequencePosition(of job: JobRow) throws(DatabaseError) -> SequencePosition? {
        guard let sequence = job.extras.contains(.gated) ? .implicit : job.head.sequence else { return nil }
        guard job.extras.contains(.sequence), let sequences, let key = job.sequenceKey else {
            return SequencePosition(sequence)
        }
        var first: JobID?
        if job.extras.contains(.behind) { first = try sequences.holds?.job(holding: key) }
        if job.extras.contains(.behind), first == nil { first = try sequences.jobs(1, of: key).first?.id }
        return SequencePosition(sequence, place: try sequences.place(of: job.id), behind: first)
    }

    func addSequenceFigures(of queue: QueueRow, to figures: inout QueueFigures) throws(DatabaseError) {
        guard let sequences, queue[.held] > 0 || queue[.dead] > 0 else { return }
        func since(_ cause: SequenceTable.Cause) throws(DatabaseError) -> WallTime? {
            if cause == .implicit, machineVersion >= .overrides { return try oldestUnpaused(in: queue.id, sequences) }
            return try sequences.oldest(1, in: queue.id, for: cause).first.map { WallTime(milliseconds: $0.rank) }
        }
        // A first job could not run during a pause.
        let unfinished = try since(.unfinished).map { max($0, resumedAt[queue.name] ?? .zero) }
        figures.oldestSequenceAt = [unfinished, try since(.dead)].compactMap(\.self).min()
        figures.oldestReadyAt = [figures.oldestReadyAt, try since(.implicit)].compactMap(\.self).min()
        figures.blockedSequences = try sequences.blockedCount(in: queue.id, max: JobLimits.rowsPerPageMax)
    }

    /// The start of the longest wait in an implicit sequence, without the time for which the key of its first job was
    /// paused. It looks at the thousand oldest waits at most.
    private func oldestUnpaused(in queue: QueueID, _ sequences: SequenceTable) throws(DatabaseError) -> WallTime? {
        var oldest: WallTime?
        for position in try sequences.oldest(JobLimits.rowsPerPageMax, in: queue, for: .implicit) {
            let since = WallTime(milliseconds: position.rank)
            guard since < oldest ?? .never else { break }
            var first = try namedJob(position.id)
            if let key = first.sequenceKey, let id = try sequences.jobs(1, of: key).first?.id {
                first = try namedJob(id)
            }
            if let unpaused = try unpausedSince(first) { oldest = min(max(since, unpaused), oldest ?? .never) }
        }
        return oldest
    }

    func sequenceOverview(of name: String) throws(DatabaseError) -> JobAnswer {
        guard let queue = queues.index(of: name).map({ queues.rows[$0].id }) else { return .refused(.notFound) }
        var overview = SequenceOverview(waiting: 0, oldest: [])
        guard let sequences else { return .sequences(overview) }

        overview.waiting = try sequences.waitingCount(in: queue)
        var bytesRead = 0
        for cause in SequenceTable.Cause.allCases where cause != .implicit {
            let room = SequenceOverview.oldestMax - overview.oldest.count
            for position in try sequences.oldest(room, in: queue, for: cause) {
                let job = try namedJob(position.id)
                guard let key = job.sequenceKey else { throw JobTables.damaged(job.id) }
                let first = FoundJob(try summary(of: job), lastError: try lastError(of: job, &bytesRead))
                let since = WallTime(milliseconds: position.rank)
                overview.oldest.append(
                    WaitingSequence(first: first, waiting: try sequences.waitingCount(of: key), since: since))
            }
        }
        return .sequences(overview)
    }
}
