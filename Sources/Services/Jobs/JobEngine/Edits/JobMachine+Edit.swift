import Reactor

// An edit rewrites or deletes one row, and corrects the job's size. The job keeps its state and its place, so nothing
// starts (job rule: edits).

extension JobMachine {
    private enum EditOutcome {
        case done(undo: JobEdit.Change, growth: Int)
        case refused(JobRefusal)
    }

    func perform(_ edit: JobEdit) throws(DatabaseError) -> JobAnswer {
        guard machineVersion >= .gates else { return .refused(.awaitsFinish) }
        guard var job = try findJob(edit.id) else { return .refused(.notFound) }
        guard job.state != .leased, job.state != .completed || machineVersion >= .overrides else {
            return .refused(.runsOrHasCompleted)
        }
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
            try countEdit(of: &job)
            if edit.change.step != nil { job.extras.insert(.steps) }
            try tables.update(job)
            return .edited(count: count + 1, undo: undo)
        }
    }

    /// The caller writes the job's row.
    func countEdit(of job: inout JobRow) throws(DatabaseError) {
        if editCounting == nil {
            editCounting = try database.prepare(
                "INSERT INTO edits VALUES (?1, 1, ?2) ON CONFLICT (job) DO UPDATE SET count = count + 1, time = ?2")
        }
        try editCounting?.bind(job.id.rawValue).bind(time).run()
        job.extras.insert(.edited)
    }

    func editHistory(of job: JobRow) throws(DatabaseError) -> EditHistory? {
        guard job.extras.contains(.edited) else { return nil }
        let select = try database.prepare("SELECT count, time FROM edits WHERE job = ?").bind(job.id.rawValue)
        return try select.first { $0.hasSize(0) ? EditHistory(count: $0.int(0), lastAt: $0.time(1)) : nil } ?? nil
    }

    func deleteEditHistory(of id: JobID) throws(DatabaseError) {
        try database.prepare("DELETE FROM edits WHERE job = ?").bind(id.rawValue).run()
        try ForgottenSteps(database, of: id).delete(from: 0)
    }

    /// The worker of a lost lease may only be slow, and its report would be about the job as it was. So the job gets a
    /// token that no worker has.
    func revokeLostLease(of job: inout JobRow, number: UInt64) {
        if job.ending == .lost, job.token.rawValue != 0 { job.token = JobToken(rawValue: number) }
    }

    /// A completed or cancelled job's size is part of its queue's `settledBytes`.
    private func resize(_ job: inout JobRow, by growth: Int) throws(DatabaseError) {
        let queueIndex = try queues.index(of: job.queue)
        try spared?.noteGrowth(of: job, by: growth)
        queues[queueIndex].remove(job)
        job.size += growth
        queues[queueIndex].add(job)
    }

    /// A refusal changes nothing.
    private func rewrite(_ change: JobEdit.Change, of job: JobRow, _ payload: [UInt8]) throws(DatabaseError)
        -> EditOutcome
    {
        if let name = change.step { return try rewriteStep(name, change, of: job) }
        let given = change.json ?? []
        let new = FollowUpPayload(payload, tags: job.head.tags)?.replacingOwn(with: given) ?? given
        try tables.replacePayload(of: job.id, with: new)
        return .done(undo: .payload(payload), growth: new.count - payload.count)
    }

    private func rewriteStep(_ name: String, _ change: JobEdit.Change, of job: JobRow) throws(DatabaseError)
        -> EditOutcome
    {
        guard try !hasDamagedSteps(job.id) else { return .refused(.damagedSteps) }
        let forgotten = ForgottenSteps(database, of: job.id)
        guard let old = try steps.result(name, of: job.id) else {
            guard let result = change.json, var row = try forgotten.row(name) else {
                let isWait = try steps.waits(of: job.id).contains { $0.step.isNamed(name) }
                return .refused(isWait ? .editsWait : .noSuchResult)
            }
            row.step.result = result
            guard try hasRoom(in: job, forBytes: row.step.size, isNewStep: true) else { return .refused(.tooManySteps) }
            try steps.save(row)
            try forgotten.delete(name)
            return .done(undo: .forget(step: name), growth: row.step.size)
        }
        guard try !includesSpawn([old], of: job) else { return .refused(.editsSpawn) }

        // Without a result, the undo would forget the step.
        let undo = JobEdit.Change.result(old.step.result ?? Array("null".utf8), step: name)
        guard let result = change.json else {
            try steps.delete(old)
            try forgotten.add(old)
            return .done(undo: undo, growth: -old.step.size)
        }
        var row = old
        row.step.result = result
        let growth = row.step.size - old.step.size
        guard try hasRoom(in: job, forBytes: growth, isNewStep: false) else { return .refused(.tooManySteps) }
        try steps.save(row)
        return .done(undo: undo, growth: growth)
    }

    private func hasRoom(in job: JobRow, forBytes growth: Int, isNewStep: Bool) throws(DatabaseError) -> Bool {
        let totals = try steps.totals(of: job.id)
        return (!isNewStep || totals.count < JobLimits.stepsMax)
            && (growth <= 0 || totals.bytes + growth <= stepBytesMax)
    }
}
