import Reactor

// Limits of queues and keys (job rules: limits, admission).
//
// A queue at its limit hands out nothing, and its jobs stay ready. A job with a key never becomes ready by itself: it
// becomes held, and `admitHeld` ends every entry by making as many ready as each key has room for. So one busy key
// does not stand in the way of others, and there is a single place where a wake-up could be missed.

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
        guard var slots = try keys.row(of: key)?.limit.concurrency else { return true }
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
        guard var row = try keys.row(of: key), try keys.room(of: key, row, at: time) > 0 else { return false }
        guard let rate = row.limit.rate else { return true }
        row.window.add(1, of: rate, at: time)
        try keys.set(row, of: key)
        return true
    }

    /// For a lease that no worker has seen: it counts against neither the queue's rate nor the key's.
    func refundLease(of job: JobRow) throws(DatabaseError) {
        if let rate = automation.rules[job.queue]?.limit.rate {
            try automation.rules.changeWindow(of: job.queue) { $0.refund(leaseAt: job.startedAt, of: rate) }
        }
        guard job.extras.contains(.limit), case let key = try automation.keys.key(of: job),
            var row = try automation.keys.row(of: key), let rate = row.limit.rate
        else { return }
        row.window.refund(leaseAt: job.startedAt, of: rate)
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

    /// Makes held jobs ready for each sequence and key whose jobs have changed.
    func admitHeld() throws(DatabaseError) {
        var budget = JobLimits.jobsPerEntryMax
        // A job that expires in either step lets in the next of its sequence. Each expiry spends some of the budget.
        repeat {
            try admitFirstOfSequences(&budget)
            for key in automation.keys.takeTouched() { try admitHeld(of: key, &budget) }
            // Making jobs ready has touched the same keys again.
            _ = automation.keys.takeTouched()
        } while sequences?.touched.isEmpty == false
        // A child that has expired may have been the last, and its parent may have a key.
        guard !families.finished.isEmpty else { return }
        try endJoins()
        try admitHeld()
    }

    private func admitHeld(of key: KeyTable.Key, _ budget: inout Int) throws(DatabaseError) {
        let keys = automation.keys
        var found = try keys.row(of: key)
        if found == nil { found = try formerRow(of: key) }
        guard var row = found else { return }
        if machineVersion >= .gates, KeyLimit.isSerial(key.name), try handOver(key, &budget) {
            row.wake = time
            return try keys.set(row, of: key)
        }

        row.window.prune(at: time)
        let room = min(try keys.room(of: key, row, at: time), JobLimits.jobsPerEntryMax)
        let ready = try keys.count(.ready, of: key, max: room)
        let heldAtFront = ready == 0 ? 0 : try keys.countHeldAtFront(of: key, max: room)
        let wanted = try turns(of: key.queue).admissions(room: room, ready: ready, heldAtFront: heldAtFront)
        let (admitted, hasMore) = try admit(wanted, of: key, &budget, keys)

        if hasMore {
            let isArranged = room == 0 ? true : try putUrgentFirst(of: key, &budget)
            let isRateFull = row.limit.rate.map { $0.count - row.window.used(at: time) <= room } ?? false
            row.wake = admitted < wanted || !isArranged ? time : isRateFull ? row.window.firstEnd : nil
        } else if try keys.count(.scheduled, through: .retrying, of: key, max: 1) > 0 {
            row.wake = nil
        } else {
            // An idle key's row stays for as long as its leases count.
            guard let end = row.window.lastEnd else { return try keys.set(nil, of: key) }
            row.wake = end
        }
        try keys.set(row, of: key)
    }

    /// Returns how many held jobs it has made ready, and whether any are left.
    private func admit(
        _ wanted: Int, of key: KeyTable.Key, _ budget: inout Int, _ keys: KeyTable
    ) throws(DatabaseError) -> (count: Int, hasMore: Bool) {
        var count = 0
        // Loop, so that further jobs make up for expired ones.
        while true {
            let share = min(wanted - count, budget)
            let held = try keys.firstHeld(share + 1, of: key)
            for id in held.prefix(share) where try admit(id) { count += 1 }
            budget -= min(share, held.count)
            if held.count <= share || count == wanted || budget == 0 { return (count, held.count > share) }
        }
    }

    /// Returns false if the job has expired, and is cancelled instead.
    private func admit(_ id: JobID) throws(DatabaseError) -> Bool {
        var job = try namedJob(id)
        // The worker of a lost lease may still report, until the job's next lease.
        guard !job.isExpired(at: time) || job.ending == .lost else {
            try discard(&job, as: .expired)
            return false
        }
        try move(&job, to: .ready, rank: JobRank.ready(job.head.priority, at: job.stateAt))
        try tables.update(job)
        return true
    }

    /// Has held jobs change places with ready ones of a lower priority (job rule: admission). Returns false if the
    /// budget did not suffice.
    private func putUrgentFirst(of key: KeyTable.Key, _ budget: inout Int) throws(DatabaseError) -> Bool {
        while let pair = try automation.keys.turns?.misplacedPair(of: key) {
            guard budget > 0 else { return false }
            budget -= 1
            guard try admit(pair.held) else { continue }
            var job = try namedJob(pair.ready)
            try move(&job, to: .held, at: job.stateAt)
            try tables.update(job)
        }
        return true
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

    /// Rebuilds the row of a key that was deleted as idle before one of its settled jobs was restarted.
    private func formerRow(of key: KeyTable.Key) throws(DatabaseError) -> KeyTable.Row? {
        guard let id = try automation.keys.firstHeld(1, of: key).first else { return nil }
        return KeyTable.Row(limit: try automation.plan(of: try namedJob(id))?.limit?.limit ?? JobLimit())
    }

    func figures(of name: String, in queue: String) throws(DatabaseError) -> JobAnswer {
        let keys = automation.keys
        guard let queueIndex = queues.index(of: queue) else { return .refused(.notFound) }
        let key = KeyTable.Key(queue: queues.rows[queueIndex].id, name: name)
        guard let row = try keys.row(of: key) else { return .refused(.notFound) }
        return .key(
            KeyFigures(
                limit: row.limit, running: try keys.count(.leased, of: key),
                waiting: try keys.count(.ready, of: key) + keys.count(.held, of: key), recent: row.window.used(at: time)
            ))
    }
}
