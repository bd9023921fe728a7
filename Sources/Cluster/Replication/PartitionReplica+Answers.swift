import Cluster
import Reactor

/// Dispatches messages from peers, and handles a copy's side of a session.
extension PartitionReplica {
    mutating func handle(_ message: ReplicationMessage, from copy: CopyID, _ store: inout some ReplicaStore & ~Copyable)
    {
        switch message.body {
        case .acknowledge, .cachedReplies, .pull, .part, .leaseRequest: break
        case .replicate(let batch): if batch.isStart || source == nil { reconcileSchedule.request() }
        case .record, .gap, .compare, .equal, .differs, .versions, .exchange, .exchanged, .holding, .dismiss, .offer,
            .ready, .outOfMemory, .leaseGrant, .voteRequest, .voteResponse, .configuration, .configurationAck:
            reconcileSchedule.request()
        }
        switch message.body {
        case .record(let record):
            if record.primary != own { noteDefection(of: copy.node) }
            mergeRecord(record, from: copy.node)
        case .replicate, .compare, .exchange, .offer, .dismiss, .leaseRequest, .voteRequest, .configuration:
            // A replaced primary must not overwrite this copy, nor one whose record has not arrived yet. The answer
            // lets whichever side is behind catch up.
            guard record?.primary == copy, message.primaryEpoch <= (record?.primaryEpoch ?? .none) else {
                return answerRecord(to: copy.node)
            }
            if case .leaseRequest(let number, let until) = message.body {
                let grant = ReplicationMessage.StructureLeaseGrant(
                    number: number, until: until, tenure: known.ruledSince.milliseconds, othersUntil: .zero)
                return send(.leaseGrant(grant), to: copy.node, in: message.primaryEpoch)
            }
            if case .voteRequest(let termNumber) = message.body {
                return handleVoteRequest(termNumber, from: copy, in: message.primaryEpoch, store)
            }
            if case .configuration(let new) = message.body {
                return handleConfiguration(new, from: copy, in: message.primaryEpoch)
            }
            if !holdBack(message, from: copy, &store) { handleFromPrimary(message, copy, &store) }
        case .cachedReplies(let cachedReplies):
            if !holdBack(message, from: copy, &store) { handleCachedReplies(cachedReplies, of: copy) }
        case .pull(let number, let keyHash, let start):
            sendTreePart(keyHash, from: start, pullNumber: number, to: copy.node, &store)
        case .part(let part): handleTreePart(part, from: copy, &store)
        case .acknowledge, .gap, .equal, .differs, .versions, .exchanged, .ready, .holding, .outOfMemory, .leaseGrant,
            .voteResponse, .configurationAck:
            // An answer from before this node became primary would count a copy as complete for writes that it lacks.
            guard let since = primaryState?.since, message.primaryEpoch >= since,
                message.primaryEpoch <= (record?.primaryEpoch ?? .none)
            else {
                return answerRecord(to: copy.node)
            }
            // The session's entries have to wait, in order, while a tree is being fetched from this copy.
            if case .exchanged(let session, _) = message.body, isCurrent(session, with: copy.node),
                holdBack(message, from: copy, &store)
            {
                return
            }
            handleFromCopy(message.body, copy, &store)
        }
    }

    /// Handles a message from the primary.
    private mutating func handleFromPrimary(
        _ message: ReplicationMessage, _ copy: CopyID, _ store: inout some ReplicaStore & ~Copyable
    ) {
        switch message.body {
        case .replicate(let batch): follow(batch, from: copy, in: message.primaryEpoch, &store)
        case .compare(let comparison): compare(comparison, from: copy, in: message.primaryEpoch, &store)
        case .exchange(let exchange): handleExchange(exchange, from: copy, in: message.primaryEpoch, &store)
        case .offer(let offer): offered(offer, from: copy, in: message.primaryEpoch, &store)
        case .dismiss(let root): dismissed(root, &store)
        case .record, .cachedReplies, .acknowledge, .gap, .equal, .differs, .versions, .exchanged, .ready, .holding,
            .outOfMemory,
            .pull, .part, .leaseRequest, .leaseGrant, .voteRequest, .voteResponse, .configuration, .configurationAck:
            preconditionFailure("not the primary's")
        }
    }

    /// Handles a copy's message on the primary.
    private mutating func handleFromCopy(
        _ body: ReplicationMessage.Body, _ copy: CopyID, _ store: inout some ReplicaStore & ~Copyable
    ) {
        switch body {
        case .acknowledge(let stream, let sequence, _):
            acknowledged(sequence, of: stream, by: copy)
        case .gap: dismissFollower(copy)
        case .equal(let session): answeredEqual(session, copy)
        case .differs(let session):
            if !refusedOffer(session, by: copy) { answeredDifferent(session, copy, &store) }
        case .versions(let versions): handleVersions(versions, copy, &store)
        case .exchanged(let session, let entries): exchanged(session, entries, copy, &store)
        case .ready(let session): ready(session, copy)
        case .holding:
            guard view.peer(copy.node)?.copy == copy else { return }
            primaryState?.volunteers.insert(copy.node)
            primaryState?.vacant[copy.node] = nil
        case .outOfMemory: handleOutOfMemory(copy)
        case .leaseGrant: break
        case .voteResponse(let voteResponse): handleVoteResponse(voteResponse, by: copy, &store)
        case .configurationAck(let termNumber, let edit):
            handleConfigurationAck(termNumber: termNumber, edit: edit, by: copy)
        case .record, .cachedReplies, .replicate, .compare, .exchange, .offer, .dismiss, .pull, .part, .leaseRequest,
            .voteRequest, .configuration:
            preconditionFailure("not a copy's")
        }
    }

    /// Returns whether this copy follows the primary's stream, and reports a gap if not. In an idle partition, no write
    /// would reveal that.
    mutating func checkStream(from primary: CopyID, in primaryEpoch: PrimaryEpoch) -> Bool {
        guard source?.primary != primary else { return true }
        send(.gap, to: primary.node, in: primaryEpoch)
        return false
    }

    private mutating func compare(
        _ comparison: ReplicationMessage.Comparison, from copy: CopyID, in primaryEpoch: PrimaryEpoch,
        _ store: inout some ReplicaStore & ~Copyable
    ) {
        followed.noteComparison(session: comparison.session)
        outbox.append(.merge(time: comparison.time))
        voidIfForgotten(comparison, &store)
        // A copy without a stream must not be found equal, or it would count as complete and never become whole.
        guard comparison.mode == .pull || checkStream(from: copy, in: primaryEpoch) else { return }
        if comparison.wantsCachedReplies, mayKnowMore {
            sendCachedReplies(to: copy.node, over: comparison.mode == .pull ? .bulk : .control)
        }
        _ = store.expire(through: WallTime(hybrid: comparison.time), leavesTombstones: comparison.leavesTombstones)
        if store.digestRoot == comparison.root {
            noteConfirmation(at: comparison.time)
            let kind: LinkKind = comparison.mode == .pull ? .bulk : .control
            return send(.equal(session: comparison.session), to: copy.node, over: kind, in: primaryEpoch)
        }
        var parts: [ReplicationMessage.Versions.Part] = []
        switch comparison.mode {
        case .equalise where comparison.buckets.isEmpty:
            return send(.differs(session: comparison.session), to: copy.node, in: primaryEpoch)
        case .equalise:
            parts = differing(from: comparison.buckets, store)
        case .pull:
            parts = [part(comparison.cursor...UInt64.max, countMax: ReplicationMessage.Versions.heldMax, store)]
        }
        if store.isVacant { noteConfirmation(at: comparison.time) }
        let versions = ReplicationMessage.Versions(
            session: comparison.session, parts: parts, root: store.digestRoot, isVacant: store.isVacant)
        send(.versions(versions), to: copy.node, over: .bulk, in: primaryEpoch)
    }

    /// A primary in a minority may itself have missed tombstones that the others have forgotten.
    private mutating func noteConfirmation(at time: UInt64) {
        if !followsTermRules || !needsMajority || hearsMajority { savedState.noteConfirmation(at: time) }
    }

    /// This copy's versions in the buckets that differ from the primary's, as many as fit in one message.
    private func differing(
        from buckets: [UInt64], _ store: borrowing some ReplicaStore & ~Copyable
    ) -> [ReplicationMessage.Versions.Part] {
        var parts: [ReplicationMessage.Versions.Part] = []
        var room = ReplicationMessage.Versions.heldMax
        for (bucket, digest) in buckets.enumerated() where store.digest(of: bucket) != digest {
            guard room > 0, parts.count < ReplicationMessage.Versions.partsMax else { break }
            let start = UInt64(bucket) << 56
            parts.append(part(start...(start | (1 << 56 - 1)), countMax: room, store))
            room -= parts.last?.held.count ?? 0
        }
        return parts
    }

    /// This copy's versions in `range`. If they reach `countMax`, the part covers only the start of the range.
    private func part(
        _ range: ClosedRange<UInt64>, countMax: Int, _ store: borrowing some ReplicaStore & ~Copyable
    ) -> ReplicationMessage.Versions.Part {
        let held = store.versions(in: range, countMax: countMax)
        let isAll = held.count < countMax
        return .init(from: range.lowerBound, through: isAll ? range.upperBound : held.last!.keyHash, held: held)
    }

    /// Applies the primary's entries and replies with those that it wants. Only the latest session counts: an entry
    /// from an earlier one may have been removed since, without a tombstone.
    private mutating func handleExchange(
        _ exchange: ReplicationMessage.Exchange, from copy: CopyID, in primaryEpoch: PrimaryEpoch,
        _ store: inout some ReplicaStore & ~Copyable
    ) {
        guard exchange.session == followed.askedSession else { return }
        if !exchange.entries.isEmpty { followed.noteOtherEntries() }
        for entry in exchange.entries { _ = store.apply(entry) }
        if let time = exchange.entries.map(\.version.time).max() { outbox.append(.merge(time: time)) }
        let wanted = store.entries(of: exchange.wanted, bytesMax: ReplicationLimits.bulkBytes)
        send(.exchanged(session: exchange.session, wanted), to: copy.node, over: .bulk, in: primaryEpoch)
    }
}
