package import Reactor

// A group with nothing to do replaces its heartbeats and their answers by *coalesced heartbeats*, which the shell
// exchanges for all groups together. Such a heartbeat says only "this copy is open, in this term, in the role that you
// know". It moves timers and nothing else, so it can commit no entry and confirm no read.
//
// Followers always send them. A leader *quiesces* only while all do, so a member without them gets plain heartbeats.

/// A sign of life from one member of a group.
package struct CoalescedHeartbeat: Hashable, Sendable {
    /// The time between two calls of `RaftCore.heartbeat`.
    package static let interval = Interval.milliseconds(250)

    package let logID: UInt64
    package let term: Term

    package init(logID: UInt64, term: Term) {
        self.logID = logID
        self.term = term
    }
}

/// How long a leader has had nothing to replicate.
struct IdlePeriod: Hashable, Sendable {
    /// The end of the log, and the leader's last message, when the idle period began.
    let index: LogIndex
    let number: UInt64
    var heartbeats = 0
    var isQuiesced = false
}

extension RaftCore {
    private static var idleHeartbeatsMin: Int { 4 }
    /// How long a coalesced heartbeat counts: one may be late.
    private static var coalescedLifetime: Interval { 2 * CoalescedHeartbeat.interval }
    /// How much further apart they are than plain heartbeats.
    private static var coalescedSlack: Interval { .milliseconds(150) }

    package var isQuiesced: Bool { leadership.idlePeriod?.isQuiesced == true }

    /// Decides whether a leader quiesces, and returns the members that are to get a coalesced heartbeat.
    package mutating func coalescedHeartbeat(at now: MonotonicTime) -> (
        heartbeat: CoalescedHeartbeat, members: [RaftMember]
    ) {
        self.now = now
        let heartbeat = CoalescedHeartbeat(logID: logID, term: hardState.term)
        guard role == .leader else { return (heartbeat, softState.leader.map { [$0] } ?? []) }
        endIdlePeriodIfBusy()
        if leadership.idlePeriod == nil, isFullyReplicated {
            leadership.idlePeriod = IdlePeriod(index: committed, number: leadership.number)
        }
        leadership.idlePeriod?.heartbeats += 1
        guard mayQuiesce else {
            resumeHeartbeats()
            return (heartbeat, [])
        }

        leadership.idlePeriod?.isQuiesced = true
        leadership.heartbeatAt = now + Self.coalescedLifetime
        for followerIndex in leadership.followers.indices {
            leadership.followers[followerIndex].tickHeartbeat(at: now, settings)
        }
        return (heartbeat, leadership.followers.map(\.member))
    }

    /// A follower bears the same stalls of its leader as with heartbeats, and stands no later.
    package mutating func receive(_ heartbeat: CoalescedHeartbeat, from member: RaftMember, at now: MonotonicTime) {
        self.now = now
        guard heartbeat == CoalescedHeartbeat(logID: logID, term: hardState.term) else { return }
        if let followerIndex = leadership.followerIndex(of: member) {
            leadership.followers[followerIndex].coalescedHeartbeatAt = now
            // While heartbeats go out, only their answers show that the follower hears this leader.
            if isQuiesced { leadership.followers[followerIndex].recordAnswer(0, at: now) }
        } else if role == .follower, following.leader == member {
            following.heardAt = now
            electionAt =
                now
                + randomInterval(
                    min(
                        settings.electionTimeoutMin + Self.coalescedSlack, settings.electionTimeoutMax)...settings
                        .electionTimeoutMax)
        }
    }

    /// Ends the idle period, and with it the quiescence, if there is something to replicate.
    mutating func endIdlePeriodIfBusy() {
        guard let index = leadership.idlePeriod?.index, index != log.lastIndex || !isFullyReplicated else { return }
        resumeHeartbeats()
        leadership.idlePeriod = nil
    }

    /// Resumes the heartbeats.
    mutating func resumeHeartbeats() {
        guard isQuiesced else { return }
        leadership.idlePeriod?.isQuiesced = false
        leadership.heartbeatAt = now
    }

    /// Whether every follower has all entries.
    private var isFullyReplicated: Bool {
        let last = log.lastIndex
        return isSettled && committed == last && writes.isIdle && leadership.transfer == nil
            && leadership.followers.allSatisfy { $0.phase == .replicating && $0.match == last && !$0.hasLostEntries }
    }

    /// Whether a heartbeat would do nothing but show that this leader lives.
    private var mayQuiesce: Bool {
        guard let idlePeriod = leadership.idlePeriod, idlePeriod.heartbeats > Self.idleHeartbeatsMin,
            leadership.reads.round == nil,
            leadership.reads.confirmed == lastRead
        else { return false }
        for follower in leadership.followers {
            // A message from within the idle period has told the follower what is committed.
            guard follower.answered > idlePeriod.number, follower.isActive(at: now, settings),
                let time = follower.coalescedHeartbeatAt,
                now < time + Self.coalescedLifetime
            else { return false }
        }
        guard let target else { return true }
        return target.successor(of: own, in: members) == nil
            && target.changes(of: members, leader: own, caughtUp: Set(members.all)).isEmpty
    }
}
