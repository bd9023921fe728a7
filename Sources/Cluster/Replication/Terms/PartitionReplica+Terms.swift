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
    mutating func reviewTerm(_ store: inout some ReplicaStore & ~Copyable) {
        cacheGrant = CacheGrant()
        isAttested = true
        guard isPrimary else { return }
        guard followsTermRules else {
            reigning?.term = nil
            reigning?.ballot = nil
            return
        }
        let view = view
        reigning?.term?.backers.removeAll { view.peer($0.copy.node)?.link != $0.link }
        if isBallotDue { beginBallot(store) }
        canvass()
        if !isFetching { judgeBallot(&store) }
        attest()
        grantCache()
    }

    private var isFetching: Bool { if case .fetching = reigning?.phase { true } else { false } }

    /// Whether the term is that of the latest ballot.
    var isElected: Bool { reigning?.term.map { $0.attestation.epoch == reigning?.ballot?.epoch } ?? false }

    /// Whether the primary may take its contents for the cluster's, and so forget tombstones.
    var isProven: Bool {
        !followsTermRules || (cacheGrant.access == .open && cacheGrant.veil == nil && reigning?.minoritySince == nil)
    }

    /// The nodes of which the majority is counted.
    var voters: [NodeID] { reigning?.term?.attestation.voters ?? view.order }

    /// Two nodes cannot tell a cut from a death, so each is enough by itself.
    func isQuorum(of voters: [NodeID], _ counts: (NodeID) -> Bool) -> Bool {
        voters.count <= 2 || voters.count { $0 == own.node || counts($0) } * 2 > voters.count
    }

    // MARK: Ballots

    private var isBallotDue: Bool {
        guard let ballot = reigning?.ballot else { return true }
        return view.peers.contains { $0.isLinked && !ballot.includes($0) }
            || (isElected && !voters.allSatisfy(view.order.contains))
    }

    private mutating func beginBallot(_ store: borrowing some ReplicaStore & ~Copyable) {
        let epoch = max(wall.hybrid, savedState.memory.promised + 1)
        let ballot = Ballot(
            own: own, makeTestimony(for: epoch, store), peers: view.peers, at: now, pause: settings.retryTime)
        reigning?.ballot = ballot
        savedState.memory.promised = epoch
    }

    /// A node ignores the question while it follows another record.
    private mutating func canvass() {
        guard let ballot = reigning?.ballot, let record, now >= ballot.repetition.at else { return }
        let silent = ballot.voters.filter { $0.testimony == nil && view.peer($0.copy.node)?.link == $0.link }
        for voter in silent {
            send(.record(record), to: voter.copy.node)
            send(.canvass(epoch: ballot.epoch), to: voter.copy.node)
        }
        let pause = ballot.repetition.pause
        let next = (silent.isEmpty ? .never : now + pause, min(2 * pause, settings.mistrustTime))
        reigning?.ballot?.repetition = next
    }

    mutating func handleTestimony(
        _ testimony: Testimony, by copy: CopyID, _ store: inout some ReplicaStore & ~Copyable
    ) {
        guard let ballot = reigning?.ballot, ballot.epoch == testimony.epoch, let index = ballot.index(of: copy.node),
            ballot.voters[index].copy == copy, ballot.voters[index].testimony == nil,
            let link = ballot.voters[index].link, view.peer(copy.node)?.link == link
        else { return }
        guard testimony.isVote else {
            savedState.memory.promised = max(savedState.memory.promised, testimony.memory.promised)
            reigning?.ballot = nil
            return
        }
        let readAfter = lastNumber
        let now = now
        reigning?.ballot?.note(testimony, at: index, readAfter: readAfter, now: now)
        if isElected { reigning?.term?.backers.append(Term.Backer(copy: copy, link: link)) }
        clearIfForgotten(through: testimony.floor, &store)
    }

    /// The node has sent a rival's record, so its leases no longer count.
    mutating func noteDefection(of id: NodeID) {
        reigning?.term?.backers.removeAll { $0.copy.node == id }
        if reigning?.ballot?.hasAnswered(id) == true { reigning?.ballot = nil }
    }

    // MARK: Attestations

    /// Tells the backers of any change in the complete copies. Writes are answered only once a majority knows.
    private mutating func attest() {
        guard var term = reigning?.term, let record else {
            isAttested = false
            return
        }
        let complete = record.complete.map(\.node)
        if isElected, let ballot = reigning?.ballot {
            var next = term.attestation
            next.complete = complete
            let joined = term.backers.map(\.copy.node).filter { !next.voters.contains($0) && view.order.contains($0) }
            if !joined.isEmpty { next.voters = (next.voters + joined).sorted() }
            next.allowsCopyReads =
                next.voters.count < 5 || view.peers.allSatisfy { $0.link == nil || ballot.hasAnswered($0.id) }
            if next != savedState.memory.attestation {
                next.edit += 1
                term.attestation = next
                remember(next)
            }
            for (index, backer) in term.backers.enumerated() where backer.sentEdit < next.edit {
                flush()
                send(.attest(next), to: backer.copy.node)
                term.backers[index].sentEdit = next.edit
            }
        }
        let edit = term.attestation.edit
        let holders = term.backers.filter { $0.heldEdit == edit }.map(\.copy.node)
        if isQuorum(of: term.attestation.voters, holders.contains) { term.knownEdit = edit }
        isAttested = term.knownEdit == edit && term.attestation.complete == complete
        reigning?.term = term
    }

    mutating func handleAttested(epoch: UInt64, edit: UInt32, by copy: CopyID) {
        guard reigning?.term?.attestation.epoch == epoch,
            let index = reigning?.term?.backers.firstIndex(where: { $0.copy == copy })
        else { return }
        reigning?.term?.backers[index].heldEdit = edit
    }

    // MARK: Requests

    private mutating func grantCache() {
        let voters = voters
        let hearsQuorum = isQuorum(of: voters) { view.peer($0).map { $0.isLinked && $0.suspectSince == nil } ?? false }
        let since = hearsQuorum ? nil : reigning?.minoritySince ?? now
        reigning?.minoritySince = since
        cacheGrant.veil = reigning?.term?.attestation.veil
        if let since, now >= since + settings.minorityPatience {
            cacheGrant.access = .noMajority
        } else if let term = reigning?.term, now >= term.opensAt {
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
        guard let ballot = reigning?.ballot else { return [] }
        let term = reigning?.term
        var times = [
            ballot.repetition.at, term?.opensAt, reigning?.minoritySince.map { $0 + settings.minorityPatience },
        ]
        if let term, term.attestation.veil != nil { times.append(term.veiledAt + settings.veilTime) }
        if !isElected {
            times += [ballot.rivalsEnd(among: view.peers), ballot.majoritySince.map { $0 + settings.proofTime }]
        }
        return times
    }
}
