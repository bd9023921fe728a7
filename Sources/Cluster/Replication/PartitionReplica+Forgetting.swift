package import Cluster
import DequeModule
import Reactor

/// Drops copies that belong on other nodes, and forgets tombstones (cache rules: surplus replicas, tombstones).
extension PartitionReplica {
    // MARK: Holders

    /// A node with entries that it should not keep reminds the primary periodically, until it is dismissed.
    mutating func reportHolding(_ store: inout some ReplicaStore & ~Copyable) {
        guard primaryState == nil, dismissal.isReportDue(at: now), let record, !store.isVacant, !record.isComplete(own),
            dismissal.isRequested || !owners.contains(own.node), view.isAlive(record.primary),
            view.peer(record.primary.node)?.isLinked ?? false
        else { return }
        dismissal.noteReport(nextAt: now + settings.compareInterval)
        send(.holding, to: record.primary.node)
    }

    /// Called on the primary after a pull found nothing to take from `copy`. Dismisses the copy if there are as many
    /// complete copies as owners, and all of them have acknowledged `sequence`, the stream's position at that finding.
    /// For a copy without room, it is enough to have as many complete copies as the nodes with room can hold.
    mutating func dismissIfHeld(_ copy: CopyID, root: UInt64, sequence: UInt64) {
        guard let record, isPrimary, writes.follower(copy.node) == nil, !record.isComplete(copy) else { return }
        let complete = writes.followers.filter { record.isComplete($0.copy) }
        let isEnough =
            hasDeclined(copy.node)
            ? complete.count + 1 >= copiesWithRoom
            : !owners.isEmpty && complete.count + 1 >= owners.count && !record.isPartial
        guard isEnough, complete.allSatisfy({ $0.acknowledged >= sequence }) else { return }
        send(.dismiss(root: root), to: copy.node)
    }

    mutating func dismissed(_ root: UInt64, _ store: inout some ReplicaStore & ~Copyable) {
        guard let record, !record.isComplete(own), dismissal.isRequested || !owners.contains(own.node) else { return }
        guard store.digestRoot == root, !isMistrusted else { return dismissal.noteReportOutdated(at: now) }
        guard !view.isStopping else { return dismissal.noteDismissalWhileStopping() }
        dropAll(&store)
        // These cached replies belong to the dropped contents. The primary sends them again if this node follows again.
        cachedRepliesAhead = [:]
    }

    /// The number of copies that are possible without the nodes that have declined, including this one.
    private var copiesWithRoom: Int {
        let others = view.order.count { id in
            view.peer(id).map { $0.isLinked && !$0.isLeaving } ?? false && !hasDeclined(id)
        }
        return min(others + 1, view.copies)
    }

    mutating func dropAll(_ store: inout some ReplicaStore & ~Copyable) {
        store.dropAll()
        followed.noteBreak()
        trees.dropLoans()
        dismissal.noteContentsDropped()
        savedState.memory.holdsAll = false
        vote.awaitsStream = false
        outbox.append(.dropped)
    }

    // MARK: Tombstones

    /// Notes the recent writes that these complete copies may have missed, as they are removed or lost. Call this while
    /// they are still followers.
    mutating func noteMissedWrites(by copies: Set<CopyID>) {
        guard let record else { return }
        let followers = writes.followers.filter { copies.contains($0.copy) && record.isComplete($0.copy) }
        let heard = followers.map(\.acknowledged).min() ?? .max
        guard heard < writes.sequence else { return }
        for record in writes.log.dropFirst(Int(max(heard, writes.logStart) - writes.logStart)) {
            for entry in record.entries { primaryState?.unheard[entry.keyHash] = entry.version }
        }
    }

    /// Adds tombstones for the `unheard` keys that are gone from the store. Expiry and eviction leave none while every
    /// copy is expected to hear of the removal. But a copy that missed the write may hold an older value of the key,
    /// and would bring it back (cache rule: tombstones).
    mutating func deleteUnheard(_ store: inout some ReplicaStore & ~Copyable) {
        guard let unheard = primaryState?.unheard, !unheard.isEmpty else { return }
        primaryState?.unheard = [:]
        var tombstones: [ReplicaEntry] = []
        for (keyHash, version) in unheard.sorted(by: { $0.key < $1.key })
        where store.versions(in: keyHash...keyHash, countMax: 1).isEmpty {
            let tombstone = ReplicaEntry(
                keyHash: keyHash, version: version, content: .drop(.deleted, leavesTombstone: true))
            if store.apply(tombstone) { tombstones.append(tombstone) }
        }
        dropped(tombstones)
    }

    /// Removes expired entries before digests are compared, so that they cause no difference. Returns whether expiry
    /// leaves tombstones, because the other side must do the same. All followers are told to expire now too, since that
    /// choice may have changed by their next comparison.
    mutating func expire(_ store: inout some ReplicaStore & ~Copyable) -> Bool {
        let leavesTombstones = isPerhapsHeldElsewhere
        if store.expire(through: wall, leavesTombstones: leavesTombstones) > 0 {
            let expiry = ReplicationMessage.Maintenance.expire(through: wall, leavesTombstones: leavesTombstones)
            stream(expiry)
            if !writes.log.isEmpty { writes.expiryInLog = expiry }
        }
        return leavesTombstones
    }

    /// The primary forgets tombstones once every roster node has known of them for `settlingTime`.
    mutating func forgetTombstonesIfDue(_ store: inout some ReplicaStore & ~Copyable) {
        guard let primaryState, case .serving = primaryState.phase, store.tombstoneCount > 0 else { return }
        guard let forgetting = primaryState.forgetting else {
            if wall.hybrid > savedState.floor { self.primaryState?.forgetting = Forgetting(time: wall.hybrid) }
            return
        }
        if let since = forgetting.knownSince {
            if now >= since + settings.settlingTime { forgetEverywhere(through: forgetting.time, &store) }
        } else if areConfirmed(view.order, forgetting.time) {
            self.primaryState?.forgetting?.knownSince = now
        }
    }

    /// Whether all of `nodes`, apart from this one, have been found equal or empty since `time`.
    private func areConfirmed(_ nodes: [NodeID], _ time: UInt64) -> Bool {
        nodes.allSatisfy { $0 == own.node || (primaryState?.confirmed[$0] ?? 0) >= time }
    }

    /// Restarts the round if a copy has supplied a tombstone old enough to be forgotten in it, because the other nodes
    /// may not know of that tombstone yet.
    mutating func restartForgetting(for entry: ReplicaEntry) {
        guard entry.leavesTombstone, let forgetting = primaryState?.forgetting, entry.version.time <= forgetting.time
        else {
            return
        }
        primaryState?.forgetting = nil
    }

    /// Forgets tombstones without waiting for absent nodes, when they exceed their share of the memory budget. The
    /// present nodes must still know of them, and are compared right away. An absent node drops its copy when it
    /// returns, and loses any writes that it took in isolation. Call this repeatedly until few enough tombstones
    /// remain.
    package mutating func voidAbsent(_ store: inout some ReplicaStore & ~Copyable, at moment: Moment)
        -> [ReplicaDirective]
    {
        let present = view.order.filter { view.peer($0)?.isPresent ?? false }
        if isServing, let forgetting = primaryState?.forgetting {
            if areConfirmed(present, forgetting.time) {
                forgetEverywhere(through: forgetting.time, &store)
            } else {
                for id in present where !areConfirmed([id], forgetting.time) { primaryState?.comparedAt[id] = nil }
            }
        }
        return tick(&store, at: moment)
    }

    private mutating func forgetEverywhere(through time: UInt64, _ store: inout some ReplicaStore & ~Copyable) {
        // A node that has newer contents would drop them, if it returned after this.
        guard isProven else { return }
        primaryState?.forgetting = nil
        flush()
        forgetTombstones(through: time, &store)
        stream(.forget(through: time))
    }

    mutating func forgetTombstones(through time: UInt64, _ store: inout some ReplicaStore & ~Copyable) {
        store.forgetTombstones(through: time)
        savedState.noteTombstonesForgotten(through: time)
    }

    /// Drops this copy if, while it was away, the primary forgot tombstones that it may never have seen.
    mutating func voidIfForgotten(
        _ comparison: ReplicationMessage.Comparison, _ store: inout some ReplicaStore & ~Copyable
    ) {
        guard comparison.floor > savedState.floor else { return }
        if savedState.confirmedAt < comparison.floor, !store.isVacant {
            dropAll(&store)
            // The writes made here are lost, so a retry must run again instead of getting the remembered outcome.
            recent = RecentWrites()
        }
        forgetTombstones(through: comparison.floor, &store)
    }
}
