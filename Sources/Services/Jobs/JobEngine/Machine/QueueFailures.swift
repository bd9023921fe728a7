/// Tells a broken worker from a job that fails by itself, long before any job dies. A pure core.
///
/// Every copy of a partition keeps this in memory as it applies settlements, so a new leader knows it too.
package struct QueueFailures: Sendable {
    private struct Streak {
        /// The first job that failed since the last success.
        let first: JobID
        /// The latest error, once another job has failed too.
        var error: String?
    }

    private var streaks: [String: Streak] = [:]

    /// Characters of an error that are kept.
    private static let errorMax = 200

    /// The latest error, if at least two jobs of the queue have failed since its last success.
    package func error(of queue: String) -> String? { streaks[queue]?.error }

    mutating func noteFailure(of job: JobID, in queue: String, _ error: JobError) {
        let text = [error.kind, error.message].filter { !$0.isEmpty }.joined(separator: ": ")
        var streak = streaks[queue] ?? Streak(first: job)
        if job != streak.first || streak.error != nil {
            streak.error = String(text.prefix(Self.errorMax).map { $0.isNewline ? " " : $0 })
        }
        streaks[queue] = streak
    }

    mutating func noteSuccess(in queue: String) { if !streaks.isEmpty { streaks[queue] = nil } }

    /// A queue without jobs to run has no way to prove that its workers are well again.
    mutating func forgetIdle(among queues: QueueTable) {
        for name in streaks.keys {
            let row = queues.place(of: name).map { queues.rows[$0] }
            if [.ready, .leased, .retrying].allSatisfy({ row?[$0] ?? 0 == 0 }) { streaks[name] = nil }
        }
    }
}
