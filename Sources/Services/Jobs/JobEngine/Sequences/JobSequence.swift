package import Reactor

/// Jobs of one queue and sequence start in the order of their enqueue, each once the one before has ended
/// (job rule: sequences).
package struct JobSequence: Hashable, Sendable {
    package static let keyBytesMax = 256

    package var key: String
    /// If the job dies, it stays first until it is retried or deleted.
    package var blocksOnDeath: Bool

    /// Stands in for the sequence of a debounce key or a schedule, whose name no caller sees
    /// (job rule: implicit sequences).
    package static let implicit = JobSequence(key: "")

    package init(key: String, blocksOnDeath: Bool = false) {
        self.key = key
        self.blocksOnDeath = blocksOnDeath
    }
}

/// Where a job stands in its sequence.
package struct SequencePosition: Hashable, Sendable {
    package var sequence: JobSequence
    /// It sorts the jobs of a sequence. Nil once the sequence has gone on without this job.
    package var place: UInt64?
    /// The first job of the sequence, while this one waits behind it.
    package var behind: JobID?

    package var isImplicit: Bool { sequence == .implicit }
    package var isOvertaken: Bool { place == nil && !isImplicit }

    package init(_ sequence: JobSequence, place: UInt64? = nil, behind: JobID? = nil) {
        self.sequence = sequence
        self.place = place
        self.behind = behind
    }
}

/// A sequence in which jobs wait, or that a dead job blocks.
package struct WaitingSequence: Hashable, Sendable {
    package var first: FoundJob
    /// The number of jobs behind it.
    package var waiting: Int
    /// Since when the first job is dead, or holds up a job that is due. A wait between its steps begins this anew.
    package var since: WallTime
}

package struct SequenceOverview: Hashable, Sendable {
    package static let oldestMax = 10

    /// The jobs of a queue that wait behind another.
    package var waiting: Int
    /// Blocked sequences come first.
    package var oldest: [WaitingSequence]
}
