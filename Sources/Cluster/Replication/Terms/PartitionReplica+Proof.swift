import Cluster
import Reactor

/// Carries out an `ElectionResult`: the primary begins its term, and serves, hides or clears its entries
/// (cache rules: elections, hidden entries).
extension PartitionReplica {
    /// An election that is won stays open while entries are hidden, because late votes may still prove them.
    mutating func decideElection(_ store: inout some ReplicaStore & ~Copyable) {
        let term = primaryState?.term
        guard var election = primaryState?.election, !isElected || term?.configuration.hiddenThrough != nil else {
            return
        }
        let situation = Election.Situation(
            view: view, term: term, now: now, wall: wall, isVacant: store.isVacant, newestTime: store.newestTime,
            settings: settings)
        let result = election.result(in: situation)
        guard result != .noQuorum else { return }

        election.majoritySince = election.majoritySince ?? now
        if let nodes = election.evidence(in: view).nodesToRead { election.wantRead(nodes) }
        switch result {
        case .noQuorum, .waiting: primaryState?.election = election
        case .serveAll: adoptTerm(of: election, hiding: nil, situation)
        case .hide(let version): adoptTerm(of: election, hiding: version, situation)
        case .clear(let version):
            adoptTerm(of: election, hiding: nil, situation)
            clear(through: version, &store)
        }
    }

    private mutating func adoptTerm(of election: Election, hiding: Version?, _ situation: Election.Situation) {
        var election = election
        var term = election.term(in: situation)
        term.configuration.hiddenThrough = hiding
        if hiding == nil { election.wantRead([]) }
        primaryState?.term = term
        primaryState?.election = election
    }

    /// Writes one tombstone for all entries up to `version`, and streams it to the followers.
    private mutating func clear(through version: Version, _ store: inout some ReplicaStore & ~Copyable) {
        let entry = ReplicaEntry.clear(through: version)
        guard store.apply(entry) else { return }
        append(ReplicaRecord(entries: [entry]))
        restartForgetting(for: entry)
        outbox.append(.cleared)
    }

    /// A voter has forgotten its tombstones up to the time `floor`. If this copy was last in sync before then
    /// (`confirmedAt`), it may have missed a delete that nobody remembers, so its older entries must go. The check for
    /// `.max` only keeps a peer's number from overflowing.
    mutating func clearIfForgotten(through floor: UInt64, _ store: inout some ReplicaStore & ~Copyable) {
        guard floor > savedState.floor, floor < .max, savedState.confirmedAt < floor else { return }
        if !store.isVacant { clear(through: Version(time: floor + 1, node: 0), &store) }
        forgetTombstones(through: floor, &store)
    }
}
