package import Cluster
package import Raft

// Tells a rightful sole voter from a node that was started from an old disk (Job rule 83).
//
// A sole voter elects itself, with the wall clock as its term. If its directory dates from before the cluster grew,
// Raft would make all other copies follow it, and they would lose everything since. A cluster id would not help,
// because the ids are equal.
//
// So a sole voter is followed only if the latest shared voters can have no majority without it. A real shrink passes:
// each change of members reaches one member of every majority (Raft thesis §4.1), so the voters that are left over
// never find a majority that has missed it. Nothing is stored, and every node judges from the current reports.

/// The verdict on a copy that is its own only voter.
package enum SoleVote: Hashable, Sendable {
    /// The latest shared voters have no majority without it, as after the cluster has shrunk.
    case stands
    /// They may have one, with a node that has not reported.
    case doubted(SoleVoterDoubt)
    /// They have one, so the sole voter's disk is from an earlier time.
    case outvoted
}

/// Either `voter` or `opponents` run on an old data directory, and only a further voter can tell which.
package struct SoleVoterDoubt: Hashable, Sendable {
    package let voter: NodeID
    package let opponents: [NodeID]
    /// The further voters that are down, or cannot open their files. Empty if all of them are about to report.
    package let missing: [NodeID]

    package init(voter: NodeID, opponents: [NodeID], missing: [NodeID]) {
        self.voter = voter
        self.opponents = opponents
        self.missing = missing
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
package struct LogCensus: Sendable {
    let id: JobPartitionID
    let logID: UInt64
    let peers: [NodeID: JobPeer]
    /// The nodes of the roster. Only these are expected back.
    let listed: Set<NodeID>
    let copies: [RaftMember: JobReport.Copy]

    /// - Parameter peers: any node that is missing from it counts as unreachable.
    package init(_ id: JobPartitionID, logID: UInt64, peers: [NodeID: JobPeer], listed: Set<NodeID>) {
        var copies: [RaftMember: JobReport.Copy] = [:]
        for case (let node, .linked(let uid, let report)) in peers where report.copies[id]?.logID == logID {
            copies[RaftMember(id: node, uid: uid)] = report.copies[id]
        }

        self.id = id
        self.logID = logID
        self.peers = peers
        self.listed = listed
        self.copies = copies
    }

    /// The size of the roster plays no part, because a node on an old disk has an old roster too.
    package func judge(soleVoter: RaftMember) -> SoleVote {
        let shared = copies.filter { $0.key != soleVoter && $0.value.members.voters.count > 1 }
        let latest = shared.max { ($0.value.last, $0.key) < ($1.value.last, $1.key) }
        guard let members = latest?.value.members else { return .stands }
        if members.hasQuorum({ shared[$0] != nil }) { return .outvoted }

        let undecided = members.voters.filter { $0 != soleVoter && mayYetReport($0) }
        guard members.hasQuorum({ shared[$0] != nil || undecided.contains($0) }) else { return .stands }
        let missing = undecided.filter { peers[$0.id] == nil || copies[$0]?.state == .failed }
        return .doubted(
            SoleVoterDoubt(voter: soleVoter.id, opponents: shared.keys.map(\.id).sorted(), missing: missing.map(\.id)))
    }

    /// The census has to include the receiver's own copy.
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
