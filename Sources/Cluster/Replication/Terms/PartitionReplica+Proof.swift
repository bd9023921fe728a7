import Cluster
import Reactor

/// Decides how a ballot ends: the primary's contents are proven, hidden for now, or cleared
/// (cache rules: elections, hidden entries).
extension PartitionReplica {
    private enum Proof {
        /// The primary has every confirmed write, or has it above this veil.
        case found(veil: Version?)
        /// A holder has answered, and is being read.
        case inFlight
        case none
    }

    mutating func judgeBallot(_ store: inout some ReplicaStore & ~Copyable) {
        guard !isElected || reigning?.term?.attestation.veil != nil, var ballot = reigning?.ballot else { return }
        defer { reigning?.ballot = ballot }
        let voters = voters(after: ballot)
        guard isElected || isQuorum(of: voters, ballot.hasAnswered) else { return }
        let since = ballot.majoritySince ?? now
        ballot.majoritySince = since
        let absent = absentNodes(in: ballot)
        let mayLift = ballot.testimonies.allSatisfy { $0.memory.past == .kept }
        let proof = seekProof(in: &ballot)
        var isAwaiting = absent.contains { view.peer($0)?.isPresent == true }
        var veil = isElected ? reigning?.term?.attestation.veil : nil
        var isInDoubt = true
        switch proof {
        case .found(let inherited):
            veil = inherited
            isInDoubt = false
            isAwaiting = false
        case .inFlight: isAwaiting = true
        case .none: break
        }
        // Each write is still on some node, as long as none has crashed.
        if isInDoubt || veil != nil, mayLift, absent.isEmpty {
            ballot.want(ballot.answered.map(\.copy.node))
            isAwaiting = !ballot.answered.allSatisfy(\.isRead)
            if !isAwaiting {
                isInDoubt = false
                veil = nil
            }
        }
        if !isElected {
            guard voters.count <= 2 || now >= ballot.rivalsEnd(among: view.peers) else { return }
            guard !isInDoubt || !isAwaiting || now >= since + settings.proofTime else { return }
            var margin = Interval.zero
            if isInDoubt {
                // A node that may still run can have later versions, by as much as clocks differ.
                if absent.contains(where: { view.peer($0)?.end == nil }) { margin = HybridClock.aheadMax }
                let times = ballot.testimonies.map(\.newestTime) + [store.newestTime, (wall + margin).hybrid]
                veil = Version(time: times.max() ?? 0, node: .max)
            }
            beginTerm(after: ballot, voters: voters, opensAt: now + margin)
        }
        if let hidden = veil, mustClear(absent: absent, mayLift: mayLift, isAwaiting: isAwaiting) {
            let isEmpty = absent.isEmpty && store.isVacant && ballot.testimonies.allSatisfy(\.isVacant)
            if !isEmpty { clear(through: hidden, &store) }
            veil = nil
        }
        reigning?.term?.attestation.veil = veil
        if veil == nil { ballot.want([]) }
    }

    private func seekProof(in ballot: inout Ballot) -> Proof {
        guard let latest = ballot.latest else {
            // The first term takes over whatever the nodes served before the rules applied. It needs all of them: a
            // majority on empty disks would also find no earlier term.
            let isFirst =
                absentNodes(in: ballot).isEmpty && ballot.testimonies.allSatisfy { $0.memory.past == .presumed }
            return isFirst ? .found(veil: nil) : .none
        }
        guard ballot.isWitnessed(latest) else { return .none }
        let holders = ballot.holders(of: latest)
        if let read = holders.first(where: \.isRead) {
            return .found(veil: [latest.veil, read.testimony?.memory.attestation?.veil].compactMap { $0 }.max())
        }
        let linked = holders.filter { view.peer($0.copy.node)?.link == $0.link }
        ballot.want(linked.map(\.copy.node))
        return linked.isEmpty ? .none : .inFlight
    }

    /// A node of the roster becomes a voter when it first answers. So growing from one node to three refuses nothing.
    private func voters(after ballot: Ballot) -> [NodeID] {
        guard let latest = ballot.latest, ballot.isWitnessed(latest) else { return view.order.sorted() }
        let known = ballot.testimonies.flatMap { $0.memory.attestation?.voters ?? [] }
        return view.order.filter { known.contains($0) || ballot.hasAnswered($0) }.sorted()
    }

    /// The nodes that may have confirmed writes and have not answered.
    private func absentNodes(in ballot: Ballot) -> [NodeID] {
        let nodes = view.order + view.peers.filter(\.isPresent).map(\.id) + (ballot.latest?.voters ?? [])
        return nodes.filter { !ballot.hasAnswered($0) }
    }

    private mutating func beginTerm(after ballot: Ballot, voters: [NodeID], opensAt: MonotonicTime) {
        let before = reigning?.term
        let backers = ballot.answered.compactMap { voter in
            voter.link.flatMap {
                view.peer(voter.copy.node)?.link == $0 ? Term.Backer(copy: voter.copy, link: $0) : nil
            }
        }
        let term = Term(
            attestation: Attestation(epoch: ballot.epoch, edit: 0, complete: [], voters: voters), backers: backers,
            opensAt: max(opensAt, before?.opensAt ?? .zero),
            veiledAt: before.flatMap { $0.attestation.veil == nil ? nil : $0.veiledAt } ?? now)
        reigning?.term = term
    }

    /// Whether the hidden entries can no longer be proven. A node that stops leaves that to the next start.
    private func mustClear(absent: [NodeID], mayLift: Bool, isAwaiting: Bool) -> Bool {
        guard !view.isStopping, let term = reigning?.term else { return false }
        if now >= term.veiledAt + settings.veilTime { return true }
        let mayMeetSurvivor = term.attestation.voters.count <= 2 && !absent.isEmpty
        return !isAwaiting
            && (!(mayLift || mayMeetSurvivor) || absent.contains { !view.isKnown($0) || view.peer($0)?.end == .crash })
    }

    private mutating func clear(through version: Version, _ store: inout some ReplicaStore & ~Copyable) {
        let entry = ReplicaEntry.clear(through: version)
        guard store.apply(entry) else { return }
        append(ReplicaRecord(entries: [entry]))
        restartForgetting(for: entry)
        outbox.append(.cleared)
    }

    /// A voter has forgotten tombstones that this node never saw, so its older entries may have been deleted.
    mutating func clearIfForgotten(through floor: UInt64, _ store: inout some ReplicaStore & ~Copyable) {
        guard floor > savedState.floor, floor < .max, savedState.confirmedAt < floor else { return }
        if !store.isVacant { clear(through: Version(time: floor + 1, node: 0), &store) }
        forgetTombstones(through: floor, &store)
    }
}
