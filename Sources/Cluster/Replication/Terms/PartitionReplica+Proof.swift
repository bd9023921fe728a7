import Cluster
import Reactor

/// Decides how a ballot ends: the primary's contents are proven, hidden for now, or cleared
/// (cache rules: elections, hidden entries).
extension PartitionReplica {
    private enum Proof {
        /// The primary has every confirmed write, or has it above this veil.
        case found(hiddenThrough: Version?)
        /// A holder has answered, and is being read.
        case inFlight
        case none
    }

    mutating func decideElection(_ store: inout some ReplicaStore & ~Copyable) {
        guard !isElected || primaryState?.term?.termConfiguration.hiddenThrough != nil,
            var election = primaryState?.election
        else { return }
        defer { primaryState?.election = election }
        let voters = voters(after: election)
        guard isElected || isQuorum(of: voters, election.hasAnswered) else { return }
        let since = election.majoritySince ?? now
        election.majoritySince = since
        let absent = absentNodes(in: election)
        let mayLift = election.voteResponses.allSatisfy { $0.memory.past == .kept }
        let proof = seekProof(in: &election)
        var isAwaiting = absent.contains { view.peer($0)?.isPresent == true }
        var hiddenThrough = isElected ? primaryState?.term?.termConfiguration.hiddenThrough : nil
        var isInDoubt = true
        switch proof {
        case .found(let inherited):
            hiddenThrough = inherited
            isInDoubt = false
            isAwaiting = false
        case .inFlight: isAwaiting = true
        case .none: break
        }
        // Each write is still on some node, as long as none has crashed.
        if isInDoubt || hiddenThrough != nil, mayLift, absent.isEmpty {
            election.want(election.answered.map(\.copy.node))
            isAwaiting = !election.answered.allSatisfy(\.isRead)
            if !isAwaiting {
                isInDoubt = false
                hiddenThrough = nil
            }
        }
        if !isElected {
            guard voters.count <= 2 || now >= election.rivalsEnd(among: view.peers) else { return }
            guard !isInDoubt || !isAwaiting || now >= since + settings.proofTime else { return }
            var margin = Interval.zero
            if isInDoubt {
                // A node that may still run can have later versions, by as much as clocks differ.
                if absent.contains(where: { view.peer($0)?.end == nil }) { margin = HybridClock.aheadMax }
                let times = election.voteResponses.map(\.newestTime) + [store.newestTime, (wall + margin).hybrid]
                hiddenThrough = Version(time: times.max() ?? 0, node: .max)
            }
            beginTerm(after: election, voters: voters, opensAt: now + margin)
        }
        if let hidden = hiddenThrough, mustClear(absent: absent, mayLift: mayLift, isAwaiting: isAwaiting) {
            let isEmpty = absent.isEmpty && store.isVacant && election.voteResponses.allSatisfy(\.isVacant)
            if !isEmpty { clear(through: hidden, &store) }
            hiddenThrough = nil
        }
        primaryState?.term?.termConfiguration.hiddenThrough = hiddenThrough
        if hiddenThrough == nil { election.want([]) }
    }

    private func seekProof(in election: inout Election) -> Proof {
        guard let latest = election.latest else {
            // The first term takes over whatever the nodes served before the rules applied. It needs all of them: a
            // majority on empty disks would also find no earlier term.
            let isFirst =
                absentNodes(in: election).isEmpty && election.voteResponses.allSatisfy { $0.memory.past == .presumed }
            return isFirst ? .found(hiddenThrough: nil) : .none
        }
        guard election.isConfirmedByQuorum(latest) else { return .none }
        let holders = election.holders(of: latest)
        if let read = holders.first(where: \.isRead) {
            return .found(
                hiddenThrough: [latest.hiddenThrough, read.voteResponse?.memory.termConfiguration?.hiddenThrough]
                    .compactMap { $0 }.max())
        }
        let linked = holders.filter { view.peer($0.copy.node)?.link == $0.link }
        election.want(linked.map(\.copy.node))
        return linked.isEmpty ? .none : .inFlight
    }

    /// A node of the roster becomes a voter when it first answers. So growing from one node to three refuses nothing.
    private func voters(after election: Election) -> [NodeID] {
        guard let latest = election.latest, election.isConfirmedByQuorum(latest) else { return view.order.sorted() }
        let known = election.voteResponses.flatMap { $0.memory.termConfiguration?.voters ?? [] }
        return view.order.filter { known.contains($0) || election.hasAnswered($0) }.sorted()
    }

    /// The nodes that may have confirmed writes and have not answered.
    private func absentNodes(in election: Election) -> [NodeID] {
        let nodes = view.order + view.peers.filter(\.isPresent).map(\.id) + (election.latest?.voters ?? [])
        return nodes.filter { !election.hasAnswered($0) }
    }

    private mutating func beginTerm(after election: Election, voters: [NodeID], opensAt: MonotonicTime) {
        let before = primaryState?.term
        let backers = election.answered.compactMap { voter in
            voter.link.flatMap {
                view.peer(voter.copy.node)?.link == $0 ? CacheTerm.Backer(copy: voter.copy, link: $0) : nil
            }
        }
        let term = CacheTerm(
            termConfiguration: TermConfiguration(
                termNumber: election.termNumber, edit: 0, complete: [], voters: voters), backers: backers,
            opensAt: max(opensAt, before?.opensAt ?? .zero),
            hiddenSince: before.flatMap { $0.termConfiguration.hiddenThrough == nil ? nil : $0.hiddenSince } ?? now)
        primaryState?.term = term
    }

    /// Whether the hidden entries can no longer be proven. A node that stops leaves that to the next start.
    private func mustClear(absent: [NodeID], mayLift: Bool, isAwaiting: Bool) -> Bool {
        guard !view.isStopping, let term = primaryState?.term else { return false }
        if now >= term.hiddenSince + settings.hiddenTimeMax { return true }
        let mayMeetSurvivor = term.termConfiguration.voters.count <= 2 && !absent.isEmpty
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
