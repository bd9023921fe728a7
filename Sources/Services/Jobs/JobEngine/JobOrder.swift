import Reactor

/// The sort order of a list (job rule: pagination). Merging the pages of several partitions needs it too.
extension JobFilter {
    private enum Order {
        /// Latest first.
        case id
        /// For waiting and running jobs: the next one due comes first.
        case rank
        /// For settled jobs: the most recently settled comes first.
        case fallingRank
        /// That of a sequence.
        case place
        /// That of a limit key; see `KeyLists`.
        case key
    }

    private var order: Order {
        guard key == nil else { return .key }
        guard sequence == nil else { return .place }
        guard tag == nil, state != nil || hasEndBounds else { return .id }
        return state?.isSettled != false ? .fallingRank : .rank
    }

    /// Returns the job's position in the list.
    package func position(of job: JobSummary) -> JobPosition {
        let rank =
            switch order {
            case .id: UInt64(0)
            case .place: job.sequencePosition?.place ?? 0
            case .key: job.keyRank ?? 0
            case .rank, .fallingRank:
                job.state == .ready ? JobRank.ready(job.priority, at: job.stateAt) : job.stateAt.milliseconds
            }
        return JobPosition(rank: rank, id: job.id)
    }

    /// Whether `left` comes before `right`.
    package func isInOrder(_ left: JobPosition, _ right: JobPosition) -> Bool {
        switch order {
        case .id: left.id > right.id
        case .key: KeyLists.isInOrder(left, right)
        case .rank, .place: (left.rank, left.id) < (right.rank, right.id)
        case .fallingRank: (left.rank, left.id) > (right.rank, right.id)
        }
    }
}
