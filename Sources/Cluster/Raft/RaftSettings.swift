package import Reactor

/// Sizes are in bytes. All members of a group should have the same.
package struct RaftSettings: Hashable, Sendable {
    /// A follower that has heard no leader for a time drawn between the two asks to be elected. A leader that has
    /// heard no majority for the longer one steps down.
    package var electionTimeoutMin = Interval.milliseconds(500)
    package var electionTimeoutMax = Interval.milliseconds(750)
    /// The same after the link to the leader was reset: its process has probably died.
    package var resetWaitMax = Interval.milliseconds(30)
    /// A candidate without a result tries again after a time drawn between the two, doubled with each attempt.
    package var candidacyMin = Interval.milliseconds(150)
    package var candidacyMax = Interval.milliseconds(300)
    /// Between two messages to a follower that has nothing to receive.
    package var heartbeat = Interval.milliseconds(100)
    /// Entries that were sent and not acknowledged for so long are sent again. See `RaftWindow` for the backoff.
    package var resendAfter = Interval.seconds(2)
    package var resendAfterMax = Interval.minutes(1)
    /// A leadership transfer that takes longer is given up.
    package var transferMax = Interval.milliseconds(500)
    /// Between two attempts to give the leadership back to the preferred leader.
    package var transferInterval = Interval.seconds(10)
    /// Entries are kept for a follower until it has been silent for so long. After that it may need a snapshot.
    package var absenceMax = Interval.milliseconds(750)

    /// Sent to one follower and not acknowledged.
    package var inflightBytesMax = 4 << 20
    /// The same for a follower that begins to catch up.
    package var inflightBytesMin = 256 << 10
    /// The size limit of a message. A single entry may exceed it.
    package var messageMax = 1 << 20
    /// Proposed and not committed. Further proposals are refused.
    package var uncommittedMax = 16 << 20
    /// Entries that a leader keeps in memory for its followers. It has older ones fetched from the store.
    package var recentMax = 4 << 20
    /// Without it a follower needs no majority of PreVotes to become a candidate, as in the paper.
    package var hasPreVote = true

    package init() {}
}
