package import Reactor

// Members change one at a time (Raft thesis §4.1), and only once an entry of the leader's own term is committed:
// without that, two changes of different leaders could meet, and their majorities share nobody (Ongaro's correction of
// 2015).

extension RaftCore {
    /// Says which members the group should have. Every member may be told; only a leader acts on it.
    package mutating func adopt(_ target: RaftTarget?, at now: MonotonicTime) {
        self.now = now
        if target?.leader != self.target?.leader { leadership.transferAgainAt = .zero }
        if target != self.target { resumeHeartbeats() }
        self.target = target
    }

    /// How far each other member is, if this one leads.
    package var followers: [RaftProgress] { leadership.followers }

    /// On how many disks the entry is, as far as a leader knows.
    package func copies(of index: LogIndex) -> Int {
        leadership.followers.count { $0.match >= index } + (writes.synced >= index ? 1 : 0)
    }

    /// How many of the leader's entries a member lacks.
    package func behind(_ member: RaftMember) -> UInt64 { log.lastIndex.rawValue - match(member).rawValue }

    /// It leads, and no change of the members is under way.
    package var isSettled: Bool { role == .leader && membersRecords.count == 1 && committed >= leadership.firstIndex }

    /// The entry that has made the members which no later leader can undo. A sole voter needs nobody for that.
    package var lastingMembersIndex: LogIndex {
        membersRecords[members.hasSoleVoter(own) ? membersRecords.count - 1 : 0].since
    }

    /// The last entry that a leader has from earlier terms. Nil: it doesn't lead.
    package var lastInherited: LogIndex? { role == .leader ? leadership.firstIndex.previous : nil }

    /// Whether new entries reach any follower.
    package var hasLiveFollower: Bool {
        leadership.followers.contains { $0.phase == .replicating && $0.isActive(at: now, settings) }
    }

    /// Whether this follower has answered lately.
    package func isRecentlyActive(_ member: RaftMember) -> Bool {
        leadership.followers.contains { $0.member == member && $0.isActive(at: now, settings) }
    }

    /// A member has no store: it is new, or its file was damaged. A voter has forgotten its votes with the file, so it
    /// counts for nothing until it is a learner; only then does it get a snapshot (job rule: membership changes).
    package mutating func lacksCopy(_ member: RaftMember, at now: MonotonicTime) {
        self.now = now
        guard let followerIndex = leadership.followerIndex(of: member) else { return }
        leadership.followers[followerIndex].loseAll()
        guard isSettled, members.learners.contains(member) else { return }
        leadership.followers[followerIndex].forgiveLoss()
        leadership.followers[followerIndex].recordAnswer(0, at: now)
        guard leadership.followers[followerIndex].phase != .snapshot else { return }
        leadership.followers[followerIndex].beginSnapshot()
        work.snapshots.append(member)
    }

    /// The leader's followers are the members that count now.
    mutating func noteMembers() {
        let others = members.all.filter { $0 != own }.sorted()
        leadership.followers = others.map { member in
            leadership.followerIndex(of: member).map { leadership.followers[$0] }
                ?? RaftProgress(member, next: log.lastIndex.next, at: now)
        }
    }

    /// All that there is was sent to it, and what isn't acknowledged fits into the window.
    func isCaughtUp(_ follower: RaftProgress) -> Bool {
        follower.phase == .replicating && follower.next > log.lastIndex && follower.isActive(at: now, settings)
    }

    /// Stricter than `hasActiveQuorum`, for which a new leader takes all followers to be active, dead ones too.
    private func hasHeardQuorum(_ members: RaftMembers) -> Bool {
        let heard = leadership.followers.filter { $0.answered > 0 && $0.isActive(at: now, settings) }.map(\.member)
        return members.hasQuorum { $0 == own || heard.contains($0) }
    }

    /// Makes the next change that leads to the target, if one can be made now.
    mutating func pursueTarget() {
        guard leadership.transfer == nil, isSettled else { return }
        let caughtUp = Set(leadership.followers.filter(isCaughtUp).map(\.member))
        for followerIndex in leadership.followers.indices
        where !members.voters.contains(leadership.followers[followerIndex].member) {
            leadership.followers[followerIndex].forgiveLoss()
        }
        let forgetful = leadership.followers.first { $0.hasLostEntries && members.voters.contains($0.member) }
        let changes =
            forgetful.map { [members.demoting($0.member)] }
            ?? target?.changes(of: members, leader: own, caughtUp: caughtUp) ?? []
        // A majority must be there to agree to it, and for all that follows.
        if let change = changes.first(where: hasHeardQuorum) {
            _ = appendOwn(.members(change))
            noteMembers()
            // A round may be waiting for a voter that has just gone, and no other may be left to answer.
            confirmReads()
        } else if changes.isEmpty, let successor = target?.successor(of: own, in: members),
            caughtUp.contains(successor),
            leadership.transferAgainAt <= now
        {
            leadership.transferAgainAt = now + settings.transferInterval
            transfer(to: successor)
        }
    }
}
