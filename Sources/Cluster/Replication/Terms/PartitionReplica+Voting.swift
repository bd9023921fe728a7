import Cluster
import Reactor

/// A node votes, and stores the primary's configuration (cache rules: terms, elections, majority lease).
extension PartitionReplica {
    /// Terms are off while old data may have queues in the cache, which an election could clear (`TermRules`). A node
    /// that has ever voted knows that they are on.
    var followsTermRules: Bool {
        view.termRules == .on || (view.termRules == .undecided && savedState.memory.promised > 0)
    }

    /// Whether the term lets this copy answer reads under a lease.
    var mayReadUnderTerm: Bool {
        guard followsTermRules else { return true }
        let memory = savedState.memory
        guard let configuration = memory.termConfiguration, vote.primary != nil else { return false }
        return memory.holdsAll && configuration.termNumber == memory.promised
            && configuration.hiddenThrough == nil
            && configuration.allowsCopyReads
    }

    func makeVoteResponse(for termNumber: UInt64, _ store: borrowing some ReplicaStore & ~Copyable) -> VoteResponse {
        var response = VoteResponse(termNumber: termNumber, memory: savedState.memory)
        response.isFromThisRun = vote.isFromThisRun
        response.isVacant = store.isVacant
        response.floor = savedState.floor
        response.newestTime = store.newestTime
        // This node last changed its primary at `ruledSince`. Each lease that it granted the former one, and each read
        // lease which that one passed on, ends within `rivalTime` of that.
        let end = known.ruledSince + settings.rivalTime
        guard now < end else { return response }
        response.leasesEndIn = UInt16(clamping: end.since(now).milliseconds)
        // The last process may have granted a lease to any node.
        let isNew = now < startedAt + settings.rivalTime
        response.leaseHolders = view.peers.map(\.id).filter { id in
            // A primary may pass on a read lease at the very end of its majority lease.
            isNew || now < (readLeasesGranted[id] ?? .zero)
                || majorityLeasesGranted[id].map { now < $0 + settings.readLeaseWait } ?? false
        }
        return response
    }

    mutating func handleVoteRequest(
        _ termNumber: UInt64, from primary: CopyID, in primaryEpoch: PrimaryEpoch,
        _ store: borrowing some ReplicaStore & ~Copyable
    ) {
        var response = makeVoteResponse(for: termNumber, store)
        let promised = savedState.memory.promised
        response.isGranted = termNumber > promised || (termNumber == promised && vote.primary == primary)
        if response.isGranted {
            savedState.memory.promised = termNumber
            vote.primary = primary
        }
        send(.voteResponse(response), to: primary.node, in: primaryEpoch)
    }

    mutating func handleConfiguration(
        _ configuration: TermConfiguration, from primary: CopyID, in primaryEpoch: PrimaryEpoch
    ) {
        guard vote.primary == primary, configuration.termNumber == savedState.memory.promised else { return }
        let before = savedState.memory
        remember(configuration)
        let isUnchanged =
            before.termConfiguration?.termNumber == configuration.termNumber
            && before.termConfiguration?.hiddenThrough == configuration.hiddenThrough
        if savedState.memory.holdsAll, !(before.holdsAll && isUnchanged) {
            // Being listed is not enough: the entries that the primary has just read may still wait in a backlog here.
            savedState.memory.holdsAll = false
            vote.awaitsStream = true
        }
        send(
            .configurationAck(termNumber: configuration.termNumber, edit: configuration.edit), to: primary.node,
            in: primaryEpoch)
    }

    mutating func remember(_ configuration: TermConfiguration) {
        precondition(
            configuration.termNumber <= savedState.memory.promised, "term \(configuration.termNumber) got no vote here")
        savedState.memory.termConfiguration = configuration
        savedState.memory.holdsAll = configuration.complete.contains(own.node) && record?.isComplete(own) == true
        // A term that hides nothing has proven or cleared all old entries, so earlier crashes no longer matter.
        if configuration.hiddenThrough == nil { savedState.memory.past = .kept }
        vote.isFromThisRun = true
        vote.awaitsStream = false
    }

    /// A listed copy claims to be complete only once it has applied its backlog.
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
    /// See `VoteResponse.isFromThisRun`.
    var isFromThisRun = false
    /// The configuration lists this copy, which has yet to apply the stream before it.
    var awaitsStream = false
}
