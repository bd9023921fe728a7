import Cluster
import Reactor

/// How an election stands, like etcd/raft's `VoteResult`. The last three cases mean that it is won.
enum ElectionResult: Equatable, Sendable {
    case noQuorum
    /// A majority has voted, but a former primary's lease may still run, or proof may still come.
    case waiting
    /// The primary has every acknowledged write, and serves all its entries.
    case serveAll
    /// Entries up to this version may be outdated. They count as misses while absent nodes may yet prove them.
    case hide(through: Version)
    /// Entries up to this version will not be proven, and must be deleted.
    case clear(through: Version)
}

// Pure functions from the votes to an `ElectionResult` (cache rules: elections, hidden entries).
//
// A cache may lose an entry, but must never return an outdated one. The new primary has two ways to prove that it has
// every write and delete that was acknowledged to a client:
//
// 1. A majority agrees on the last `TermConfiguration`, and the primary is one of its complete copies or has read one.
//    A node that has crashed has forgotten its configuration, so one survivor of three proves nothing, even with a full
//    copy: the other two may have gone on without it.
// 2. No node has crashed, so each write is still somewhere, and the primary has read them all.
//
// To *read* a node is to merge its entries and tombstones. Without proof the primary hides its old entries. It clears
// them once neither way can succeed any more, or after `hiddenTimeMax`.
//
// The view lists the configured nodes in `order`. A peer `isPresent` while gossip takes it for alive. Its `end` is set
// only on evidence that its process is gone: it said goodbye, or its host refused a connection. Any other peer that is
// unreachable may be cut off, and still serve its own clients.
extension Election {
    /// All that the result depends on, besides the votes.
    struct Situation {
        var view: ReplicaView
        /// The primary's current term, from this election or an earlier one.
        var term: CacheTerm?
        var now: MonotonicTime
        var wall: WallTime
        /// Whether the primary's own copy is empty, and the time of its newest version.
        var isVacant: Bool
        var newestTime: UInt64
        var settings: ReplicationSettings
    }

    enum Proof: Equatable {
        case all
        /// The entries above this version are proven. The last primary was hiding the others.
        case above(Version)
        case missing
    }

    struct Evidence: Equatable {
        var proof: Proof
        /// A node that is present has yet to vote or to be read, and may improve the proof.
        var isPending = false
        /// Nil if the primary is to go on with the nodes that it is reading.
        var nodesToRead: [NodeID]?
    }

    func result(in situation: Situation) -> ElectionResult {
        let term = wonTerm(in: situation)
        guard term != nil || voters(in: situation.view).hasQuorum(where: hasVoted) else { return .noQuorum }
        let evidence = evidence(in: situation.view)
        guard term != nil || mayBeginTerm(evidence, situation) else { return .waiting }

        let unproven: Version? =
            switch evidence.proof {
            case .all: nil
            case .above(let version): version
            case .missing: term?.configuration.hiddenThrough ?? newestPossibleVersion(situation)
            }
        guard let unproven else { return .serveAll }
        guard givesUpOnProof(evidence, situation) else { return .hide(through: unproven) }
        return isVacantEverywhere(situation) ? .serveAll : .clear(through: unproven)
    }

    /// The term that this election has begun, or begins now that it is won.
    func term(in situation: Situation) -> CacheTerm {
        if let term = wonTerm(in: situation) { return term }
        let view = situation.view
        let backers = voted.compactMap { voter -> CacheTerm.Backer? in
            guard let link = voter.link, view.peer(voter.copy.node)?.link == link else { return nil }
            return CacheTerm.Backer(copy: voter.copy, link: link)
        }
        // New writes must get versions above the hidden ones.
        let margin = evidence(in: view).proof == .missing ? clockMargin(in: view) : .zero
        let last = situation.term
        return CacheTerm(
            configuration: TermConfiguration(
                termNumber: termNumber, edit: 0, complete: [], voters: voters(in: view)),
            backers: backers, opensAt: max(situation.now + margin, last?.opensAt ?? .zero),
            hiddenSince: last.flatMap { $0.configuration.hiddenThrough == nil ? nil : $0.hiddenSince } ?? situation.now)
    }

    private func wonTerm(in situation: Situation) -> CacheTerm? {
        situation.term?.configuration.termNumber == termNumber ? situation.term : nil
    }

    // MARK: Votes

    /// The latest configuration that a voter knows.
    ///
    /// A pair of nodes is the exception, since either may go on alone. If a complete copy has kept running, it counts
    /// for more than a partner that has crashed, and then begun later terms with an empty copy.
    private var latestConfiguration: TermConfiguration? {
        let hasSurvivor = voteResponses.contains { $0.isFromThisRun && $0.memory.holdsAll && $0.memory.past == .kept }
        func isOfRestartedPartner(_ memory: TermMemory) -> Bool {
            hasSurvivor && memory.past == .lost && memory.termConfiguration?.voters.count ?? 0 <= 2
        }
        let memories = voteResponses.map(\.memory).filter { !isOfRestartedPartner($0) }
        return memories.compactMap(\.termConfiguration).max { $0.isBefore($1) }
    }

    /// Whether no later configuration than `latest` can have been committed. A node that has crashed cannot say so,
    /// since it has forgotten its own. Of two nodes, one that has kept running takes its own for the last.
    private func isConfirmedByQuorum(_ latest: TermConfiguration) -> Bool {
        let votersWithState = voted.filter {
            $0.response?.memory.termConfiguration != nil && latest.voters.contains($0.copy.node)
        }
        let hasKeptRunning = voteResponses.contains { $0.isFromThisRun && $0.memory.termConfiguration == latest }
        return votersWithState.count * 2 > latest.voters.count || (latest.voters.count <= 2 && hasKeptRunning)
    }

    /// The nodes of which the majority is counted. A configured node joins them when it first votes, so that growing
    /// from one node to three refuses no request.
    private func voters(in view: ReplicaView) -> [NodeID] {
        guard let latest = latestConfiguration, isConfirmedByQuorum(latest) else { return view.order.sorted() }
        let known = voteResponses.flatMap { $0.memory.termConfiguration?.voters ?? [] }
        return view.order.filter { known.contains($0) || hasVoted($0) }.sorted()
    }

    /// The nodes that may have acknowledged writes, and have not voted.
    private func nodesWithoutVote(in view: ReplicaView) -> [NodeID] {
        let nodes = view.order + view.peers.filter(\.isPresent).map(\.id) + (latestConfiguration?.voters ?? [])
        return nodes.filter { !hasVoted($0) }
    }

    private var hasLostNothing: Bool { voteResponses.allSatisfy { $0.memory.past == .kept } }

    // MARK: Proof

    /// Tries the first way to a proof, and then the second.
    func evidence(in view: ReplicaView) -> Evidence {
        let first = evidenceFromCompleteCopies(in: view)
        guard first.proof != .all, hasLostNothing, nodesWithoutVote(in: view).isEmpty else { return first }
        let isAllRead = voted.allSatisfy(\.isRead)
        return Evidence(
            proof: isAllRead ? .all : first.proof, isPending: !isAllRead, nodesToRead: voted.map(\.copy.node))
    }

    private func evidenceFromCompleteCopies(in view: ReplicaView) -> Evidence {
        let absent = nodesWithoutVote(in: view)
        let unproven = Evidence(proof: .missing, isPending: absent.contains { view.peer($0)?.isPresent == true })
        guard let latest = latestConfiguration else {
            // The first term takes over whatever the nodes served before the rules applied. It needs all of them: a
            // majority on empty disks would also find no earlier term.
            let isFirst = absent.isEmpty && voteResponses.allSatisfy { $0.memory.past == .presumed }
            return isFirst ? Evidence(proof: .all) : unproven
        }
        guard isConfirmedByQuorum(latest) else { return unproven }

        let complete = completeCopies(of: latest)
        if let read = complete.first(where: \.isRead) {
            let hidden = [latest, read.response?.memory.termConfiguration].compactMap { $0?.hiddenThrough }.max()
            return Evidence(proof: hidden.map(Proof.above) ?? .all)
        }
        let linked = complete.filter { view.peer($0.copy.node)?.link == $0.link }.map(\.copy.node)
        return Evidence(proof: .missing, isPending: unproven.isPending || !linked.isEmpty, nodesToRead: linked)
    }

    /// The voters that have every write which was acknowledged under `latest` or before.
    private func completeCopies(of latest: TermConfiguration) -> [Participant] {
        participants.filter { voter in
            guard let memory = voter.response?.memory else { return false }
            return memory.holdsAll && memory.termConfiguration?.termNumber == latest.termNumber
                && latest.complete.contains(voter.copy.node)
        }
    }

    // MARK: Beginning the term

    /// No former primary may still answer requests, and proof that is on its way gets `proofTime` to arrive.
    private func mayBeginTerm(_ evidence: Evidence, _ situation: Situation) -> Bool {
        let now = situation.now
        let hasLeases = voters(in: situation.view).count > 2
        guard !hasLeases || now >= rivalsEnd(among: situation.view.peers) else { return false }
        guard evidence.proof == .missing, evidence.isPending else { return true }
        return now >= (majoritySince ?? now) + situation.settings.proofTime
    }

    /// When no former primary, and no copy under its lease, can answer a request any more (cache rule: majority lease).
    /// There is nothing to wait for if each other process has voted or is known to have ended.
    func rivalsEnd(among peers: [ReplicaView.Peer]) -> MonotonicTime {
        guard peers.contains(where: { !hasVoted($0.id) && $0.end == nil }) else { return .zero }
        let granters = participants.filter { $0.response?.leaseHolders.contains { !hasVoted($0) } ?? false }
        return granters.map(\.leasesEndAt).max() ?? .zero
    }

    /// A version above that of every write before this term, on any node.
    private func newestPossibleVersion(_ situation: Situation) -> Version {
        let latestClock = (situation.wall + clockMargin(in: situation.view)).hybrid
        let newestSeen = voteResponses.map(\.newestTime).max() ?? 0
        return Version(time: max(latestClock, newestSeen, situation.newestTime), node: .max)
    }

    /// An absent node that may still run can have later versions, by as much as clocks differ.
    private func clockMargin(in view: ReplicaView) -> Interval {
        nodesWithoutVote(in: view).contains { view.peer($0)?.end == nil } ? HybridClock.aheadMax : .zero
    }

    // MARK: Clearing

    /// Whether to stop waiting for proof of the hidden entries. A node that stops leaves that to its next start.
    private func givesUpOnProof(_ evidence: Evidence, _ situation: Situation) -> Bool {
        let view = situation.view
        guard !view.isStopping else { return false }
        let term = term(in: situation)
        if situation.now >= term.hiddenSince + situation.settings.hiddenTimeMax { return true }
        guard !evidence.isPending else { return false }

        let absent = nodesWithoutVote(in: view)
        // The data of a node that has crashed or was removed is gone, and with it both ways to a proof.
        if absent.contains(where: { !view.isKnown($0) || view.peer($0)?.end == .crash }) { return true }
        // Of two nodes, the absent one may have kept running, and would then prove the entries by itself.
        let mayMeetSurvivor = term.configuration.voters.count <= 2 && !absent.isEmpty
        return !hasLostNothing && !mayMeetSurvivor
    }

    /// A new cluster has nothing to clear, and should not report a loss.
    private func isVacantEverywhere(_ situation: Situation) -> Bool {
        nodesWithoutVote(in: situation.view).isEmpty && situation.isVacant && voteResponses.allSatisfy(\.isVacant)
    }
}
