package import Cluster
package import Raft
package import Reactor

/// Work that a `JobReplica` gives its `JobDatabase`. Tasks run in order.
package enum JobTask: Sendable {
    case write(RaftWrite)
    /// Entries up to this one are committed.
    case apply(LogIndex)
    /// No member needs entries up to this one any more.
    case release(LogIndex)
    case read(ticket: UInt64, JobRead)
    /// With `allowsSnapshot`, it finds no entries if a snapshot is much smaller than they are.
    case fetch(RaftFetch, allowsSnapshot: Bool)
    /// Runs when the probe's entry is applied. It is skipped if the copy is already past that entry.
    case checksum(StateProbe)
    /// Once a second. A leader gives its time, to learn whether there are jobs to drop.
    case tidy(time: WallTime?)
}

package enum JobRead: Sendable {
    case query(JobQuery)
    /// Answers a lease that would find nothing, which spares all copies a write.
    case probe(LeaseRequest, id: WriteID?)
    /// Says whether a lease would find anything.
    case look(LeaseRequest)
}

/// The results of a batch of tasks.
package struct JobResults: Sendable {
    /// The answers to the applied commands.
    package var answers: [(position: LogPosition, answer: JobAnswer)] = []
    /// A nil answer means that a probe found jobs to lease.
    package var reads: [(ticket: UInt64, answer: JobAnswer?)] = []
    package var fetched: [(member: RaftMember, entries: [RaftEntry])] = []
    package var ready: [ReadyJobs] = []
    package var dropped: [DroppedJob] = []
    package var ended: [JobID] = []
    package var samples: [TimeSample] = []
    /// The index of a queue that has jobs to drop.
    package var retentionCursor: Int?
    /// `next` is where the next checksum should begin.
    package var checksum: (value: StateChecksum, next: JobID)?
    package var status = JobDatabaseStatus()
    /// The last write among the tasks. Tell the replica once the transaction is on the disk.
    package var write: UInt64?
    /// If false, the transaction may stay open: it has only applied entries that the log already has
    /// (job rule: commits).
    package var needsCommit = false
    /// Entries were stored and applied in the same transaction, so their results must wait for the commit.
    package var awaitsCommit = false

    /// Whether these results are worth waking the loop for before the commit finishes.
    var isAwaited: Bool { !answers.isEmpty || !reads.isEmpty || !fetched.isEmpty || !ready.isEmpty }
}

/// A copy's progress.
package struct JobDatabaseStatus: Sendable {
    package var applied = LogIndex.zero
    /// Entries up to this one are deleted.
    package var base = LogIndex.zero
    /// The time of the last entry.
    package var time = WallTime.zero
    /// When the next waiting job becomes ready.
    package var nextReady: WallTime?
    package var nextLeaseEnd: WallTime?
    /// The partition has, or once had, a job or a queue.
    package var isUsed = false
    package var automation = AutomationStatus()
    package var failures = QueueFailures()
    /// See `JobMachine.waitCounts`.
    package var waitCounts: [String: UInt64] = [:]
    /// The rows of the durable databases that have been queried.
    var databases: [UInt8: DurableTables.Row] = [:]
    var machineVersion = MachineVersion.families
}
