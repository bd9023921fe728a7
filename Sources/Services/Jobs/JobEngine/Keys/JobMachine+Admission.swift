import Reactor

// Admission (job rules: admission, costs, stalled keys).
//
// A job with a key never becomes ready by itself: it becomes held, and `admitHeld` ends every entry by making as many
// ready as each key has room for. So one busy key does not stand in the way of others, and there is a single place
// where a wake-up could be missed.

extension JobMachine {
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

    /// What one key's admission has to spend, and has found.
    private struct Admission {
        let key: KeyTable.Key
        /// Before version 13 every job costs 1, and the count of jobs alone keeps to the rate.
        var allowance = RateAllowance.unlimited
        /// For jobs at the front. They do not wait for the key's ready jobs, which may in turn be waiting for them.
        var frontAllowance = RateAllowance.unlimited
        var weighsJobs = false
        /// The next held job costs more than the rate has left.
        var isShort = false
        /// The budget has sufficed.
        var isComplete = true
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
        var admission = Admission(key: key)
        if row.isPaused { admission.isComplete = try demoteExcess(of: key, row, &budget) }
        let running = try keys.running(of: key, row)
        let room = min(row.room(running: running, at: time), JobLimits.jobsPerEntryMax)
        let hasMore = try admit(into: room, row, &admission, &budget)

        if hasMore {
            if room > 0 { try putUrgentFirst(&admission, &budget) }
            let isRateFull = row.inForce.rate.map { $0.count - row.window.used(at: time) <= room } ?? false
            row.wake = !admission.isComplete ? time : isRateFull || admission.isShort ? row.window.firstEnd : nil
        } else if try keys.count(.scheduled, through: .retrying, of: key, max: 1) > 0 {
            row.wake = admission.isComplete ? nil : time
        } else {
            // An idle key's row stays for as long as its leases count.
            guard let end = row.window.lastEnd else { return try keys.set(nil, of: key) }
            row.wake = end
        }

        row.heldSince = hasMore ? try keys.places?.heldSince(of: key) : nil
        // A rewind may have left these in the future.
        row.startedAt = min(row.startedAt, time)
        row.resumedAt = min(row.resumedAt, time)
        let isFull = row.inForce.concurrency.map { running >= $0 } ?? false
        let mayStall = isFull && !row.isPaused && !KeyLimit.isSerial(key.name)
        row.stalledSince = mayStall ? row.heldSince.map { max($0, row.startedAt) } : nil
        try keys.set(row, of: key)
    }

    /// Fills the room that the key's ready jobs leave. Returns whether any held jobs are left.
    private func admit(
        into room: Int, _ row: KeyTable.Row, _ admission: inout Admission, _ budget: inout Int
    ) throws(DatabaseError) -> Bool {
        let keys = automation.keys
        let key = admission.key
        let ready = room == 0 ? 0 : try keys.count(.ready, of: key)
        if let places = keys.places, let rate = row.inForce.rate {
            admission.weighsJobs = true
            admission.frontAllowance = RateAllowance(rate, row.window, at: time)
            admission.allowance = admission.frontAllowance
            admission.allowance.reserve(try places.reservedCost(of: key, count: ready))
        }
        let heldAtFront = ready == 0 ? 0 : try keys.countHeldAtFront(of: key, max: room)
        var wanted = try turns(of: key.queue).admissions(room: room, ready: ready, heldAtFront: heldAtFront)

        // The shares grow, because a rate in tokens has room for far fewer jobs than its number says. Further jobs
        // make up for expired ones.
        var shareMax = 4
        while true {
            let share = min(wanted, budget, shareMax)
            let held = try keys.firstHeld(share + 1, of: key)
            for position in held.prefix(share) {
                let cost = try cost(of: position.id, in: admission)
                let isAtFront = position.rank == JobRank.front.milliseconds
                // Later jobs wait too, or cheap ones would starve this one.
                admission.isShort = !(isAtFront ? admission.frontAllowance : admission.allowance).covers(cost)
                if admission.isShort { return true }
                budget -= 1
                guard try admit(position.id) else { continue }
                wanted -= 1
                admission.allowance.reserve(cost)
                admission.frontAllowance.reserve(cost)
            }

            guard held.count > share else { return false }
            if wanted > 0, budget == 0 { admission.isComplete = false }
            if wanted == 0 || budget == 0 { return true }
            shareMax = min(4 * shareMax, JobLimits.jobsPerEntryMax)
        }
    }

    private func cost(of id: JobID, in admission: Admission) throws(DatabaseError) -> Int {
        admission.weighsJobs ? try automation.keys.cost(of: id) : 1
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

    /// Has held jobs change places with ready ones of a lower priority. If the urgent job costs more, several ready
    /// ones may have to make way for it.
    private func putUrgentFirst(_ admission: inout Admission, _ budget: inout Int) throws(DatabaseError) {
        while let pair = try automation.keys.turns?.misplacedPair(of: admission.key) {
            guard budget > 0 else {
                admission.isComplete = false
                return
            }
            budget -= 1
            var allowance = admission.allowance
            allowance.release(try cost(of: pair.ready, in: admission))
            let cost = try cost(of: pair.held, in: admission)
            if allowance.covers(cost) {
                guard try admit(pair.held) else { continue }
                allowance.reserve(cost)
            } else {
                admission.isShort = true
            }

            admission.allowance = allowance
            var job = try namedJob(pair.ready)
            try demote(&job)
        }
    }

    /// Holds the key's last ready jobs again, until the others fit its numbers. Returns false if the budget did not
    /// suffice. A lease checks the numbers too, so no job starts because of that.
    @discardableResult
    func demoteExcess(of key: KeyTable.Key, _ row: KeyTable.Row, _ budget: inout Int) throws(DatabaseError) -> Bool {
        let keys = automation.keys
        var ready = try keys.count(.ready, of: key)
        guard ready > 0, let places = keys.places else { return true }
        let room = row.room(running: try keys.running(of: key, row), at: time)
        var allowance = RateAllowance(row.inForce.rate, row.window, at: time)
        allowance.reserve(try places.reservedCost(of: key, count: ready))

        while ready > room || allowance.isOverdrawn, let id = try keys.turns?.lastReady(of: key)?.id {
            guard budget > 0 else { return false }
            budget -= 1
            ready -= 1
            allowance.release(try keys.cost(of: id))
            var job = try namedJob(id)
            try demote(&job)
        }
        return true
    }

    /// A ready job is held again, with the time at which it fell due.
    func demote(_ job: inout JobRow) throws(DatabaseError) {
        try move(&job, to: .held, at: job.stateAt)
        try tables.update(job)
    }

    /// Rebuilds the row of a key that was deleted as idle before one of its settled jobs was restarted.
    private func formerRow(of key: KeyTable.Key) throws(DatabaseError) -> KeyTable.Row? {
        guard let id = try automation.keys.firstHeld(1, of: key).first?.id else { return nil }
        let limit = try automation.plan(of: try namedJob(id))?.limit?.limit ?? JobLimit()
        return try automation.keys.newRow(limit, of: key)
    }
}
