import Reactor

// The jobs of one debounce key or schedule pass the gate of a sequence (job rule: implicit sequences).
//
// Their order is that of their ids, behind the job that has been let in. So one that returns, after a restart or the
// wait for a retry, goes before the later ones without a renumbering.

extension JobMachine {
    /// For a new job, before its plan is attached. If the gate is open, it keeps its state.
    func joinImplicitSequence(new job: inout JobRow, due: WallTime) throws(DatabaseError) {
        job.extras.formUnion([.gated, .sequence])
        guard let sequences, let key = job.sequenceKey else { throw JobTables.damaged(job.id) }
        let holder = try sequences.holds?.job(holding: key)
        if try sequences.lastJob(of: key) != nil || holder != nil {
            job.state = .held
            job.rank = max(due, time).milliseconds
            job.putBehind(at: time)
            sequences.touched.add(key)
        }
        try sequences.place(implicit: job, in: key)
    }

    /// Has a job wait for its turn, whether or not it is in its sequence now. The caller writes the row.
    func putBehindGate(_ job: inout JobRow, due: WallTime) throws(DatabaseError) {
        guard let sequences, let key = job.sequenceKey else { throw JobTables.damaged(job.id) }
        try dropLimitKey(of: &job)
        if let plan = try automation.plan(of: job), plan.limit?.isSerial == true {
            try automation.deletePlan(of: job.id)
            job.extras.remove(.plan)
            if let rest = plan.withoutSerialKey {
                try automation.insert(rest, of: job.id)
                job.extras.insert(.plan)
            }
        }

        try move(&job, to: .held, at: due)
        job.putBehind(at: time)
        try sequences.place(implicit: job, in: key)
        sequences.touched.add(key)
    }

    /// For a first job that has been let in, while another is in line. The caller has read both from the table.
    func reconcileFirst(_ job: inout JobRow, before next: JobID) throws(DatabaseError) {
        if job.token.rawValue == 0 {
            guard next < job.id else { return }
            try putBehindGate(&job, due: job.stateAt)
            try tables.update(job)
        } else if job.state == .retrying || job.state == .scheduled, try isOutdated(job), try !mustFinish(job) {
            try discard(&job, as: .replaced)
        }
    }

    /// Whether a newer job with its debounce key is in line.
    func isOutdated(_ job: JobRow) throws(DatabaseError) -> Bool {
        guard job.extras.isSuperset(of: [.gated, .sequence]), job.isDebounced, let key = job.sequenceKey else {
            return false
        }
        return try sequences?.lastJob(of: key).map { $0 > job.id } ?? false
    }

    /// A sleep or a wait for a notification could hold the newer job for days, and then act on the old payload.
    private func mustFinish(_ job: JobRow) throws(DatabaseError) -> Bool {
        guard job.extras.contains(.steps) else { return false }
        guard job.isParked else { return true }
        let waits = try soundWaits(of: job.id)?.map(\.step).filter { $0.state == .waiting } ?? []
        return waits.isEmpty || waits.contains(where: \.isJoin)
    }
}

// MARK: - Jobs from before version 12

extension JobMachine {
    /// Moves the unfinished jobs of a serial key into their sequence, started ones first. Returns whether the budget
    /// did not suffice.
    @discardableResult
    func handOver(_ key: KeyTable.Key, _ budget: inout Int) throws(DatabaseError) -> Bool {
        let ids = try automation.keys.ungated(budget + 1, of: key, in: database)
        let share = ids.prefix(budget)
        var count = 0
        for id in share {
            var job = try namedJob(id)
            if try adopt(&job) { count += 1 }
        }
        budget -= share.count
        // A caller may have given the key to jobs that have no implicit sequence, and those stay.
        return ids.count > share.count && count == share.count
    }

    /// Call it before a job joins the sequence that replaces this serial key.
    func handOver(_ limit: KeyLimit, in queue: QueueID) throws(DatabaseError) {
        let key = KeyTable.Key(queue: queue, name: limit.key)
        var budget = JobLimits.jobsPerEntryMax
        if try automation.keys.row(of: key) != nil { try handOver(key, &budget) }
    }

    /// Started jobs keep their states and their serial key, under which they go on taking turns among themselves.
    /// Writes the row, or returns false if the job has no implicit sequence.
    @discardableResult
    func adopt(_ job: inout JobRow) throws(DatabaseError) -> Bool {
        guard job.implicitSequenceName != nil else { return false }
        job.extras.insert(.gated)
        if job.token.rawValue == 0 {
            try putBehindGate(&job, due: job.stateAt)
        } else if !job.givesUpPlace(in: job.state), let sequences, let key = job.sequenceKey {
            job.extras.insert(.sequence)
            try sequences.place(implicit: job, in: key)
            sequences.touched.add(key)
        }
        try tables.update(job)
        return true
    }

    /// Has `makeReady` put a restarted job behind its gate.
    func noteRestart(of job: inout JobRow) throws(DatabaseError) {
        guard machineVersion >= .gates, job.implicitSequenceName != nil else { return }
        if let limit = try automation.plan(of: job)?.limit, limit.isSerial {
            try handOver(limit, in: job.queue)
            job.extras.insert(.gated)
        }
        if job.isDebounced { job.extras.insert(.gated) }
    }
}

extension JobRow {
    var isDebounced: Bool { head.unique?.isDebounce == true }

    /// It begins with a control character, as no caller's sequence can. With the type in it, a tick of an earlier type,
    /// which no worker may take any more, holds up no later one.
    var implicitSequenceName: String? {
        if isDebounced { return head.unique.map { "\n\(type)\n\($0.key)" } }
        guard !head.$sequence else { return nil }
        return head.tags.last { $0.utf8.starts(with: ScheduleName.tagPrefix.utf8) }.map {
            Self.sequenceName(ofType: type, scheduleTag: $0)
        }
    }

    static func sequenceName(ofType type: String, scheduleTag: String) -> String { "\t\(type)\n\(scheduleTag)" }

    /// A long backoff must not stop a schedule.
    func givesUpPlace(in state: JobState) -> Bool {
        state == .retrying && ending == .failed && !extras.contains(.steps) && !isDebounced
    }

    /// Its state must be `held`, with the time at which it is due as its rank.
    mutating func putBehind(at time: WallTime) {
        extras.subtract([.overtaken, .delayed])
        extras.formUnion(stateAt > time ? [.sequence, .behind, .delayed] : [.sequence, .behind])
    }
}

extension JobPlan {
    /// Nil if nothing else is left.
    var withoutSerialKey: JobPlan? {
        var plan = self
        if plan.limit?.isSerial == true { plan.limit = nil }
        return plan == JobPlan() ? nil : plan
    }
}
