import Cluster
import Reactor

/// The primary's side of a term (cache rules: terms, majority lease, minorities). Start here to follow a failover.
///
/// Each partition has a *primary* that runs its writes, and *copies* on other nodes. A gossiped `PartitionRecord` names
/// the primary. When gossip loses that node, another one takes over and publishes a new record. But nodes may disagree
/// on the record for a while, so the new primary must win a term before it serves:
///
///     primary                            each linked node (`+Voting`)
///     1. voteRequest(termNumber)     →
///                                    ←   voteResponse: its vote, and the last configuration that it knows
///     2. works out from the responses whether it has every acknowledged write (`Election+Result`),
///        and serves, hides or clears its entries (`+Proof`)
///     3. configuration: the complete copies  →
///                                    ←   configurationAck
///     4. acknowledges writes once a majority has the configuration. Reads need not wait for that
///     5. runs each request under a `MajorityLease`, which a primary that is cut off cannot renew
///
/// A primary holds a new election whenever a link comes up, since only nodes that were linked at its start may vote, or
/// when a voter turns to a rival. It serves under the old term meanwhile.
extension PartitionReplica {
    /// Takes whichever of the steps above is due. It runs after each input that may matter, and at `termTimes`.
    mutating func reconcileTerm(_ store: inout some ReplicaStore & ~Copyable) {
        cacheGrant = CacheGrant()
        // Without terms, no write waits for a configuration.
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

    /// A node that has just taken over first fetches newer entries from its peers (cache rule: catch-up). That proves
    /// nothing: only a read that follows a node's vote does.
    private var isFetching: Bool { if case .fetching = primaryState?.phase { true } else { false } }

    /// Whether the term is that of the latest election.
    var isElected: Bool {
        primaryState?.term.map { $0.configuration.termNumber == primaryState?.election?.termNumber } ?? false
    }

    /// Whether the primary may take its contents for the cluster's, and so forget tombstones.
    var isProven: Bool {
        !followsTermRules
            || (cacheGrant.access == .open && cacheGrant.hiddenThrough == nil && primaryState?.minoritySince == nil)
    }

    /// The nodes of which the majority is counted.
    var voters: [NodeID] { primaryState?.term?.configuration.voters ?? view.order }

    /// The primary counts itself.
    func isQuorum(of voters: [NodeID], _ counts: (NodeID) -> Bool) -> Bool {
        voters.hasQuorum { $0 == own.node || counts($0) }
    }

    // MARK: Elections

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

    /// Asks the silent nodes, with backoff. The record goes first: a node ignores the request while it follows another.
    private mutating func requestVotes() {
        guard let election = primaryState?.election, let record, now >= election.repetition.at else { return }
        let silent = election.participants.filter { $0.response == nil && view.peer($0.copy.node)?.link == $0.link }
        for voter in silent {
            send(.record(record), to: voter.copy.node)
            send(.voteRequest(termNumber: election.termNumber), to: voter.copy.node)
        }
        let pause = election.repetition.pause
        let next = (silent.isEmpty ? .never : now + pause, min(2 * pause, settings.mistrustTime))
        primaryState?.election?.repetition = next
    }

    mutating func handleVoteResponse(
        _ response: VoteResponse, by copy: CopyID, _ store: inout some ReplicaStore & ~Copyable
    ) {
        guard let election = primaryState?.election, election.termNumber == response.termNumber,
            let index = election.index(of: copy.node),
            election.participants[index].copy == copy, election.participants[index].response == nil,
            let link = election.participants[index].link, view.peer(copy.node)?.link == link
        else { return }
        guard response.isGranted else {
            savedState.memory.promised = max(savedState.memory.promised, response.memory.promised)
            primaryState?.election = nil
            return
        }
        let readAfter = lastNumber
        let now = now
        primaryState?.election?.note(response, at: index, readAfter: readAfter, now: now)
        if isElected { primaryState?.term?.backers.append(CacheTerm.Backer(copy: copy, link: link)) }
        clearIfForgotten(through: response.floor, &store)
    }

    /// The node has sent a rival's record, so its leases no longer count.
    mutating func noteDefection(of id: NodeID) {
        primaryState?.term?.backers.removeAll { $0.copy.node == id }
        if primaryState?.election?.hasVoted(id) == true { primaryState?.election = nil }
    }

    // MARK: The configuration

    /// Tells the backers of any change in the complete copies. Writes are answered only once a majority knows, or the
    /// next primary could trust a copy that lacks them.
    private mutating func replicateConfiguration() {
        guard var term = primaryState?.term, let record else {
            isConfigurationCommitted = false
            return
        }
        let complete = record.complete.map(\.node)
        if isElected, let election = primaryState?.election {
            var next = term.configuration
            next.complete = complete
            let joined = term.backers.map(\.copy.node).filter { !next.voters.contains($0) && view.order.contains($0) }
            if !joined.isEmpty { next.voters = (next.voters + joined).sorted() }
            // Of five nodes, the primary and a copy may be cut off together, while a non-voter backs a rival.
            next.allowsCopyReads =
                next.voters.count < 5 || view.peers.allSatisfy { $0.link == nil || election.hasVoted($0.id) }
            if next != savedState.memory.termConfiguration {
                next.edit += 1
                term.configuration = next
                remember(next)
            }
            for (index, backer) in term.backers.enumerated() where backer.sentEdit < next.edit {
                // The writes go first, so that a copy which is listed as complete has them.
                flush()
                send(.configuration(next), to: backer.copy.node)
                term.backers[index].sentEdit = next.edit
            }
        }
        let edit = term.configuration.edit
        let holders = term.backers.filter { $0.acknowledgedEdit == edit }.map(\.copy.node)
        if isQuorum(of: term.configuration.voters, holders.contains) { term.committedEdit = edit }
        isConfigurationCommitted = term.committedEdit == edit && term.configuration.complete == complete
        primaryState?.term = term
    }

    mutating func handleConfigurationAck(termNumber: UInt64, edit: UInt32, by copy: CopyID) {
        guard primaryState?.term?.configuration.termNumber == termNumber,
            let index = primaryState?.term?.backers.firstIndex(where: { $0.copy == copy })
        else { return }
        primaryState?.term?.backers[index].acknowledgedEdit = edit
    }

    // MARK: Requests

    /// Decides whether requests may run, and whose leases they need.
    private mutating func grantCache() {
        let voters = voters
        let hearsQuorum = isQuorum(of: voters) { view.peer($0).map { $0.isLinked && $0.suspectSince == nil } ?? false }
        let since = hearsQuorum ? nil : primaryState?.minoritySince ?? now
        primaryState?.minoritySince = since
        cacheGrant.hiddenThrough = primaryState?.term?.configuration.hiddenThrough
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

    /// When the term must be reconciled again.
    var termTimes: [MonotonicTime?] {
        guard let election = primaryState?.election else { return [] }
        let term = primaryState?.term
        var times = [
            election.repetition.at, term?.opensAt, primaryState?.minoritySince.map { $0 + settings.minorityPatience },
        ]
        if let term, term.configuration.hiddenThrough != nil {
            times.append(term.hiddenSince + settings.hiddenTimeMax)
        }
        if !isElected {
            times += [election.rivalsEnd(among: view.peers), election.majoritySince.map { $0 + settings.proofTime }]
        }
        return times
    }
}
