import Cluster
import Reactor

/// A node's part as a voter and witness (cache rules: terms, elections, majority lease).
extension PartitionReplica {
    var followsTermRules: Bool {
        view.termRules == .on || (view.termRules == .undecided && savedState.memory.promised > 0)
    }

    /// Whether the term lets this copy answer reads under a lease.
    var isAttestedReader: Bool {
        guard followsTermRules else { return true }
        let memory = savedState.memory
        guard let attestation = memory.attestation, vote.primary != nil else { return false }
        return memory.holdsAll && attestation.epoch == memory.promised && attestation.veil == nil
            && attestation.allowsCopyReads
    }

    func makeTestimony(for epoch: UInt64, _ store: borrowing some ReplicaStore & ~Copyable) -> Testimony {
        var testimony = Testimony(epoch: epoch, memory: savedState.memory)
        testimony.isLive = vote.isLive
        testimony.isVacant = store.isVacant
        testimony.floor = savedState.floor
        testimony.newestTime = store.newestTime
        let end = known.ruledSince + settings.rivalTime
        guard now < end else { return testimony }
        testimony.leasesEndIn = UInt16(clamping: end.since(now).milliseconds)
        // The last process may have granted a lease to any node.
        let isNew = now < startedAt + settings.rivalTime
        testimony.leaseHolders = view.peers.map(\.id).filter { id in
            isNew || now < (readLeasesGranted[id] ?? .zero)
                || majorityLeasesGranted[id].map { now < $0 + settings.readLeaseWait } ?? false
        }
        return testimony
    }

    mutating func handleCanvass(
        _ epoch: UInt64, from primary: CopyID, in reign: Reign, _ store: borrowing some ReplicaStore & ~Copyable
    ) {
        var testimony = makeTestimony(for: epoch, store)
        let promised = savedState.memory.promised
        testimony.isVote = epoch > promised || (epoch == promised && vote.primary == primary)
        if testimony.isVote {
            savedState.memory.promised = epoch
            vote.primary = primary
        }
        send(.testimony(testimony), to: primary.node, in: reign)
    }

    mutating func handleAttestation(_ attestation: Attestation, from primary: CopyID, in reign: Reign) {
        guard vote.primary == primary, attestation.epoch == savedState.memory.promised else { return }
        let before = savedState.memory
        remember(attestation)
        let isUnchanged = before.attestation?.epoch == attestation.epoch && before.attestation?.veil == attestation.veil
        if savedState.memory.holdsAll, !(before.holdsAll && isUnchanged) {
            // The entries that the primary has just read may wait in a backlog.
            savedState.memory.holdsAll = false
            vote.awaitsStream = true
        }
        send(.attested(epoch: attestation.epoch, edit: attestation.edit), to: primary.node, in: reign)
    }

    mutating func remember(_ attestation: Attestation) {
        savedState.memory.attestation = attestation
        savedState.memory.holdsAll = attestation.complete.contains(own.node) && record?.isComplete(own) == true
        if attestation.veil == nil { savedState.memory.past = .kept }
        vote.isLive = true
        vote.awaitsStream = false
    }

    mutating func reviewVote() {
        if !followsTermRules, savedState.memory.attestation == nil { savedState.memory.past = .presumed }
        guard vote.awaitsStream, source == nil || trees.backlogs.isEmpty else { return }
        vote.awaitsStream = false
        savedState.memory.holdsAll = source != nil
    }

    /// The former primary must hear of its rival before it gets another lease from this loop.
    mutating func withdrawVote(for winner: PartitionRecord) {
        if let former = vote.primary, view.mayRun(former) { send(.record(winner), to: former.node) }
        vote.primary = nil
        vote.awaitsStream = false
    }
}

/// The part of a node's vote that a snapshot does not keep.
struct RunningVote: Sendable {
    /// The other node that has this node's vote, as long as the record names it.
    var primary: CopyID?
    /// See `Testimony.isLive`.
    var isLive = false
    /// The attestation lists this copy, which has yet to apply the stream before it.
    var awaitsStream = false
}
