import Reactor

// Feeds `QueueFailures`. Nothing here changes the tables, so it is safe for copies to track different failures.

extension JobMachine {
    /// `rebuildFailures` samples at most this many queues, and this many retrying and completed jobs in each.
    private static let sampledQueuesMax = 100
    private static let sampledRetriesMax = 128
    private static let sampledCompletionsMax = 1_000

    func noteFailure(of job: JobRow, _ error: JobError, isFirstAttempt: Bool) throws(DatabaseFault) {
        let queue = queues.name(of: job.queue)
        failures.noteFailure(of: job.id, try kind(of: job), in: queue, error, isFirstAttempt: isFirstAttempt)
    }

    /// Notes that the job has completed or reached a new step. Call it before storing the step, which can change the
    /// job's `QueueFailures.Kind`.
    func noteSuccess(of job: JobRow) throws(DatabaseFault) {
        guard !failures.isEmpty else { return }
        let queue = queues.name(of: job.queue)
        if failures.watches(type: job.type, in: queue) { failures.noteSuccess(try kind(of: job), in: queue) }
    }

    func forgetFailures(of job: JobRow) {
        if !failures.isEmpty { failures.forget(job.id, in: queues.name(of: job.queue)) }
    }

    /// Rebuilds the streaks from a newly opened file, so that a restart does not make a failing queue look healthy.
    func rebuildFailures() throws(DatabaseFault) {
        let retrying = queues.rows.filter { $0[.retrying] > 1 }.sorted { $0[.retrying] > $1[.retrying] }
        for queue in retrying.prefix(Self.sampledQueuesMax) {
            let completedAt = try latestCompletions(in: queue.id)
            var failed: [(job: JobRow, error: JobError)] = []
            for position in try tables.first(Self.sampledRetriesMax, .retrying, in: queue.id) {
                guard let job = try findJob(position.id), job.ending == .failed else { continue }
                let attempts = try notes.attempts(of: job.id)
                // The first attempt may no longer be kept.
                let firstFailedAt = attempts.last { $0.number == 1 }?.endedAt ?? job.enqueuedAt
                guard firstFailedAt > completedAt[job.type, default: 0] else { continue }
                failed.append((job, attempts.last?.error ?? JobError()))
            }

            for (job, error) in failed.sorted(by: { $0.job.startedAt < $1.job.startedAt }) {
                try noteFailure(of: job, error, isFirstAttempt: true)
            }
        }
    }

    /// Returns the time of the latest sampled completion of each job type.
    private func latestCompletions(in queue: QueueID) throws(DatabaseFault) -> [String: UInt64] {
        let select = try database.prepare(
            """
            SELECT type, rank FROM jobs INDEXED BY jobs_by_state
            WHERE queue = ? AND state = ? ORDER BY rank DESC LIMIT ?
            """)
        select.bind(queue.rawValue).bind(Int(JobState.completed.rawValue)).bind(Self.sampledCompletionsMax)
        return Dictionary(try select.all { ($0.text(0), $0.uint(1)) }, uniquingKeysWith: max)
    }

    private func kind(of job: JobRow) throws(DatabaseFault) -> QueueFailures.Kind {
        let count = job.extras.contains(.steps) ? try steps?.finishedCount(of: job.id) : nil
        return QueueFailures.Kind(type: job.type, finishedSteps: count ?? 0)
    }
}
