import Cluster
import Reactor

/// A node's part as a voter and witness (cache rules: terms, elections, majority lease).
extension PartitionReplica {
    var followsTermRules: Bool {
        view.termRules == .on || (view.termRules == .undecided && savedState.memory.promised > 0)
    }

    /// Whether the term lets this copy answer reads under a lease.
    var mayReadUnderTerm: Bool {
        guard followsTermRules else { return true }
        let memory = savedState.memory
        guard let termConfiguration = memory.termConfiguration, vote.primary != nil else { return false }
        return memory.holdsAll && termConfiguration.termNumber == memory.promised
            && termConfiguration.hiddenThrough == nil
            && termConfiguration.allowsCopyReads
    }

    func makeVoteResponse(for termNumber: UInt64, _ store: borrowing some ReplicaStore & ~Copyable) -> VoteResponse {
        var voteResponse = VoteResponse(termNumber: termNumber, memory: savedState.memory)
        voteResponse.isLive = vote.isLive
        voteResponse.isVacant = store.isVacant
        voteResponse.floor = savedState.floor
        voteResponse.newestTime = store.newestTime
        let end = known.ruledSince + settings.rivalTime
        guard now < end else { return voteResponse }
        voteResponse.leasesEndIn = UInt16(clamping: end.since(now).milliseconds)
        // The last process may have granted a lease to any node.
        let isNew = now < startedAt + settings.rivalTime
        voteResponse.leaseHolders = view.peers.map(\.id).filter { id in
            isNew || now < (readLeasesGranted[id] ?? .zero)
                || majorityLeasesGranted[id].map { now < $0 + settings.readLeaseWait } ?? false
        }
        return voteResponse
    }

    mutating func handleVoteRequest(
        _ termNumber: UInt64, from primary: CopyID, in primaryEpoch: PrimaryEpoch,
        _ store: borrowing some ReplicaStore & ~Copyable
    ) {
        var voteResponse = makeVoteResponse(for: termNumber, store)
        let promised = savedState.memory.promised
        voteResponse.isVote = termNumber > promised || (termNumber == promised && vote.primary == primary)
        if voteResponse.isVote {
            savedState.memory.promised = termNumber
            vote.primary = primary
        }
        send(.voteResponse(voteResponse), to: primary.node, in: primaryEpoch)
    }

    mutating func handleConfiguration(
        _ termConfiguration: TermConfiguration, from primary: CopyID, in primaryEpoch: PrimaryEpoch
    ) {
        guard vote.primary == primary, termConfiguration.termNumber == savedState.memory.promised else { return }
        let before = savedState.memory
        remember(termConfiguration)
        let isUnchanged =
            before.termConfiguration?.termNumber == termConfiguration.termNumber
            && before.termConfiguration?.hiddenThrough == termConfiguration.hiddenThrough
        if savedState.memory.holdsAll, !(before.holdsAll && isUnchanged) {
            // The entries that the primary has just read may wait in a backlog.
            savedState.memory.holdsAll = false
            vote.awaitsStream = true
        }
        send(
            .configurationAck(termNumber: termConfiguration.termNumber, edit: termConfiguration.edit), to: primary.node,
            in: primaryEpoch)
    }

    mutating func remember(_ termConfiguration: TermConfiguration) {
        savedState.memory.termConfiguration = termConfiguration
        savedState.memory.holdsAll = termConfiguration.complete.contains(own.node) && record?.isComplete(own) == true
        if termConfiguration.hiddenThrough == nil { savedState.memory.past = .kept }
        vote.isLive = true
        vote.awaitsStream = false
    }

    mutating func reconcileVote() {
        if !followsTermRules, savedState.memory.termConfiguration == nil { savedState.memory.past = .presumed }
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
    /// See `VoteResponse.isLive`.
    var isLive = false
    /// The attestation lists this copy, which has yet to apply the stream before it.
    var awaitsStream = false
}
