import Cluster
import DequeModule
package import Reactor

/// Chooses between records, and begins and ends primary epochs
/// (cache rules: records, record conflicts, boot ids, takeover, catch-up, overruling).
extension PartitionReplica {
    /// - Parameter sender: the node that sent the record, or nil for gossip. If its record loses, it is sent ours.
    mutating func mergeRecord(_ other: PartitionRecord, from sender: NodeID?) {
        let isNew = known.notePrimaryEpoch(other.primaryEpoch)
        guard let record else { return adopt(other, isNew: isNew) }
        guard other != record else { return }
        if other.beats(record, order: view.order, isAlive: isAlive) {
            guard mayOverrule(other) else { return adopt(other, isNew: isNew) }
            overrule(other)
            if let sender { answerRecord(to: sender) }
            return
        }
        // An older edit of this primary epoch's own record, which gossip has brought back.
        if primaryState != nil, other.isSamePrimaryEpoch(as: record), other.edit < record.edit { return }
        // A record that loses here may win where different nodes seem alive. A higher primary epoch makes ours win
        // everywhere.
        if primaryState != nil, !isMistrusted, other.primaryEpoch >= record.primaryEpoch { raise() }
        if let sender { answerRecord(to: sender) }
    }

    /// Sends the current record to a node whose message was based on a different one.
    mutating func answerRecord(to id: NodeID) {
        if let record = known.takeAnswer(for: id, at: now) { send(.record(record), to: id) }
    }

    /// The only way in which the record changes.
    mutating func replaceRecord(with new: PartitionRecord) {
        guard known.adopt(new, at: now) else { return }
        offers.notePrimaryChange()
        withdrawVote(for: new)
    }

    /// - Parameter isNew: whether the record's primary epoch is higher than any that this node had heard of.
    private mutating func adopt(_ new: PartitionRecord, isNew: Bool) {
        let isReady = source?.isReady ?? false
        if record?.primary != new.primary {
            followed.noteBreak()
            trees.dropBacklogs()
        }
        replaceRecord(with: new)
        if primaryState != nil { stepDown(for: new) }
        countCachedRepliesOfPrimary()
        dismissal.noteReportOutdated(at: now)
        if new.primary == own { beginInherited(isReady: isReady, isNew: isNew) }
    }

    /// Refuses the pending writes, so that they are retried at the new primary (cache rule: stalls). The followers get
    /// the record that won, because this loop goes on granting read leases for its other partitions.
    private mutating func stepDown(for winner: PartitionRecord) {
        for follower in writes.followers { send(.record(winner), to: follower.copy.node) }
        for write in writes.pending { outbox.append(.refuse(write.token, .primaryEpochLost)) }
        primaryState = nil
        writes = WriteStream()
    }

    /// Continues the primary epoch under a number above all known ones.
    private mutating func raise() {
        guard var record else { return }
        record.primaryEpoch = known.highest.next
        record.edit = 1
        publishRecord(record)
    }

    /// The primary changes its own record (cache rule: records).
    mutating func edit(_ change: (inout PartitionRecord) -> Void) {
        guard var record else { return }
        let old = record
        change(&record)
        guard record != old else { return }
        noteStaleReaders(removedFrom: old, in: record)
        record.edit += 1
        if !record.isPartial { record.base = nil }
        publishRecord(record)
    }

    /// Stores and publishes the record. Followers get it directly, ahead of any message that depends on it.
    private mutating func publishRecord(_ new: PartitionRecord) {
        replaceRecord(with: new)
        reconcileSchedule.request()
        if followsTermRules { isConfigurationCommitted = false }
        outbox.append(.publish(new))
        for follower in writes.followers { send(.record(new), to: follower.copy.node) }
    }

    // MARK: Takeovers in a minority

    /// Whether a later primary epoch may exist that this node has not heard of (cache rule: overruling).
    package func mayHaveRival(at now: MonotonicTime) -> Bool { needsMajority && now < trust.informedAt }

    mutating func noteMajority() {
        trust.noteView(hearsMajority: hearsMajority, informedBy: now + settings.informTime)
    }

    /// A primary epoch that the majority has not told its primary of was begun by a node that was cut off.
    private func mayOverrule(_ rival: PartitionRecord) -> Bool {
        isInServingPhase && needsMajority && now >= trust.informedAt && record?.isPartial == false
            && rival.primary.node != own.node && known.highest < .highest
    }

    private mutating func overrule(_ rival: PartitionRecord) {
        raise()
        // Any node may have taken writes from the rival.
        primaryState?.comparedAt = [:]
        markIncomplete(Set(record?.complete.filter { $0.node == rival.primary.node } ?? []))
        // The rival left the stream when it took over, so it needs a new one, and a comparison.
        if let index = writes.follower(rival.primary.node) { dismissFollower(writes.followers[index].copy) }
        // If the rival overrules this primary epoch in turn, it wins, so that the two cannot go on for ever.
        trust.notePrimaryEpochChange(informedBy: now + settings.informTime)
    }

    // MARK: Takeover

    mutating func takeOverIfDue() {
        guard primaryState == nil else { return }
        if let record, isAlive(record.primary) { return }
        let living = (record?.complete ?? []).filter(isAlive)
        if let successor = living.min(by: { view.rank(of: $0.node) < view.rank(of: $1.node) }) {
            guard successor == own else { return }
        } else {
            let first = view.order.first { $0 == own.node || view.peer($0)?.isPresent ?? false }
            guard first == own.node else { return }
        }
        claim(living: living)
    }

    /// Takes over (cache rule: takeover). If no complete copy is alive, the primary epoch is partial until the primary
    /// has read every node that may hold entries.
    private mutating func claim(living: [CopyID]) {
        var missed = Set(record?.missed ?? [])
        if living.isEmpty {
            // Any node may have been the last to stop.
            if record == nil, settings.isAfterCleanStop { missed.formUnion(view.order) }
            missed.formUnion(view.rosterOwners)
            missed.formUnion((record?.complete ?? []).map(\.node))
            missed = missed.filter(view.isKnown)
            missed.remove(own.node)
        }
        begin(since: known.highest.next)
        publishRecord(
            PartitionRecord(
                primaryEpoch: known.highest.next, edit: 1, primary: own, complete: Array(Set(living + [own])),
                missed: missed.sorted(), base: record?.foundation))
        beginFetching()
    }

    /// Begins a primary epoch that another node has handed over, or that a received record assigns to this node.
    ///
    /// This node may have been primary under the same number before, on another side of a split and unknown to the
    /// sender. Replies from that primary epoch would then count in this one. So unless the number is new, it uses the
    /// next one.
    ///
    /// - Parameter isReady: whether this node matched the offer's digest, and nothing has changed since.
    private mutating func beginInherited(isReady: Bool, isNew: Bool) {
        begin(since: isNew ? known.highest : known.highest.next)
        if isReady, isNew {
            primaryState?.phase = .serving
            // The predecessor has just shown that its primary epoch was the latest.
            trust.notePrimaryEpochChange(informedBy: now)
            reconcileFollowers()
        } else {
            beginFetching()
        }
    }

    /// Renumbers a primary epoch that was inherited under a used number. This has to wait until the node trusts its
    /// state.
    mutating func raiseIfUsed() {
        if let primaryState, let record, record.primaryEpoch < primaryState.since { raise() }
    }

    private mutating func begin(since: PrimaryEpoch) {
        primaryState = PrimaryState(since: since)
        writes = WriteStream()
        followed.noteBreak()
        trees.dropBacklogs()
        if followsTermRules { cacheGrant.access = .soon }
        dismissal.notePrimaryEpochBegun()
    }

    private mutating func beginFetching() {
        let complete = Set((record?.complete ?? []).map(\.node))
        let present = view.peers.filter(\.isPresent)
        let first = view.order.filter { id in present.contains { $0.id == id } }
        let asked = first.prefix(ReplicationLimits.fetchPeersMax) + present.map(\.id).filter(complete.contains)
        primaryState?.phase = .fetching(until: now + settings.fetchTime, waiting: Set(asked).sorted())
    }

    /// Starts serving once all present nodes that were asked have been read, or the time is up (cache rule: catch-up).
    mutating func endFetchingIfDue() {
        guard case .fetching(let until, let waiting) = primaryState?.phase else { return }
        let present = waiting.filter { view.peer($0)?.isPresent ?? false }
        guard present.isEmpty || now >= until else {
            primaryState?.phase = .fetching(until: until, waiting: present)
            return
        }
        primaryState?.phase = .serving
        let equal = (primaryState?.equal ?? []).union([own.node])
        edit { record in record.complete.removeAll { !equal.contains($0.node) } }
    }
}
