package import Reactor

/// A job's state as a caller saw it. A retry that names it is safe to repeat: it cannot skip the job's next wait too.
package struct SeenState: Hashable, Sendable {
    package let state: JobState
    /// The job's `JobSummary.shownAt`. Nil compares only the state.
    package let at: WallTime?

    package init(_ state: JobState, at: WallTime?) {
        self.state = state
        self.at = at
    }

    package func matches(_ job: JobSummary) -> Bool { job.state == state && (at == nil || at == job.shownAt) }
}

extension JobSummary {
    /// `stateAt` as answers give it. The rank of a job at the front of its queue holds no time.
    package var shownAt: WallTime { stateAt == JobRank.front ? enqueuedAt : stateAt }
}
