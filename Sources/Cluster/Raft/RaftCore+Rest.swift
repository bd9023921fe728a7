package import Reactor

// A group with nothing to do replaces its heartbeats and their answers by *pulses*, which the shell exchanges for all
// groups together. A pulse says only "this copy is open, in this term, in the role that you know". It moves timers and
// nothing else, so it can commit no entry and confirm no read.
//
// Followers always pulse. A leader rests only while all of them do, so a member that knows no pulses gets heartbeats.

/// A sign of life from one member of a group.
package struct RaftPulse: Hashable, Sendable {
    /// The time between two calls of `RaftCore.pulse`.
    package static let interval = Interval.milliseconds(250)

    package let logID: UInt64
    package let term: Term

    package init(logID: UInt64, term: Term) {
        self.logID = logID
        self.term = term
    }
}

/// How long a leader has had nothing to replicate.
struct RaftCalm: Hashable, Sendable {
    /// The end of the log, and the leader's last message, when the calm began.
    let index: LogIndex
    let number: UInt64
    var pulses = 0
    var isResting = false
}

extension RaftCore {
    private static var calmPulsesMin: Int { 4 }
    /// How long a pulse counts: one may be late.
    private static var pulseTime: Interval { 2 * RaftPulse.interval }
    /// How much further apart pulses are than heartbeats.
    private static var pulseSlack: Interval { .milliseconds(150) }

    package var isResting: Bool { leadership.calm?.isResting == true }

    /// Decides whether a leader rests, and returns the members that are to get a pulse.
    package mutating func pulse(at now: MonotonicTime) -> (pulse: RaftPulse, members: [RaftMember]) {
        self.now = now
        let pulse = RaftPulse(logID: logID, term: hardState.term)
        guard role == .leader else { return (pulse, standing.leader.map { [$0] } ?? []) }
        endCalmIfBusy()
        if leadership.calm == nil, isCalm { leadership.calm = RaftCalm(index: committed, number: leadership.number) }
        leadership.calm?.pulses += 1
        guard mayRest else {
            resumeHeartbeats()
            return (pulse, [])
        }

        leadership.calm?.isResting = true
        leadership.beatAt = now + Self.pulseTime
        for followerIndex in leadership.followers.indices {
            leadership.followers[followerIndex].beat(at: now, settings)
        }
        return (pulse, leadership.followers.map(\.member))
    }

    /// A follower bears the same stalls of its leader as with heartbeats, and stands no later.
    package mutating func receive(_ pulse: RaftPulse, from member: RaftMember, at now: MonotonicTime) {
        self.now = now
        guard pulse == RaftPulse(logID: logID, term: hardState.term) else { return }
        if let followerIndex = leadership.followerIndex(of: member) {
            leadership.followers[followerIndex].pulsedAt = now
            // While heartbeats go out, only their answers show that the follower hears this leader.
            if isResting { leadership.followers[followerIndex].recordAnswer(0, at: now) }
        } else if role == .follower, following.leader == member {
            following.heardAt = now
            electionAt =
                now
                + randomInterval(min(settings.silenceMin + Self.pulseSlack, settings.silenceMax)...settings.silenceMax)
        }
    }

    /// Ends the calm, and with it the rest, if there is something to replicate.
    mutating func endCalmIfBusy() {
        guard let index = leadership.calm?.index, index != log.lastIndex || !isCalm else { return }
        resumeHeartbeats()
        leadership.calm = nil
    }

    /// Resumes the heartbeats.
    mutating func resumeHeartbeats() {
        guard isResting else { return }
        leadership.calm?.isResting = false
        leadership.beatAt = now
    }

    /// Whether every follower has all entries.
    private var isCalm: Bool {
        let last = log.lastIndex
        return isSettled && committed == last && writes.isIdle && leadership.transfer == nil
            && leadership.followers.allSatisfy { $0.phase == .replicating && $0.match == last && !$0.hasLostEntries }
    }

    /// Whether a heartbeat would do nothing but show that this leader lives.
    private var mayRest: Bool {
        guard let calm = leadership.calm, calm.pulses > Self.calmPulsesMin, leadership.reads.round == nil,
            leadership.reads.confirmed == lastRead
        else { return false }
        for follower in leadership.followers {
            // A message from within the calm has told the follower what is committed.
            guard follower.answered > calm.number, follower.isActive(at: now, settings), let time = follower.pulsedAt,
                now < time + Self.pulseTime
            else { return false }
        }
        guard let target else { return true }
        return target.successor(of: own, in: members) == nil
            && target.changes(of: members, leader: own, caughtUp: Set(members.all)).isEmpty
    }
}
