import Reactor

// An edit rewrites or deletes one row, and corrects the job's size. The job keeps its state and its place, so nothing
// starts (Job rule 107). Edits are rare, so their statements are not kept.

extension JobMachine {
    private enum EditOutcome {
        case done(undo: JobEdit.Change, growth: Int)
        case refused(JobRefusal)
    }

    func perform(_ edit: JobEdit) throws(DatabaseFault) -> JobAnswer {
        guard rules >= .gates else { return .refused(.awaitsFinish) }
        guard var job = try findJob(edit.id) else { return .refused(.notFound) }
        guard job.state != .leased, job.state != .completed else { return .refused(.runsOrHasCompleted) }
        let count = try editHistory(of: job)?.count ?? 0
        guard edit.expectedCount ?? count == count else { return .refused(.editedMeanwhile) }
        guard try automation.plan(of: job)?.message == nil else { return .refused(.editsMessage) }
        // A job that has lost a step is marked by its lost payload, and a new one would let it run.
        guard let payload = try tables.payload(of: job.id) else { return .refused(.damagedPayload) }

        switch try rewrite(edit.change, of: job, payload) {
        case .refused(let refusal): return .refused(refusal)
        case .done(let undo, let growth):
            revokeLostLease(of: &job, number: beginChange())
            try resize(&job, by: growth)
            job.extras.insert(.edited)
            if edit.change.step != nil { job.extras.insert(.steps) }
            try tables.update(job)
            let save = try database.prepare("INSERT OR REPLACE INTO edits VALUES (?, ?, ?)")
            try save.bind(job.id.rawValue).bind(count + 1).bind(time).run()
            return .edited(count: count + 1, undo: undo)
        }
    }

    func editHistory(of job: JobRow) throws(DatabaseFault) -> EditHistory? {
        guard job.extras.contains(.edited) else { return nil }
        let select = try database.prepare("SELECT count, time FROM edits WHERE job = ?").bind(job.id.rawValue)
        return try select.first { $0.hasSize(0) ? EditHistory(count: $0.int(0), lastAt: $0.time(1)) : nil } ?? nil
    }

    func deleteEditHistory(of id: JobID) throws(DatabaseFault) {
        try database.prepare("DELETE FROM edits WHERE job = ?").bind(id.rawValue).run()
    }

    /// The worker of a lost lease may only be slow, and its report would be about the job as it was. So the job gets a
    /// token that no worker has.
    func revokeLostLease(of job: inout JobRow, number: UInt64) {
        if job.ending == .lost, job.token.rawValue != 0 { job.token = JobToken(rawValue: number) }
    }

    /// A cancelled job's size is part of its queue's `settledBytes`.
    private func resize(_ job: inout JobRow, by growth: Int) throws(DatabaseFault) {
        let queueIndex = queues.index(of: job.queue)
        try spared?.noteGrowth(of: job, by: growth)
        queues[queueIndex].remove(job)
        job.size += growth
        queues[queueIndex].add(job)
    }

    /// A refusal changes nothing.
    private func rewrite(_ change: JobEdit.Change, of job: JobRow, _ payload: [UInt8]) throws(DatabaseFault)
        -> EditOutcome
    {
        if let name = change.step { return try rewriteStep(name, change, of: job) }
        let given = change.json ?? []
        let new = FollowUpPayload(payload, of: job)?.replacingOwn(with: given) ?? given
        try tables.replacePayload(of: job.id, with: new)
        return .done(undo: .payload(payload), growth: new.count - payload.count)
    }

    private func rewriteStep(_ name: String, _ change: JobEdit.Change, of job: JobRow) throws(DatabaseFault)
        -> EditOutcome
    {
        guard try !hasDamagedSteps(job.id) else { return .refused(.damagedSteps) }
        guard let old = try steps.result(name, of: job.id) else {
            guard case .restore(let result, _, let number) = change else {
                let isWait = try steps.waits(of: job.id).contains { $0.step.isNamed(name) }
                return .refused(isWait ? .editsWait : .noSuchResult)
            }
            let step = JobStep(name: name, state: .done, at: time, result: result)
            return try save(StepRow(job: job.id, number: min(number, last.number), step: step), over: nil)
        }
        guard try !includesSpawn([old], of: job) else { return .refused(.editsSpawn) }

        guard case .forget = change else {
            var row = old
            row.step.result = change.json
            return try save(row, over: old)
        }
        try steps.delete(old)
        return .done(undo: old.restoration, growth: -old.step.size)
    }

    private func save(_ row: StepRow, over old: StepRow?) throws(DatabaseFault) -> EditOutcome {
        let growth = row.step.size - (old?.step.size ?? 0)
        let totals = try steps.totals(of: row.job)
        guard old != nil || totals.count < JobLimits.stepsMax,
            growth <= 0 || totals.bytes + growth <= JobLimits.stepBytesMax
        else { return .refused(.tooManySteps) }
        try steps.save(row)

        guard let old else { return .done(undo: .forget(step: row.step.name), growth: growth) }
        return .done(undo: old.step.result.map { .result($0, step: old.step.name) } ?? old.restoration, growth: growth)
    }
}

extension StepRow {
    fileprivate var restoration: JobEdit.Change { .restore(step.result, step: step.name, number: number) }
}
