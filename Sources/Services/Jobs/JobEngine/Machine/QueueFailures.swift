import Reactor

/// Distinguishes a broken handler from a single failing job, long before any job dies. A pure core.
///
/// Failures are judged for each kind of work, so that sound job types and sound steps cannot hide a broken one. Every
/// copy of a partition keeps this in memory as it applies settlements, so a new leader knows it too.
package struct QueueFailures: Sendable {
    struct Kind: Equatable {
        let type: String
        let finishedSteps: Int
    }

    /// The failures of one kind since its last success.
    private struct Streak {
        let kind: Kind
        /// The latest jobs that have failed and may still run.
        var jobs: [JobID]
        /// The latest error. Nil until two different jobs have failed their first attempt, or one suffices.
        var error: (kind: String, whole: String)?
    }

    /// The streaks of each queue, with the most recently failed one last.
    private var streaks: [String: [Streak]] = [:]

    private static let streaksMax = 64
    private static let jobsMax = 8

    var isEmpty: Bool { streaks.isEmpty }

    /// Names the failing work of a queue and its latest error. Nil if no kind of work keeps failing.
    ///
    /// - Parameter isBrief: give only the error's class.
    package func summary(of queue: String, isBrief: Bool = false) -> String? {
        let failing = streaks[queue, default: []].filter { $0.error != nil }
        guard let latest = failing.last, let error = isBrief ? latest.error?.kind : latest.error?.whole else {
            return nil
        }
        let steps = latest.kind.finishedSteps
        let others = Set(failing.map(\.kind.type)).count - 1

        var text = "type \(latest.kind.type)"
        if steps > 0 { text += " after \(steps) \(steps == 1 ? "step" : "steps")" }
        if others > 0 { text += " and \(others) more" }
        return error.isEmpty ? text : "\(text), latest error: \(error)"
    }

    func watches(type: String, in queue: String) -> Bool { streaks[queue]?.contains { $0.kind.type == type } == true }

    /// - Parameter suffices: the job needs no second one, provided that its streak has lasted since its first attempt.
    mutating func noteFailure(
        of job: JobID, _ kind: Kind, in queue: String, _ error: JobError, isFirstAttempt: Bool, suffices: Bool
    ) {
        var all = streaks[queue] ?? []
        var streak = all.firstIndex { $0.kind == kind }.map { all.remove(at: $0) } ?? Streak(kind: kind, jobs: [])
        guard isFirstAttempt || streak.error != nil || (suffices && streak.jobs.contains(job)) else { return }

        streak.jobs = streak.jobs.filter { $0 != job }.suffix(Self.jobsMax - 1) + [job]
        if streak.jobs.count > 1 || streak.error != nil || suffices {
            streak.error = (
                ForeignText.error(error.kind, message: ""), ForeignText.error(error.kind, message: error.message)
            )
        }
        all.append(streak)
        if all.count > Self.streaksMax { all.remove(at: all.firstIndex { $0.error == nil } ?? 0) }
        streaks[queue] = all
    }

    mutating func noteSuccess(_ kind: Kind, in queue: String) { removeStreaks(of: queue) { $0.kind == kind } }

    /// Removes a job that will not run soon. A streak ends with its last job, since no retry is left to end it.
    mutating func forget(_ job: JobID, in queue: String) {
        while let index = streaks[queue]?.firstIndex(where: { $0.jobs.contains(job) }) {
            streaks[queue]?[index].jobs.removeAll { $0 == job }
            removeStreaks(of: queue, where: \.jobs.isEmpty)
        }
    }

    private mutating func removeStreaks(of queue: String, where isOver: (Streak) -> Bool) {
        streaks[queue]?.removeAll(where: isOver)
        if streaks[queue]?.isEmpty == true { streaks[queue] = nil }
    }
}
