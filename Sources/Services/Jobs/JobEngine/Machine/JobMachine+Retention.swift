import Reactor

// Removes finished jobs that are over their queue's limits (job rules: retention, spared children).

extension JobMachine {
    /// Queues that one step looks at.
    private static let queuesPerStep = 100
    /// One step deletes at most this many jobs, and as many keys and requests.
    private static let dropsPerStep = 1_000

    /// Returns the index of a queue that has jobs to drop. Looks at a bounded number of queues and moves `cursor` past
    /// them.
    func findOld(from cursor: inout Int, at time: WallTime) throws(DatabaseError) -> Int? {
        for _ in 0..<min(queues.rows.count, Self.queuesPerStep) {
            cursor = (cursor + 1) % queues.rows.count
            if try nextToDrop(cursor, at: time) != nil { return cursor }
        }
        return nil
    }

    /// Deletes a bounded number of jobs that are over their queue's limits, beginning with the queue at `start`.
    func dropOld(from start: Int = 0, at time: WallTime) throws(DatabaseError) {
        advanceTime(time)
        var left = Self.dropsPerStep
        for step in 0..<min(queues.rows.count, Self.queuesPerStep) {
            while left > 0, let id = try nextToDrop((start + step) % queues.rows.count, at: time), try retire(id) {
                left -= 1
            }
        }
    }

    /// Deletes rows of keys and requests that no longer count. That changes no answer, so it needs no entry.
    func forgetExpired() throws(DatabaseError) {
        try keys.forget(Self.dropsPerStep, at: time)
        try requests.forget(Self.dropsPerStep, at: time)
    }

    private func nextToDrop(_ queueIndex: Int, at time: WallTime) throws(DatabaseError) -> JobID? {
        let row = queues.rows[queueIndex]
        if let id = try spared?.nextReleased(in: row.id) { return id }
        let age = min((row.retention ?? defaultRetention).age, JobLimits.waitMax)
        if let oldest = try oldestSettled(queueIndex), isOverfull(queueIndex) || oldest.rank < (time - age).milliseconds
        {
            return oldest.id
        }
        guard row[.dead] > 0, let oldest = try oldest(.dead, in: row.id) else { return nil }
        let keptFor = machineVersion >= .safeDefaults ? max(age, JobLimits.deadKeptFor) : JobLimits.deadKeptFor
        return oldest.rank < (time - keptFor).milliseconds ? oldest.id : nil
    }

    /// Called when a job settles. Drops up to two old jobs, so that an overfull queue shrinks back to its limit.
    func makeRoom(_ queueIndex: Int) throws(DatabaseError) {
        for _ in 0..<2 where isOverfull(queueIndex) {
            if let oldest = try oldestSettled(queueIndex) { try retire(oldest.id) }
        }
    }

    private func isOverfull(_ queueIndex: Int) -> Bool {
        let row = queues.rows[queueIndex]
        let limit = row.retention ?? defaultRetention
        guard row.settledCount > limit.count || row.settledBytes > limit.bytes else { return false }
        // If spared children counted, a large family would push out every other job as soon as it finished.
        guard let share = spared?.share(of: row.id) else { return true }
        return row.settledCount - share.count > limit.count || row.settledBytes - share.bytes > limit.bytes
    }

    private func oldestSettled(_ queueIndex: Int) throws(DatabaseError) -> JobPosition? {
        let row = queues.rows[queueIndex]
        var oldest: JobPosition?
        for state in [JobState.completed, .cancelled] where row[state] > 0 {
            guard let first = try self.oldest(state, in: row.id) else { continue }
            if first.rank < (oldest?.rank ?? .max) { oldest = first }
        }
        return oldest
    }

    private func oldest(_ state: JobState, in queue: QueueID) throws(DatabaseError) -> JobPosition? {
        guard let spared, let floor = try spared.last(state, in: queue) else {
            return try tables.first(1, state, in: queue).first
        }
        return try spared.firstJob(state, in: queue, after: floor)
    }

    /// Drops a job, or spares it for its family. Returns false if it can do neither yet.
    @discardableResult
    private func retire(_ id: JobID) throws(DatabaseError) -> Bool {
        let job = try namedJob(id)
        if let spared, let keeper = try keeper(of: job, spared) {
            // A job that finishes later in this millisecond could sort before it, where retention no longer looks.
            guard job.rank < time.milliseconds else { return false }
            beginChange()
            try spared.add(job, of: keeper)
            return true
        }

        if job.state == .dead { try noteDropped(job, .deletedDead) }
        beginChange()
        try remove(job)
        return true
    }

    /// For whom the job has to stay. A dead job never stays for its children, because they stay for it.
    private func keeper(of job: JobRow, _ spared: SparedChildren) throws(DatabaseError) -> JobID? {
        // It blocks its sequence. Like a job that stays for its children, it has no parent to release it.
        if job.extras.contains(.sequence) { return SparedChildren.ownChildren }
        if job.extras.contains(.child), let parent = try findJob(try families.parent(of: job.id)),
            SparedChildren.areNeeded(byParentIn: parent.state)
        {
            return parent.id
        }
        guard job.extras.contains(.parent), job.state != .dead else { return nil }
        return try spared.hasChildren(job.id) ? SparedChildren.ownChildren : nil
    }

    func drop(_ id: JobID) throws(DatabaseError) {
        let job = try namedJob(id)
        beginChange()
        try remove(job)
    }

    func noteDropped(_ job: JobRow, _ cause: DroppedJob.Cause) throws(DatabaseError) {
        dropped.append(DroppedJob(id: job.id, queue: try queues.name(of: job.queue), type: job.type, cause: cause))
    }
}
