import Reactor

// A new job's effect on the holder of its key, and how a job learns that a newer one has its work
// (job rules: debounce, superseded jobs, unique keys).

extension JobMachine {
    /// Nil unless the job is a duplicate.
    func giveToHolder(_ new: NewJob, in queue: QueueID) throws(DatabaseError) -> Enqueued? {
        guard let unique = new.unique, let holder = try keys.holder(of: unique, type: new.type, in: queue, at: time),
            unique.isDebounce ? try debounce(holder, by: new) : try absorb(new, into: holder)
        else { return nil }
        return Enqueued(id: holder, isDuplicate: true)
    }

    /// Returns false if the holder of a unique key has expired: a job that will never run must not keep a fresh one
    /// out. A window outlasts its job anyway.
    private func absorb(_ new: NewJob, into holder: JobID) throws(DatabaseError) -> Bool {
        guard machineVersion >= .fairTurns, var job = try findJob(holder), let startBy = job.startBy,
            job.head.unique?.until == .started || job.head.unique?.until == .finished
        else { return true }
        // It blocks its sequence, until somebody decides.
        if job.state == .dead, machineVersion >= .gates { return true }
        guard startBy > time || job.state == .leased else {
            try discard(&job, as: .expired)
            return false
        }
        // Otherwise a request that comes just before the holder expires would be lost with it.
        if machineVersion >= .safeDefaults {
            try tables.setDeadline(deadline(of: new, due: dueTime(of: new.start)).map { max($0, startBy) }, of: &job)
        }
        return true
    }

    /// Gives the newest payload to a job that has never been leased, and moves it to its new time.
    /// Returns false if the job has started or ended. The new job then takes its key.
    private func debounce(_ id: JobID, by new: NewJob) throws(DatabaseError) -> Bool {
        var job = try namedJob(id)
        // With a limit of its own it had no serial key, and so was not handed over.
        if machineVersion >= .gates, !job.extras.contains(.gated), !job.state.isSettled { try adopt(&job) }
        if machineVersion >= .fairTurns, job.token.rawValue != 0 { return false }
        if machineVersion >= .safeDefaults, job.hasStarted || job.state.isSettled { return false }
        // A restarted job can hold the key although a later one is in line, which would then run last.
        if try isOutdated(job) { return false }
        guard job.extras.contains(.key), job.token.rawValue == 0 else { throw JobTables.damaged(id) }

        if machineVersion >= .safeDefaults { try replaceOptions(of: &job, with: new) }
        try replacePayload(of: &job, with: new, due: try reschedule(&job, for: new))
        return true
    }

    /// Also replaces the deadline, and writes the row.
    func replacePayload(of job: inout JobRow, with new: NewJob, due: WallTime) throws(DatabaseError) {
        try tables.setDeadline(deadline(of: new, due: due), of: &job)
        job.size = new.payload.count
        // Notifications may come before the first run.
        if job.extras.contains(.steps) { job.size += try steps.totals(of: job.id).bytes }
        try tables.replacePayload(of: job.id, with: new.payload)
        // An edit that was based on the old payload must be refused.
        if machineVersion >= .overrides { try countEdit(of: &job) }
        try tables.update(job)
    }

    /// Tags and follow-ups describe the payload, so they must not outlive it.
    func replaceOptions(of job: inout JobRow, with new: NewJob) throws(DatabaseError) {
        let head = JobHead(new, startBy: job.head.startBy)
        let hasNewPlan = try automation.plan(of: job) != new.plan
        // A job that is due leaves the line while its priority or its key changes, and returns with its old time.
        let isInLine = job.state != .scheduled && !job.extras.contains(.behind)
        let readyAt = isInLine && (hasNewPlan || head.priority != job.head.priority) ? job.stateAt : nil
        if let readyAt { try move(&job, to: .scheduled, at: readyAt) }

        if head.bytes != job.head.bytes {
            try notes.delete(job.head.tags, of: job.id)
            try notes.add(head.tags, of: job.id)
            job.head = head
            try tables.updateHead(of: job)
        }
        if new.hasOwnTimeout { job.extras.insert(.ownTimeout) } else { job.extras.remove(.ownTimeout) }
        if hasNewPlan {
            try detachPlan(from: &job)
            if let plan = new.plan { try attach(plan, to: &job) }
        }

        if let readyAt { try makeReady(&job, at: readyAt) }
    }

    /// Returns when the job is due now. Only a replacement puts off a job that is due already.
    private func reschedule(_ job: inout JobRow, for new: NewJob) throws(DatabaseError) -> WallTime {
        let due = dueTime(of: new.start)
        let isBehind = job.extras.contains(.behind)
        let isDelayed = job.state == .scheduled || (isBehind && job.stateAt > time)
        func delay(until due: WallTime) throws(DatabaseError) {
            if isBehind { try putBehindGate(&job, due: due) } else { try move(&job, to: .scheduled, at: due) }
        }

        if case .debounced(let max) = new.unique?.until {
            guard isDelayed else { return time }
            try delay(until: min(due, job.enqueuedAt + min(max, JobLimits.waitMax)))
            return job.stateAt
        }
        if due > time || (isDelayed && isBehind) {
            try delay(until: max(due, time))
        } else if isDelayed {
            try makeReady(&job, at: time)
        }
        return due
    }

    /// Whether a newer job has taken this one's debounce key. Jobs that started before version 10 lack the flag.
    func isSuperseded(_ job: JobRow) throws(DatabaseError) -> Bool {
        guard job.extras.contains(.key), let key = job.head.unique, key.isDebounce else { return false }
        return try keys.holder(of: key, type: job.type, in: job.queue, at: time) != job.id
    }

    /// Whether a retry would run an old payload after a newer one, or two jobs with one key. An unfinished job that has
    /// saved steps runs to its end in any case, and one that is still in its own sequence keeps its place.
    func isTakenOver(_ job: JobRow) throws(DatabaseError) -> Bool {
        guard let key = job.head.unique, !job.extras.contains(.sequence) || job.extras.contains(.gated) else {
            return false
        }
        guard job.state.isSettled else { return job.extras.contains(.steps) ? false : try isSuperseded(job) }
        if try job.extras.contains(.replaced) ? true : isSuperseded(job) { return true }
        return try keys.holder(of: key, type: job.type, in: job.queue, at: time) ?? job.id != job.id
    }

    /// The job that a redrive cancels: this dead one, or an older one with its key that the redrive has just restarted.
    /// If that one has had a lease since, both run, because the newer payload must not be lost.
    func loser(against job: JobRow) throws(DatabaseError) -> JobRow? {
        guard try isTakenOver(job) else { return nil }
        guard let key = job.head.unique, let id = try keys.holder(of: key, type: job.type, in: job.queue, at: time),
            id < job.id, try !isSuperseded(job), let holder = try findJob(id)
        else { return job }
        return holder.token.rawValue == 0 && !holder.state.isSettled ? holder : nil
    }

    /// A forced retry has let go of the job's debounce key. With that key, the job gives way to later ones again.
    func retakeDebounceKey(of job: inout JobRow) throws(DatabaseError) {
        guard let key = job.head.unique, key.isDebounce, machineVersion >= .safeDefaults, !job.extras.contains(.key),
            try keys.holder(of: key, type: job.type, in: job.queue, at: time) == nil
        else { return }
        try keys.hold(key, for: job, at: time)
        job.extras.insert(.key)
    }
}
