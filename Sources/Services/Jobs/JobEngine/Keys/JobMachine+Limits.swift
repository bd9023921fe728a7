import Reactor

// Limits of queues and keys (job rule: limits). A queue at its limit hands out nothing, and its jobs stay ready. A key
// at its limit keeps its jobs held; see `admitHeld`.

extension JobMachine {
    func setRules(_ name: String, _ change: RulesChange) throws(DatabaseError) -> JobAnswer {
        guard let queueIndex = try findOrAddQueue(name) else { return .refused(.tooManyQueues) }
        beginChange()
        let queue = queues.rows[queueIndex]
        try automation.rules.set(change.applied(to: automation.rules[queue.id] ?? QueueRules()), of: queue, at: time)
        return .queues([try figures(queueIndex)])
    }

    /// Gives a queue the rules that come with its first message or schedule.
    func adopt(_ rules: QueueRules?, for queueIndex: Int) throws(DatabaseError) {
        let queue = queues.rows[queueIndex]
        let table = automation.rules
        guard let rules, table[queue.id]?.takesMessages != true else { return }
        beginChange()
        try table.set(table[queue.id].map(RulesChange(rules, [.messages]).applied) ?? rules, of: queue, at: time)
    }

    func turns(of queue: QueueID) throws(DatabaseError) -> Turns {
        let isStrict = machineVersion >= .strictTurns
        guard !automation.rules.rows.isEmpty, let row = automation.rules.rows[queue] else {
            return Turns(isStrict: isStrict)
        }
        let counts = try queues.rows[queues.index(of: queue)]
        return Turns(row.setup.rules, row.window, counts: counts, isStrict: isStrict, at: time)
    }

    /// Reads which of a queue's ready jobs may start. The answer holds until one of its jobs changes.
    func line(of queue: QueueID) throws(DatabaseError) -> Turns.Line {
        let turns = try turns(of: queue)
        let frontCount = try tables.countAtFront(of: queue, max: turns.frontCountMax)
        guard machineVersion >= .strictOrder, let length = turns.lineLength else {
            return turns.line(frontCount: frontCount)
        }
        return turns.line(frontCount: frontCount, first: try tables.first(length, .ready, in: queue))
    }

    /// Whether the concurrencies of its queue and its key let a ready or held job run out of turn. Jobs at the front
    /// count as running, also in a queue that is not ordered, since they may be between two steps.
    func hasSlot(for job: JobRow) throws(DatabaseError) -> Bool {
        let turns = try turns(of: job.queue)
        let frontCount = try tables.countAtFront(of: job.queue, max: turns.freeSlots ?? 0)
        guard turns.hasSlot(rank: job.rank, frontCount: frontCount) else { return false }
        guard job.extras.contains(.limit) else { return true }
        let keys = automation.keys
        let key = try keys.key(of: job)
        guard var slots = try keys.row(of: key)?.inForce.concurrency else { return true }
        if job.rank != JobRank.front.milliseconds {
            // Version 7 takes all ready jobs of the key for jobs at the front, even the late one itself.
            let ready =
                machineVersion >= .strictOrder
                ? try keys.countReadyAtFront(of: key, max: slots) : try keys.count(.ready, of: key, max: slots)
            slots -= try ready + keys.countHeldAtFront(of: key, max: slots)
        }
        return try keys.count(.leased, of: key) < slots
    }

    /// Counts a lease against the job's key. Returns false if the key has lost its room since the job became ready.
    func takeSlot(for job: JobRow) throws(DatabaseError) -> Bool {
        guard job.extras.contains(.limit) else { return true }
        let keys = automation.keys
        let key = try keys.key(of: job)
        guard var row = try keys.row(of: key), row.room(running: try keys.running(of: key, row), at: time) > 0 else {
            return false
        }
        if let rate = row.inForce.rate {
            let cost = try keys.cost(of: job.id)
            guard RateAllowance(rate, row.window, at: time).covers(cost) else { return false }
            row.window.add(cost, of: rate, at: time)
        }
        row.startedAt = time
        if row.inForce.rate != nil || machineVersion >= .overrides { try keys.set(row, of: key) }
        return true
    }

    /// For a lease that has done no work: it counts against neither the queue's rate nor the key's (job rule: refunds).
    func refundLease(of job: JobRow) throws(DatabaseError) {
        // The refund must not cancel a later start, if this one has left the window or began under another rate.
        func counts(against rate: JobRate, setAt: WallTime?) -> Bool {
            machineVersion < .overrides || (job.startedAt + rate.per >= time && setAt ?? .zero <= job.startedAt)
        }
        if let setup = automation.rules.rows[job.queue]?.setup, let rate = setup.rules.limit.rate,
            counts(against: rate, setAt: setup.updatedAt)
        {
            try automation.rules.changeWindow(of: job.queue) { $0.refund(1, leasedAt: job.startedAt, of: rate) }
        }
        guard job.extras.contains(.limit), case let key = try automation.keys.key(of: job),
            var row = try automation.keys.row(of: key), let rate = row.inForce.rate,
            counts(against: rate, setAt: row.override?.changedAt)
        else { return }
        row.window.refund(try automation.keys.cost(of: job.id), leasedAt: job.startedAt, of: rate)
        try automation.keys.set(row, of: key)
    }

    /// Reopens the queues and keys whose rate limits have room again. Returns whether there may be more.
    func reopenRates() throws(DatabaseError) -> Bool {
        let open = automation.rules.throttled.filter { $0.value <= time }.keys
        let keys = try automation.keys.due(JobLimits.jobsPerEntryMax, at: time)
        if !open.isEmpty || !keys.isEmpty { beginChange() }
        for queue in open { try automation.rules.changeWindow(of: queue) { $0.prune(at: time) } }
        for key in keys { automation.keys.touch(key) }
        return keys.count == JobLimits.jobsPerEntryMax
    }

    /// Clears all rate windows after a rewind. Otherwise recent leases would count until the time had caught up.
    func resetRates() throws(DatabaseError) {
        for queue in automation.rules.rows.keys { try automation.rules.changeWindow(of: queue) { $0 = RateWindow() } }
        try automation.keys.reset(in: database)
    }

    /// Returns the job of another key that goes before this one: that with the earliest turn (job rule: fair turns).
    /// The caller then gives this job the first turn, so it is passed only once.
    func passer(of job: JobRow, types: [String]) throws(DatabaseError) -> JobRow? {
        let keys = automation.keys
        guard job.extras.contains(.limit), job.rank != JobRank.front.milliseconds,
            let turns = keys.turns, automation.rules[job.queue]?.isOrdered != true,
            let id = try turns.next(in: job.queue, types: types), id != job.id
        else { return nil }
        let other = try namedJob(id)
        guard other.state == .ready else { throw JobTables.damaged(id) }
        return try keys.key(of: job) == keys.key(of: other) ? nil : other
    }

    /// Returns the job that starts in the turn of this one: the one of its key with the earliest place
    /// (job rule: places). Nil if that is this job.
    func predecessor(of job: JobRow, types: [String]) throws(DatabaseError) -> (job: JobRow, turn: UInt64)? {
        let keys = automation.keys
        guard job.extras.contains(.limit), job.rank != JobRank.front.milliseconds, let places = keys.places,
            !isOrdered(job.queue), let found = try places.earliest(beside: job, of: keys.key(of: job), types: types),
            found.id != job.id
        else { return nil }
        let other = try namedJob(found.id)
        guard other.state == .ready else { throw JobTables.damaged(found.id) }
        return (other, found.turn)
    }
}
