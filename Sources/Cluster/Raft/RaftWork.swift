/// A member's term and vote. They must be on disk before any message reveals them (Raft, figure 2: persistent state).
package struct RaftHardState: Hashable, Sendable {
    /// The latest term that the member knows.
    package var term: Term
    /// The candidate that it voted for in that term.
    package var vote: RaftMember?

    package init(term: Term = .zero, vote: RaftMember? = nil) {
        self.term = term
        self.vote = vote
    }
}

/// The state that a member loads from its store at startup.
package struct RaftInitialState: Sendable {
    package var hardState: RaftHardState
    /// The terms of the entries that are kept.
    package var log: LogOutline
    /// The last entry that is in the machine.
    package var applied: LogIndex
    /// The members as of `applied`, then those of each later entry that changes them, in order.
    package var members: [RaftMembersRecord]

    /// The state of a joining member. The leader sends it everything it needs.
    package static let nothing = RaftInitialState(members: [RaftMembersRecord(.none, since: .zero)])

    package init(
        hardState: RaftHardState = RaftHardState(), log: LogOutline = LogOutline(), applied: LogIndex = .zero,
        members: [RaftMembersRecord]
    ) {
        self.hardState = hardState
        self.log = log
        self.applied = applied
        self.members = members
    }
}

/// The members of a group from one entry on.
package struct RaftMembersRecord: Hashable, Sendable {
    package let members: RaftMembers
    /// The entry that says so.
    package let since: LogIndex

    package init(_ members: RaftMembers, since: LogIndex) {
        self.members = members
        self.since = since
    }
}

/// The work that the shell must do after an input to `RaftCore`. The parts are independent and may run in any order: if
/// a message depends on a write, the core holds it back until the write is done.
package struct RaftWork: Hashable, Sendable {
    /// For the storage thread, which does writes in order.
    package var write: RaftWrite?
    package var messages: [RaftEnvelope] = []
    /// Entries up to here are committed: apply those that are not. Nil: no more than before.
    package var committed: LogIndex?
    package var reads: RaftReads?
    /// Entries to read from the store, for a follower that is behind. Answer with `fetched`.
    package var fetches: [RaftFetch] = []
    /// Members that need a snapshot, as the log no longer goes back far enough. Answer with `snapshotEnded`.
    package var snapshots: [RaftMember] = []
    /// Another term, leader or role. Nil: as before.
    package var softState: RaftSoftState?
    /// For the log, loudly: only a disk that forgot what it had kept brings these about.
    package var faults: [RaftFault] = []

    package init() {}
}

/// To be done in one transaction, or in one with writes that follow; then call `handleWriteSynced`.
package struct RaftWrite: Hashable, Sendable {
    /// Rises with each write.
    package let number: UInt64
    /// Replaces the stored one. Nil: it stays.
    package var hardState: RaftHardState?
    /// They replace everything in the store from the first one's index on.
    package var entries: [RaftEntry] = []
    /// Entries up to here may be applied in the transaction that keeps them: nobody else has to have them.
    package var committed: LogIndex
    /// Nobody follows, so applied entries needn't be kept: only `applied`, their term, and the members.
    package var isForMachineAlone = false

    package init(number: UInt64, committed: LogIndex) {
        self.number = number
        self.committed = committed
    }
}

package struct RaftEnvelope: Hashable, Sendable {
    package let to: RaftMember
    package let message: RaftMessage

    package init(to: RaftMember, _ message: RaftMessage) {
        self.to = to
        self.message = message
    }
}

/// Reads that may be answered once the machine has applied `index`: this node led when they came (Raft §8).
package struct RaftReads: Hashable, Sendable {
    /// The tickets up to this one.
    package let through: UInt64
    package let index: LogIndex

    package init(through: UInt64, index: LogIndex) {
        self.through = through
        self.index = index
    }
}

package struct RaftFetch: Hashable, Sendable {
    package let member: RaftMember
    package let first: LogIndex
    package let last: LogIndex
    /// Stop before the entry that would go beyond it, but fetch at least one.
    package let bytesMax: Int
}

/// This member's view of the current leadership.
package struct RaftSoftState: Hashable, Sendable {
    package let term: Term
    package let role: RaftRole
    /// This member itself if `role` is `leader`. Nil: nobody, or not known yet.
    package let leader: RaftMember?
}

package enum RaftRole: Hashable, Sendable {
    case follower
    /// It asks whether it would win an election.
    case preCandidate
    case candidate
    case leader
}

/// The outcome of a proposal.
package enum RaftProposal: Hashable, Sendable {
    /// It has this place in the log. It is committed if the entry that is applied at this index has this term too;
    /// otherwise another leader has overwritten it.
    case accepted(LogPosition)
    case notLeader
    /// Another member is about to lead.
    case handingOver
    /// Too much waits to be committed.
    case full
}

/// A state that is impossible unless a disk lost an acknowledged write. The message that revealed it was ignored.
package enum RaftFault: Hashable, Sendable {
    /// This term has another leader.
    case twoLeaders(Term, other: RaftMember)
    /// The leader has another entry in a place where this member has a committed one.
    case contradiction(at: LogPosition, leader: RaftMember)
}
