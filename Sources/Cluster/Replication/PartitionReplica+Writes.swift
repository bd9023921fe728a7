package import Cluster
import DequeModule
import Reactor

/// The write path: the layer above executes a write, and the replica numbers it, streams it to all followers and
/// releases its answer (cache rules: lagging replicas, versions, acknowledgements).
extension PartitionReplica {
    /// Replicates a write that the primary has executed. Call this only while `route` returns `execute`.
    ///
    /// - Parameters:
    ///   - record: the write's changes, or their `repetition` for a retry. Nil if the changes are unknown; then only
    ///     copies that hold everything count.
    ///   - entries: further changes that do not fit in `record`. They are streamed before it.
    package mutating func replicateWrite(
        _ record: ReplicaRecord?, behind entries: [ReplicaEntry] = [], token: WriteToken, demand: AckDemand = .usual,
        at moment: Moment
    ) {
        precondition(isServing, "a write on a node that does not serve")
        now = max(now, moment.monotonic)
        var demand = demand
        if case .second = demand, !needsSecondReplica { demand = .usual }
        let before = writes.sequence
        executed(record, behind: entries)
        writes.append(
            PendingWrite(
                token: token, first: min(before + 1, writes.sequence), sequence: writes.sequence,
                isRepeated: record == nil, demand: demand, patientUntil: now + settings.acknowledgeTime))
    }

    /// Like `replicateWrite`, but no answer waits, and the node may have stopped serving.
    package mutating func executed(_ record: ReplicaRecord?, behind entries: [ReplicaEntry]) {
        dropped(entries)
        if let record { append(record) }
    }

    /// Replicates removals by expiry, eviction or invalidation. No answer waits for them. They go out with the next
    /// `flush`, in as many records as needed.
    package mutating func dropped(_ entries: [ReplicaEntry]) {
        guard !entries.isEmpty, isPrimary else { return }
        for piece in ReplicaRecord.pieces(of: entries) { append(ReplicaRecord(entries: piece)) }
    }

    /// The most copies that a write can ask for. Check this before executing the write (cache rule: acknowledgements).
    package var copiesMax: Int { view.peers.count { $0.isPresent } }

    /// Whether another node may hold an entry that is removed here, or an older value of its key, and could bring it
    /// back. Complete copies cannot, because the stream tells them of the removal. Neither can nodes found empty.
    var isPerhapsHeldElsewhere: Bool {
        guard let primaryState, let record else { return true }
        func isAccountedFor(_ id: NodeID) -> Bool {
            if id == own.node { return true }
            guard let index = writes.follower(id) else {
                return primaryState.vacant[id].map { $0 == view.peer(id)?.link } ?? false
            }
            return primaryState.equal.contains(id) && record.isComplete(writes.followers[index].copy)
        }
        // Nodes that were removed from the roster still have their entries.
        return !view.order.allSatisfy(isAccountedFor) || view.peers.contains { $0.isLeaving && !isAccountedFor($0.id) }
    }

    /// Whether this node serves the partition and streams its writes to `node`.
    package func isFollowed(by node: NodeID) -> Bool { isServing && writes.follower(node) != nil }

    /// The sequence numbers of the records that the follower `node` has not acknowledged.
    package func unacknowledged(by node: NodeID) -> Range<UInt64> {
        (writes.follower(node).map { writes.followers[$0].acknowledged } ?? writes.sequence) + 1..<writes.sequence + 1
    }

    mutating func append(_ record: ReplicaRecord) {
        if let cachedReply = record.cachedReply { recent.insert(cachedReply, now: now) }
        if isPrimary { writes.append(record) }
    }

    // MARK: Sending

    /// Sends each follower the records that it lacks.
    mutating func flush() {
        for index in writes.followers.indices {
            while let (records, first) = writes.unsentRecords(to: index) { stream(records, first: first, to: index) }
        }
    }

    /// Sends `maintenance` to all followers, behind the records already streamed to them.
    mutating func stream(_ maintenance: ReplicationMessage.Maintenance) {
        for index in writes.followers.indices { stream([], first: writes.sequence + 1, maintenance, to: index) }
    }

    /// Sends lagging followers an empty batch. A follower that has dropped the end of its stream answers with `gap`.
    /// In an idle partition, no write would reveal that.
    mutating func probeLaggingFollowers() {
        for (index, follower) in writes.followers.enumerated() where follower.isLagging && now >= follower.probeAt {
            writes.followers[index].probeAt = now + settings.sessionTime
            stream([], first: follower.sent + 1, to: index)
        }
    }

    mutating func stream(
        _ records: [ReplicaRecord], first: UInt64, _ maintenance: ReplicationMessage.Maintenance? = nil, to index: Int
    ) {
        let follower = writes.followers[index]
        let batch = ReplicationMessage.Batch(
            stream: follower.stream, first: first, isStart: !follower.hasStarted, records: records,
            maintenance: maintenance)
        writes.followers[index].hasStarted = true
        writes.noteSent(through: batch.last, to: index)
        send(.replicate(batch), to: follower.copy.node)
    }

    /// Applies a batch of the primary's stream. A follower that has missed part of the stream is incomplete, even if
    /// the record still lists it.
    mutating func follow(
        _ batch: ReplicationMessage.Batch, from primary: CopyID, in primaryEpoch: PrimaryEpoch,
        _ store: inout some ReplicaStore & ~Copyable
    ) {
        guard let link = view.peer(primary.node)?.link else { return }
        guard followed.noteBatch(batch, from: primary, link: link) else {
            reconcileSchedule.request()
            return send(.gap, to: primary.node, in: primaryEpoch)
        }
        var time: UInt64 = 0
        for record in batch.records {
            for entry in record.entries { time = max(time, entry.version.time) }
            if record.entries.contains(where: \.needsTree) {
                apply(withTrees: record.entries, &store)
            } else {
                for entry in record.entries { _ = store.apply(entry) }
            }
            if let cachedReply = record.cachedReply { recent.insert(cachedReply, now: now) }
            followed.noteApplied(record, restDueBy: now + settings.tornTime)
        }
        switch batch.maintenance {
        case .expire(let wall, let leavesTombstones):
            _ = store.expire(through: wall, leavesTombstones: leavesTombstones)
        case .forget(let time) where time > savedState.floor: forgetTombstones(through: time, &store)
        case .forget, nil: break
        }
        if time > 0 { outbox.append(.merge(time: time)) }
        send(
            .acknowledge(stream: batch.stream, sequence: batch.last, pressure: store.pressure), to: primary.node,
            in: primaryEpoch)
    }

    mutating func acknowledged(_ sequence: UInt64, of stream: UInt64, by copy: CopyID) {
        guard let index = writes.follower(copy.node) else { return }
        let before = writes.followers[index]
        guard before.copy == copy, before.stream == stream, sequence <= before.sent else { return }
        var follower = before
        follower.acknowledge(sequence)
        if before.isLagging, !follower.isLagging { reconcileSchedule.request() }
        writes.followers[index] = follower
        grantIfHeld(index)
    }

    // MARK: Answers

    /// Answers every write that is ready, and removes from the complete copies those that have delayed a write for too
    /// long.
    mutating func settlePending() {
        guard !isMistrusted, let first = writes.pending.first else { return }
        if first.patientUntil <= now { removeLaggingCopies() }
        guard !hasRemovedLeaseHolders, isConfigurationCommitted else { return }
        let others = copiesMax
        writes.resolvePending(
            now: now, others: others, wantsCopy: others > 0 && view.copies > 1,
            patience: settings.acknowledgeTime, into: &outbox)
    }

    /// Removes late copies from the record before a write is answered without them (cache rule: lagging replicas).
    private mutating func removeLaggingCopies() {
        guard let late = writes.pending.last(where: { $0.patientUntil <= now })?.sequence else { return }
        var removed: Set<CopyID> = []
        for (index, follower) in writes.followers.enumerated() where follower.acknowledged < late {
            // A stand-in that was admitted while a write was overdue gets its own full time to acknowledge.
            if follower.base != nil, now < follower.since + settings.acknowledgeTime, writes.hasSecond { continue }
            if !follower.isLagging {
                // The reconciliation admits a stand-in for this follower.
                reconcileSchedule.request()
                writes.followers[index].probeAt = now + settings.sessionTime
            }
            writes.followers[index].catchesUpAt = writes.sequence
            removed.insert(follower.copy)
        }
        markIncomplete(removed)
    }

    mutating func markIncomplete(_ copies: Set<CopyID>) {
        guard !copies.isEmpty else { return }
        noteMissedWrites(by: copies)
        for copy in copies { primaryState?.equal.remove(copy.node) }
        edit { record in record.complete.removeAll { copies.contains($0) } }
    }
}
