import Cluster
import Reactor

/// The primary's side of a term (cache rules: terms, majority lease, minorities). The record says who should serve, and
/// nodes may disagree on it for a while. The term makes sure that only one of them does, and that it lacks no confirmed
/// write.
///
///     canvass(epoch)       →  testimony: a vote, and the node's last attestation
///     attest(attestation)  →  attested
///
/// A primary holds a new ballot whenever a link comes up or a backer leaves it, and serves under the old term
/// meanwhile. `+Proof` decides how a ballot ends.
extension PartitionReplica {
    mutating func reconcileTerm(_ store: inout some ReplicaStore & ~Copyable) {
        cacheGrant = CacheGrant()
        isConfigurationCommitted = true
        guard isPrimary else { return }
        guard followsTermRules else {
            primaryState?.term = nil
            primaryState?.election = nil
            return
        }
        let view = view
        primaryState?.term?.backers.removeAll { view.peer($0.copy.node)?.link != $0.link }
        if isElectionDue { beginElection(store) }
        requestVotes()
        if !isFetching { decideElection(&store) }
        replicateConfiguration()
        grantCache()
    }

    private var isFetching: Bool { if case .fetching = primaryState?.phase { true } else { false } }

    /// Whether the term is that of the latest ballot.
    var isElected: Bool {
        primaryState?.term.map { $0.termConfiguration.termNumber == primaryState?.election?.termNumber } ?? false
    }

    /// Whether the primary may take its contents for the cluster's, and so forget tombstones.
    var isProven: Bool {
        !followsTermRules
            || (cacheGrant.access == .open && cacheGrant.hiddenThrough == nil && primaryState?.minoritySince == nil)
    }

    /// The nodes of which the majority is counted.
    var voters: [NodeID] { primaryState?.term?.termConfiguration.voters ?? view.order }

    /// Two nodes cannot tell a cut from a death, so each is enough by itself.
    func isQuorum(of voters: [NodeID], _ counts: (NodeID) -> Bool) -> Bool {
        voters.count <= 2 || voters.count { $0 == own.node || counts($0) } * 2 > voters.count
    }

    // MARK: Ballots

    private var isElectionDue: Bool {
        guard let election = primaryState?.election else { return true }
        return view.peers.contains { $0.isLinked && !election.includes($0) }
            || (isElected && !voters.allSatisfy(view.order.contains))
    }

    private mutating func beginElection(_ store: borrowing some ReplicaStore & ~Copyable) {
        let termNumber = max(wall.hybrid, savedState.memory.promised + 1)
        let election = Election(
            own: own, makeVoteResponse(for: termNumber, store), peers: view.peers, at: now, pause: settings.retryTime)
        primaryState?.election = election
        savedState.memory.promised = termNumber
    }

    /// A node ignores the question while it follows another record.
    private mutating func requestVotes() {
        guard let election = primaryState?.election, let record, now >= election.repetition.at else { return }
        let silent = election.voters.filter { $0.voteResponse == nil && view.peer($0.copy.node)?.link == $0.link }
        for voter in silent {
            send(.record(record), to: voter.copy.node)
            send(.voteRequest(termNumber: election.termNumber), to: voter.copy.node)
        }
        let pause = election.repetition.pause
        let next = (silent.isEmpty ? .never : now + pause, min(2 * pause, settings.mistrustTime))
        primaryState?.election?.repetition = next
    }

    mutating func handleVoteResponse(
        _ voteResponse: VoteResponse, by copy: CopyID, _ store: inout some ReplicaStore & ~Copyable
    ) {
        guard let election = primaryState?.election, election.termNumber == voteResponse.termNumber,
            let index = election.index(of: copy.node),
            election.voters[index].copy == copy, election.voters[index].voteResponse == nil,
            let link = election.voters[index].link, view.peer(copy.node)?.link == link
        else { return }
        guard voteResponse.isVote else {
            savedState.memory.promised = max(savedState.memory.promised, voteResponse.memory.promised)
            primaryState?.election = nil
            return
        }
        let readAfter = lastNumber
        let now = now
        primaryState?.election?.note(voteResponse, at: index, readAfter: readAfter, now: now)
        if isElected { primaryState?.term?.backers.append(CacheTerm.Backer(copy: copy, link: link)) }
        clearIfForgotten(through: voteResponse.floor, &store)
    }

    /// The node has sent a rival's record, so its leases no longer count.
    mutating func noteDefection(of id: NodeID) {
        primaryState?.term?.backers.removeAll { $0.copy.node == id }
        if primaryState?.election?.hasAnswered(id) == true { primaryState?.election = nil }
    }

    // MARK: Attestations

    /// Tells the backers of any change in the complete copies. Writes are answered only once a majority knows.
    private mutating func replicateConfiguration() {
        guard var term = primaryState?.term, let record else {
            isConfigurationCommitted = false
            return
        }
        let complete = record.complete.map(\.node)
        if isElected, let election = primaryState?.election {
            var next = term.termConfiguration
            next.complete = complete
            let joined = term.backers.map(\.copy.node).filter { !next.voters.contains($0) && view.order.contains($0) }
            if !joined.isEmpty { next.voters = (next.voters + joined).sorted() }
            next.allowsCopyReads =
                next.voters.count < 5 || view.peers.allSatisfy { $0.link == nil || election.hasAnswered($0.id) }
            if next != savedState.memory.termConfiguration {
                next.edit += 1
                term.termConfiguration = next
                remember(next)
            }
            for (index, backer) in term.backers.enumerated() where backer.sentEdit < next.edit {
                flush()
                send(.configuration(next), to: backer.copy.node)
                term.backers[index].sentEdit = next.edit
            }
        }
        let edit = term.termConfiguration.edit
        let holders = term.backers.filter { $0.heldEdit == edit }.map(\.copy.node)
        if isQuorum(of: term.termConfiguration.voters, holders.contains) { term.knownEdit = edit }
        isConfigurationCommitted = term.knownEdit == edit && term.termConfiguration.complete == complete
        primaryState?.term = term
    }

    mutating func handleConfigurationAck(termNumber: UInt64, edit: UInt32, by copy: CopyID) {
        guard primaryState?.term?.termConfiguration.termNumber == termNumber,
            let index = primaryState?.term?.backers.firstIndex(where: { $0.copy == copy })
        else { return }
        primaryState?.term?.backers[index].heldEdit = edit
    }

    // MARK: Requests

    private mutating func grantCache() {
        let voters = voters
        let hearsQuorum = isQuorum(of: voters) { view.peer($0).map { $0.isLinked && $0.suspectSince == nil } ?? false }
        let since = hearsQuorum ? nil : primaryState?.minoritySince ?? now
        primaryState?.minoritySince = since
        cacheGrant.hiddenThrough = primaryState?.term?.termConfiguration.hiddenThrough
        if let since, now >= since + settings.minorityPatience {
            cacheGrant.access = .noMajority
        } else if let term = primaryState?.term, now >= term.opensAt {
            guard voters.count > 2 else { return }
            cacheGrant.needed = voters.count / 2 + (voters.contains(own.node) ? 0 : 1)
            cacheGrant.backers = view.peers.indices.filter { index in
                voters.contains(view.peers[index].id) && term.backers.contains { $0.copy.node == view.peers[index].id }
            }
        } else {
            cacheGrant.access = .soon
        }
    }

    /// When the term needs another review.
    var termTimes: [MonotonicTime?] {
        guard let election = primaryState?.election else { return [] }
        let term = primaryState?.term
        var times = [
            election.repetition.at, term?.opensAt, primaryState?.minoritySince.map { $0 + settings.minorityPatience },
        ]
        if let term, term.termConfiguration.hiddenThrough != nil {
            times.append(term.hiddenSince + settings.hiddenTimeMax)
        }
        if !isElected {
            times += [election.rivalsEnd(among: view.peers), election.majoritySince.map { $0 + settings.proofTime }]
        }
        return times
    }
}
