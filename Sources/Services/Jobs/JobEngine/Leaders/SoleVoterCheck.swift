package import Cluster
package import Raft

// Tells a rightful sole voter from a node that was started from an old disk (job rule: sole voter).
//
// A sole voter elects itself, with the wall clock as its term. If its directory dates from before the cluster grew,
// Raft would make all other copies follow it, and they would lose everything since. A cluster id would not help,
// because the ids are equal.
//
// So a sole voter is followed only if the latest shared voters can have no majority without it. A real shrink passes:
// each change of members reaches one member of every majority (Raft thesis §4.1), so the voters that are left over
// never find a majority that has missed it. Nor is it followed if a listed node has committed entries that it lacks,
// since a rightful leader has them all. Nothing is stored, and every node judges from the current reports.

/// The verdict on a copy that is its own only voter.
package enum SoleVote: Hashable, Sendable {
    /// The latest shared voters have no majority without it, as after the cluster has shrunk.
    case stands
    /// They may have one, with a node that has not reported. Or they have none, but the sole voter is behind.
    case staleDiskSuspected(StaleDiskSuspicion)
    /// They have one, so the sole voter's disk is from an earlier time.
    case outvoted
}

/// `voter` may run on an old data directory, and no majority says so.
package struct StaleDiskSuspicion: Hashable, Sendable {
    package enum Reason: Hashable, Sendable {
        /// Either it or the opponents do, and only further voters can tell which. `missing` are those that are down, or
        /// cannot open their files. It is empty if all of them are about to report.
        case undecided(missing: [NodeID])
        /// The opponents have committed entries that it lacks. They may lack later ones, so an operator has to decide.
        case behind
    }

    package let voter: NodeID
    package let opponents: [NodeID]
    package let reason: Reason

    package init(voter: NodeID, opponents: [NodeID], _ reason: Reason) {
        self.voter = voter
        self.opponents = opponents
        self.reason = reason
    }
}

/// How a copy treats the entries and snapshots of a leader that it has not chosen.
package enum LeaderClaim: Hashable, Sendable {
    case credible
    /// Drop them. The sender's report on this term is still on its way, and Raft sends them again.
    case unreported
    /// Drop them, but take the term. The next leader then outranks the sender, so that it gives way even if the reports
    /// that would tell it so are late.
    case opposed
}

/// The copies of one log, as the nodes report them. A pure value.
package struct SoleVoterCheck: Sendable {
    let id: JobPartitionID
    let logID: UInt64
    let peers: [NodeID: JobPeer]
    /// The nodes of the roster. Only these are expected back.
    let listed: Set<NodeID>
    let copies: [RaftMember: JobReport.Copy]
    /// This node, whose report is the only one that cannot lag.
    private let viewer: RaftMember?

    /// - Parameter peers: this node too. Any node that is missing from it counts as unreachable.
    package init(
        _ id: JobPartitionID, logID: UInt64, peers: [NodeID: JobPeer], listed: Set<NodeID>, viewer: RaftMember?
    ) {
        var copies: [RaftMember: JobReport.Copy] = [:]
        for case (let node, .linked(let uid, let report)) in peers where report.copies[id]?.logID == logID {
            copies[RaftMember(id: node, uid: uid)] = report.copies[id]
        }

        self.id = id
        self.logID = logID
        self.peers = peers
        self.listed = listed
        self.copies = copies
        self.viewer = viewer
    }

    package func judge(soleVoter: RaftMember) -> SoleVote {
        let vote = countVotes(on: soleVoter)
        guard vote == .stands else { return vote }
        let ahead = copies.keys.filter { $0 != soleVoter && listed.contains($0.id) && isAhead($0, of: soleVoter) }
        guard !ahead.isEmpty else { return .stands }
        return .staleDiskSuspected(
            StaleDiskSuspicion(voter: soleVoter.id, opponents: ahead.map(\.id).sorted(), .behind))
    }

    /// A sole voter whose disk dates from when another copy was that. Each then waits for the other to lead.
    ///
    /// A report that lags cannot look like this: a copy takes a leader's entries only after its report on that term.
    var forgetfulVoter: (RaftMember, StaleDiskSuspicion)? {
        for (learner, copy) in copies where listed.contains(learner.id) {
            guard copy.members.voters.count == 1, let voter = copy.members.voters.first, voter != learner,
                let old = copies[voter], old.members.hasSoleVoter(learner), old.last < copy.last,
                viewer == voter || viewer == learner
            else { continue }
            return (voter, StaleDiskSuspicion(voter: voter.id, opponents: [learner.id], .behind))
        }
        return nil
    }

    private func isAhead(_ member: RaftMember, of soleVoter: RaftMember) -> Bool {
        guard let copy = copies[member], let history = copy.history, let voter = copies[soleVoter],
            let voters = voter.history
        else { return false }
        // Entries of the voter's term, or of a later one, may only be newer than its report.
        guard soleVoter == viewer || history.committed.term < voter.term else { return false }
        if history.membersIndex > voters.membersIndex { return true }
        // A rival sole voter commits entries of its own, however old its disk is.
        guard !copy.members.hasSoleVoter(member), copy.members.all.contains(soleVoter) else { return false }
        return voters.lacks(history.committed)
    }

    /// The size of the roster plays no part, because a node on an old disk has an old roster too.
    private func countVotes(on soleVoter: RaftMember) -> SoleVote {
        let shared = copies.filter { $0.key != soleVoter && $0.value.members.voters.count > 1 }
        let latest = shared.max { ($0.value.last, $0.key) < ($1.value.last, $1.key) }
        guard let members = latest?.value.members else { return .stands }
        if members.hasQuorum({ shared[$0] != nil }) { return .outvoted }

        let undecided = members.voters.filter { $0 != soleVoter && mayYetReport($0) }
        guard members.hasQuorum({ shared[$0] != nil || undecided.contains($0) }) else { return .stands }
        let missing = undecided.filter { peers[$0.id] == nil || copies[$0]?.state == .failed }
        let opponents = shared.keys.map(\.id).sorted()
        return .staleDiskSuspected(
            StaleDiskSuspicion(voter: soleVoter.id, opponents: opponents, .undecided(missing: missing.map(\.id))))
    }

    package func judge(leader: RaftMember, in term: Term) -> LeaderClaim {
        guard let copy = copies[leader], copy.term >= term, copy.members != .none else { return .unreported }
        return copy.members.hasSoleVoter(leader) && judge(soleVoter: leader) != .stands ? .opposed : .credible
    }

    /// Whether the node may have a copy whose members are not known yet.
    func mayYetReport(_ node: NodeID) -> Bool {
        guard case .linked(let uid, _) = peers[node] else { return peers[node] != nil || listed.contains(node) }
        return mayYetReport(RaftMember(id: node, uid: uid))
    }

    private func mayYetReport(_ voter: RaftMember) -> Bool {
        switch peers[voter.id] {
        case .linked: copies[voter]?.state == .opening || copies[voter]?.state == .failed
        case .awaited: true
        case nil: listed.contains(voter.id)
        }
    }
}
