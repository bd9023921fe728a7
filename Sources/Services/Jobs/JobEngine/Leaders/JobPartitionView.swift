package import Cluster
package import Raft

/// Where requests for a job partition go.
package enum JobRoute: Hashable, Sendable {
    case leader(NodeID)
    /// There is no leader, but enough voters may be there to elect one.
    case awaited
    case blocked(JobOutage)

    package var leader: NodeID? {
        if case .leader(let node) = self { node } else { nil }
    }
}

/// The voters that keep a partition from having a majority.
package struct JobOutage: Hashable, Sendable {
    package var unreachable: [NodeID]
    /// Voters that are running, but have lost their file or can't write to it.
    package var broken: [NodeID]
    /// Those of `unreachable` that the roster no longer lists, so that they refuse to start.
    package var unlisted: [NodeID] = []
    /// Waiting is unlikely to help: the files are gone, or the outage has lasted a long time.
    package var isLasting: Bool
    /// See `JobPartitionView.suspicion`.
    package var suspicion: StaleDiskSuspicion?
    /// This node is the sole voter, and has heard none of `unreachable` since its start.
    package var awaitsPeer = false

    package init(unreachable: [NodeID] = [], broken: [NodeID] = [], isLasting: Bool = false) {
        self.unreachable = unreachable
        self.broken = broken
        self.isLasting = isLasting
    }

    package var nodes: [NodeID] { (unreachable + broken).sorted() }
}

/// This node's view of one node's job state. That node may be this one.
package enum JobPeer: Hashable, Sendable {
    case linked(NodeUID, JobReport)
    /// The node is present, or may be soon, but has not reported yet.
    case awaited
}

/// The copies of one job partition, pieced together from the reports of all nodes, and what follows from them. A pure
/// value. Raft's safety does not depend on it: a wrong view only sends a request to a node that turns it down.
package struct JobPartitionView: Sendable {
    package let id: JobPartitionID
    /// The nodes that should have copies, the preferred leader first.
    package let owners: [NodeID]
    package let copies: [RaftMember: JobReport.Copy]
    /// The leader of the highest term that has one.
    package let leader: RaftMember?
    package let members: RaftMembers
    /// Set while a sole voter's disk is suspected of being stale, unless voters that are about to report will settle
    /// this (job rule: sole voter).
    package let suspicion: StaleDiskSuspicion?
    /// The primary of a durable database that keeps its log here. If that node leads, its calls save a round trip.
    private let favourite: NodeID?
    /// Nil counts as the leader's last index.
    private let mark: LagMark?
    private let revision: UInt32
    let peers: [NodeID: JobPeer]

    /// - Parameters:
    ///   - peers: any node that is missing from it counts as unreachable.
    ///   - listed: the nodes of the roster.
    ///   - viewer: this node. If it reports itself as the leader, `SoleVoterHold` has allowed that.
    package init(
        _ id: JobPartitionID, _ manifest: JobManifest, owners: [NodeID], favourite: NodeID? = nil,
        mark: LagMark? = nil, peers: [NodeID: JobPeer], listed: Set<NodeID> = [], viewer: RaftMember? = nil
    ) {
        let origin = manifest[id]
        let soleVoterCheck = SoleVoterCheck(id, logID: origin.logID, peers: peers, listed: listed, viewer: viewer)
        var copies = soleVoterCheck.copies
        var suspicions: [StaleDiskSuspicion] = []
        for (member, copy) in soleVoterCheck.copies where copy.members.hasSoleVoter(member) {
            let vote = soleVoterCheck.judge(soleVoter: member)
            if case .staleDiskSuspected(let suspicion) = vote, suspicion.reason != .undecided(missing: []) {
                suspicions.append(suspicion)
            }
            guard vote != .stands, member != viewer || !copy.isLeader else { continue }
            // An opposed copy must attract no requests, make no other copy go, and found no recovery.
            copies[member] = JobReport.Copy(logID: copy.logID, .missing)
            copies[member]?.trouble = "other replicas contradict it"
        }
        if let (voter, suspicion) = soleVoterCheck.forgetfulVoter {
            suspicions.append(suspicion)
            copies[voter] = JobReport.Copy(logID: origin.logID, .missing)
            copies[voter]?.trouble = "other replicas contradict it"
        }
        suspicion = suspicions.min { $0.voter < $1.voter }

        let leader = copies.filter(\.value.isLeader).max { ($0.value.term, $0.key) < ($1.value.term, $1.key) }
        let known = copies.filter { $0.value.members != .none }
        let latest = leader ?? known.max { ($0.value.last, $0.key) < ($1.value.last, $1.key) }
        members = latest?.value.members ?? RaftMembers(voters: [origin.founder])

        self.id = id
        self.owners = owners
        self.copies = copies
        self.leader = leader?.key
        revision = manifest.revision
        self.favourite = favourite
        self.mark = mark
        self.peers = peers
    }

    func report(of node: NodeID) -> JobReport? {
        if case .linked(_, let report) = peers[node] { report } else { nil }
    }

    private func member(on node: NodeID) -> RaftMember? {
        if case .linked(let uid, _) = peers[node] { RaftMember(id: node, uid: uid) } else { nil }
    }

    func isOpen(_ member: RaftMember) -> Bool { copies[member]?.state == .open }
}

// MARK: - Requests

extension JobPartitionView {
    package var route: JobRoute {
        if let leader { return .leader(leader.id) }
        // Without word from any copy, the members are only a guess.
        let isGuess = copies.values.allSatisfy { $0.members == .none }
        if isGuess, peers.values.contains(.awaited) || copies.values.contains(where: { $0.state == .opening }) {
            return .awaited
        }
        guard !members.hasQuorum(mayVote) else { return .awaited }

        let out = members.voters.filter { !mayVote($0) }
        let lost = out.filter { peers[$0.id] != nil && copies[$0]?.state != .failed }
        var outage = JobOutage(
            unreachable: out.map(\.id).filter { peers[$0] == nil }, broken: out.map(\.id).filter { peers[$0] != nil },
            isLasting: !members.hasQuorum { !lost.contains($0) })
        outage.suspicion = suspicion
        return .blocked(outage)
    }

    private func mayVote(_ voter: RaftMember) -> Bool {
        if let copy = copies[voter] { return copy.state == .open || copy.state == .opening }
        return switch peers[voter.id] {
        case .awaited: true
        case .linked(let uid, let report): uid == voter.uid && (report.revision != revision || report.copies[id] != nil)
        case nil: false
        }
    }
}

// MARK: - Members

extension JobPartitionView {
    package var target: RaftTarget {
        let uids = owners.compactMap(member).map { ($0.id, $0.uid) }
        return RaftTarget(nodes: owners, leader: preferredLeader, uids: Dictionary(uniqueKeysWithValues: uids))
    }

    /// With one or two nodes only the leader votes, so the preferred leader may then be a learner.
    private var preferredLeader: NodeID? {
        (owners.filter { $0 == favourite } + owners).lazy.compactMap(member).first { member in
            report(of: member.id)?.mayLead == true && isOpen(member) && copies[member]?.trouble == nil
                && (owners.count <= 2 || members.voters.contains(member))
        }?.id
    }

    /// Whether a node that is leaving has to stay a little longer: until another one leads, and the group can do
    /// without its vote. It does not wait for a handover that cannot happen.
    package func needs(_ own: RaftMember) -> Bool {
        // Until its file is open, the members may be a guess.
        if leader == nil, copies[own]?.state == .opening { return true }
        guard members.voters.contains(own) else { return mayVoteAgain(own) }
        if leader == own, let successor = preferredLeader, successor != own.id { return true }
        let canSettle = owners.allSatisfy { node in member(on: node).map { copies[$0]?.trouble == nil } ?? false }
        guard owners.contains(own.id) else { return canSettle || dependsOn(own) }
        guard owners.contains(where: { $0 != own.id && report(of: $0)?.mayLead == true }) else { return false }
        return leader == nil ? route == .awaited : members.voters.count < 3 && canSettle
    }

    /// The entry that removed this voter may be uncommitted, and another leader would then undo it.
    private func mayVoteAgain(_ own: RaftMember) -> Bool {
        !owners.contains(own.id) && copies[own]?.members.voters.contains(own) == true
            && leader.flatMap { copies[$0] }?.isSettled != true
    }

    /// Whether the group would have no majority without this member.
    package func dependsOn(_ own: RaftMember) -> Bool {
        members.voters.contains(own) && !members.hasQuorum { $0 != own && isOpen($0) }
    }

    /// Whether the group has moved on without this copy, so that its file may go.
    package func hasDropped(_ own: RaftMember) -> Bool {
        guard let leader, let lead = copies[leader], let copy = copies[own] else { return false }
        return lead.isSettled && lead.last >= copy.last && !members.all.contains(own) && !owners.contains(own.id)
    }

    /// The copy with the most recent jobs, from which a group without a majority can begin again.
    package var bestCopy: NodeID? {
        copies.filter { isOpen($0.key) }.max { ($0.value.last, $0.key) < ($1.value.last, $1.key) }?.key.id
    }
}

// MARK: - Disks

extension JobPartitionView {
    /// The `JobDiskSpace.headroom` that a majority of the voters reaches with open copies. Nil with fewer than three
    /// voters, where the leader's disk decides, and without an open majority, or an outage would read as a full disk.
    package var headroom: Int? {
        let majority = members.voters.count / 2 + 1
        let open = members.voters.filter(isOpen).compactMap { copies[$0] }
        guard members.voters.count >= 3, open.count >= majority else { return nil }
        return open.map { $0.room?.headroom ?? ($0.trouble == nil ? .max : 0) }.sorted(by: >)[majority - 1]
    }

    /// The member whose disk is too full to catch up, while all other voters are sound. A purge does not help it,
    /// because its copy must first store the entries before the purge.
    package var outgrown: RaftMember? {
        let unsound = members.voters.filter { !isSound($0) }
        guard unsound.count == 1, let member = unsound.first, let copy = copies[member], copy.room?.hasError == true,
            !isOpen(member) || lags(member), let headroom = copy.room?.headroom,
            let lead = leader.flatMap({ copies[$0] })
        else { return nil }
        return headroom <= lead.room?.fileBytes ?? 0 ? member : nil
    }
}

// MARK: - For operators

extension JobPartitionView {
    package enum State: String, CaseIterable, Sendable {
        case ok
        /// The partition has too few undamaged replicas, or is electing a leader.
        case atRisk = "at-risk"
        /// Most voters are unavailable.
        case noQuorum = "no-quorum"
    }

    package var state: State {
        guard leader != nil else { return route == .awaited ? .atRisk : .noQuorum }
        let counted = owners.count == 2 ? members.all : members.voters
        return counted.count(where: isSound) >= owners.count ? .ok : .atRisk
    }

    private func isSound(_ member: RaftMember) -> Bool { isOpen(member) && trouble(of: member) == nil }

    package var lastIndex: UInt64? { leader.flatMap { copies[$0] }?.last.index.rawValue }

    /// Whether a member lacks entries that the leader had a moment ago. This must not affect routes or members.
    package func lags(_ member: RaftMember) -> Bool {
        guard let lastIndex, let count = behind(member) else { return false }
        return lastIndex - min(count, lastIndex) < min(mark?.index(for: member.id) ?? lastIndex, lastIndex)
    }

    /// Whether the partition's members or leader still differ from their target.
    package var isMoving: Bool {
        members.all.map(\.id).sorted() != owners.sorted()
            || members.voters.count != (owners.count == 2 ? 1 : owners.count)
            || leader.flatMap { copies[$0] }?.isSettled != true || preferredLeader.map { $0 != leader?.id } ?? false
    }

    /// Returns the number of entries that a member lacks, or nil if no leader knows.
    package func behind(_ member: RaftMember) -> UInt64? {
        guard let lead = leader.flatMap({ copies[$0] }) else { return nil }
        let count = zip(members.all, lead.behind).first { $0.0 == member }?.1
        // A leader that has never heard from a member counts the whole log.
        return count == lead.last.index.rawValue && !isOpen(member) ? nil : count
    }

    /// Describes why a member is unusable, or soon will be.
    package func trouble(of member: RaftMember) -> String? {
        if let copy = copies[member] { return copy.trouble ?? (lags(member) ? "it is catching up" : nil) }
        return report(of: member.id) == nil ? "it can't be reached" : "it is waiting for a replica"
    }
}
