import Reactor

// What jobs have logged, and how long they have waited and run (job rules: logs, times).

extension JobMachine {
    /// Call it before the request that has brought the lines is applied. It never changes that request's answer.
    func appendLog(_ batch: LineBatch?, of id: JobID, _ token: JobToken) throws(DatabaseError) {
        guard let batch, let logs, var job = try findJob(id), job.token == token, token.rawValue != 0 else { return }
        let before = try retainedLogBytes(of: job)
        guard try logs.append(batch, to: job) else { return }

        beginChange()
        if job.extras.insert(.logged).inserted { try tables.update(job) }
        let growth = try retainedLogBytes(of: job) - before
        if growth != 0 { queues[try queues.index(of: job.queue)].settledBytes += growth }
    }

    /// The bytes of the job's log that count in its queue's `settledBytes`. They are not part of `JobRow.size`, which
    /// the checks of steps compare.
    func retainedLogBytes(of job: JobRow) throws(DatabaseError) -> Int {
        guard job.extras.contains(.logged), job.state == .completed || job.state == .cancelled else { return 0 }
        return try logs?.bytes(of: job.id) ?? 0
    }

    func log(of id: JobID, from start: Int) throws(DatabaseError) -> JobAnswer {
        guard let job = try findJob(id), let logs else { return .refused(.notFound) }
        return .log(try logs.page(of: job, from: start))
    }

    /// For a ready job that is about to start. The rank of one at the front holds no time.
    func noteWait(of job: JobRow) throws(DatabaseError) {
        guard job.rank != JobRank.front.milliseconds else { return }
        try note(.wait, since: job.stateAt, of: job)
    }

    /// For a run that its worker has ended. Nobody knows how long one has taken whose lease was lost.
    func noteRun(of job: JobRow) throws(DatabaseError) { try note(.run, since: job.startedAt, of: job) }

    private func note(_ kind: TimeSample.Kind, since start: WallTime, of job: JobRow) throws(DatabaseError) {
        let queue = try queues.name(of: job.queue)
        samples.append(TimeSample(kind, time.since(start), queue: queue, type: job.type))
    }
}
