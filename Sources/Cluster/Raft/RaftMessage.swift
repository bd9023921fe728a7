/// A message between the members of a group.
package struct RaftMessage: Hashable, Sendable {
    /// Random, of the group's log: a group that began anew under an old name ignores messages of the old one.
    package let logID: UInt64
    /// The sender's. A `PreVote` names the term that the sender would begin, and so does the grant of one.
    package let term: Term
    package let body: Body

    package enum Body: Hashable, Sendable {
        case requestVote(RequestVote)
        case requestVoteResponse(RequestVoteResponse)
        case appendEntries(AppendEntries)
        case appendEntriesResponse(AppendEntriesResponse)
        /// Tells a follower that has caught up to start an election at once (Raft thesis §3.10).
        case timeoutNow
    }

    package init(logID: UInt64, term: Term, _ body: Body) {
        self.logID = logID
        self.term = term
        self.body = body
    }
}

/// A candidate's request for a vote (Raft, figure 2).
package struct RequestVote: Hashable, Sendable {
    package enum Purpose: UInt8, Sendable {
        /// "Would you vote for me?" Nobody's term rises for it (Raft thesis §9.6).
        case preVote = 0
        case vote = 1
        /// The leader wants the sender to lead: followers that still hear that leader vote too.
        case transfer = 2
    }

    package let purpose: Purpose
    /// Where the candidate's log ends.
    package let last: LogPosition

    package init(_ purpose: Purpose, last: LogPosition) {
        self.purpose = purpose
        self.last = last
    }
}

/// The answer to a `RequestVote`.
package struct RequestVoteResponse: Hashable, Sendable {
    package let isPreVote: Bool
    package let isGranted: Bool

    package init(isPreVote: Bool, isGranted: Bool) {
        self.isPreVote = isPreVote
        self.isGranted = isGranted
    }
}

/// Replicates entries (Raft, figure 2). With none, it is a heartbeat or probes for where the two logs diverge.
package struct AppendEntries: Hashable, Sendable {
    /// Rises with each message of a leader. The answer repeats it, so the leader knows what it is an answer to.
    package let number: UInt64
    package let previous: LogPosition
    /// They follow `previous` without a gap.
    package let entries: [RaftEntry]
    package let committed: LogIndex
    /// All members have the log up to here: no follower needs to keep it for the others.
    package let released: LogIndex

    package init(
        number: UInt64, previous: LogPosition, entries: [RaftEntry], committed: LogIndex, released: LogIndex
    ) {
        self.number = number
        self.previous = previous
        self.entries = entries
        self.committed = committed
        self.released = released
    }
}

/// The answer to an `AppendEntries`.
package struct AppendEntriesResponse: Hashable, Sendable {
    package enum Outcome: Hashable, Sendable {
        /// The sender has the leader's log up to here on its disk.
        case accepted(LogIndex)
        /// The sender has no such `previous`. Its log ends at `last`, and the two can't agree after `candidate`.
        case rejected(candidate: LogPosition, last: LogIndex)
    }

    package let number: UInt64
    package let outcome: Outcome

    package init(number: UInt64, _ outcome: Outcome) {
        self.number = number
        self.outcome = outcome
    }
}
