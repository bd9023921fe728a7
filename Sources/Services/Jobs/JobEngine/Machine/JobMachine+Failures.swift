import Reactor

// Feeds `QueueFailures`. Nothing here changes the tables, so it is safe for copies to track different failures.

extension JobMachine {
    /// The sample of `rebuildFailures`: queues, their jobs of each unfinished state, their completed jobs, and steps.
    private static let sampledQueuesMax = 100
    private static let sampledJobsMax = 128
    private static let sampledCompletionsMax = 1_000
    private static let sampledStepsMax = 256
    /// A scheduled job counts by itself after this many failed attempts, since the next one may be a day away.
    private static let scheduledAttemptsMin: UInt32 = 3

    func noteFailure(of job: JobRow, _ error: JobError) throws(DatabaseError) {
        let queue = try queues.name(of: job.queue)
        failures.noteFailure(
            of: job.id, try kind(of: job), in: queue, error, isFirstAttempt: job.attempt == 1,
            suffices: Self.suffices(job, failedAttempts: job.attempt))
    }

    private static func suffices(_ job: JobRow, failedAttempts: UInt32) -> Bool {
        failedAttempts >= scheduledAttemptsMin && job.isOfSchedule
    }

    /// Notes that the job has completed or reached a new step. Call it before storing the step, which can change the
    /// job's `QueueFailures.Kind`.
    func noteSuccess(of job: JobRow) throws(DatabaseError) {
        guard !failures.isEmpty else { return }
        let queue = try queues.name(of: job.queue)
        if failures.watches(type: job.type, in: queue) { failures.noteSuccess(try kind(of: job), in: queue) }
    }

    func forgetFailures(of job: JobRow) throws(DatabaseError) {
        if !failures.isEmpty { failures.forget(job.id, in: try queues.name(of: job.queue)) }
    }

    /// Rebuilds the streaks from a newly opened file, so that a restart does not make a failing queue look healthy.
    func rebuildFailures() throws(DatabaseError) {
        let failing = queues.rows.filter { $0.failed > 1 }.sorted { $0[.retrying] > $1[.retrying] }
        guard !failing.isEmpty else { return }
        let progress = try steps.latestProgress(max: Self.sampledStepsMax)
        for queue in failing.prefix(Self.sampledQueuesMax) {
            let failed = try sampleFailedJobs(in: queue.id)
            guard !failed.isEmpty else { continue }
            let completedAt = try latestCompletions(in: queue.id)
            for (job, since, error) in failed where since > completedAt[job.type, default: .zero] {
                let kind = try kind(of: job)
                if progress.contains(where: { $0.queue == queue.id && $0.kind == kind && $0.at >= since }) { continue }
                let suffices = Self.suffices(job, failedAttempts: job.attempt - (job.state == .leased ? 1 : 0))
                failures.noteFailure(of: job.id, kind, in: queue.name, error, isFirstAttempt: true, suffices: suffices)
            }
        }
    }

    /// Returns unfinished jobs whose last attempt failed, the latest last. `since` is the end of the first attempt.
    private func sampleFailedJobs(
        in queue: QueueID
    ) throws(DatabaseError) -> [(job: JobRow, since: WallTime, error: JobError)] {
        var failed: [(job: JobRow, since: WallTime, error: JobError)] = []
        for state in [JobState.retrying, .ready, .held, .leased] {
            for position in try tables.first(Self.sampledJobsMax, state, in: queue) {
                guard let job = try? findJob(position.id), job.attempt > (state == .leased ? 1 : 0) else { continue }
                let attempts = try notes.attempts(of: job.id)
                guard let last = attempts.last, last.ending == .failed, last.error?.isPoll != true else { continue }
                // The first attempt may no longer be kept.
                let since = attempts.last { $0.number == 1 }?.endedAt ?? job.enqueuedAt
                failed.append((job, since, last.error ?? JobError()))
            }
        }
        return failed.sorted { $0.job.startedAt < $1.job.startedAt }
    }

    /// Returns the time of the latest sampled completion of each job type.
    private func latestCompletions(in queue: QueueID) throws(DatabaseError) -> [String: WallTime] {
        let select = try database.prepare(
            """
            SELECT type, rank FROM jobs INDEXED BY jobs_by_state
            WHERE queue = ? AND state = ? ORDER BY rank DESC LIMIT ?
            """)
        select.bind(queue.rawValue).bind(Int(JobState.completed.rawValue)).bind(Self.sampledCompletionsMax)
        return Dictionary(try select.all { ($0.text(0), $0.time(1)) }, uniquingKeysWith: max)
    }

    private func kind(of job: JobRow) throws(DatabaseError) -> QueueFailures.Kind {
        let count = job.extras.contains(.steps) ? try steps.finishedCount(of: job.id) : nil
        return QueueFailures.Kind(type: job.type, finishedSteps: count ?? 0)
    }
}
