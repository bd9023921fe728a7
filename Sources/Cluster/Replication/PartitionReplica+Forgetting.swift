package import Cluster
import DequeModule

/// Entries of others, and marks of what has ended (Cache rules 18, 19).
extension PartitionReplica {
    // MARK: Holders

    /// A node that holds what is not its own says so, until it is dismissed.
    mutating func tellHolding(_ store: inout some ReplicaStore & ~Copyable) {
        guard reigning == nil, now >= nextHoldingAt, let record, !store.isVacant, !isReleased, !record.isComplete(own),
            isSurrendering || !owners.contains(own.node), view.isAlive(record.primary),
            view.peer(record.primary.node)?.isLinked ?? false
        else { return }
        nextHoldingAt = now + settings.compareInterval
        send(.holding, to: record.primary.node)
    }

    /// The primary, that has had nothing to take from it: it may go if as many are complete as there should be copies,
    /// and all of them have what had come when that was found. One without room goes once all have it that have room.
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
        guard let record, !record.isComplete(own), isSurrendering || !owners.contains(own.node) else { return }
        guard store.digestRoot == root, !isMistrusted else {
            nextHoldingAt = min(nextHoldingAt, now)
            return
        }
        guard !view.isStopping else {
            isReleased = true
            return
        }
        dropAll(&store)
        // They belong to what has gone. Whoever is to follow again is told again.
        marksAhead = [:]
    }

    /// Copies that there can be, this one included, while those who have declined have no room.
    private var copiesWithRoom: Int {
        let others = view.order.count { id in
            view.peer(id).map { $0.isLinked && !$0.isLeaving } ?? false && !hasDeclined(id)
        }
        return min(others + 1, view.copies)
    }

    mutating func dropAll(_ store: inout some ReplicaStore & ~Copyable) {
        store.dropAll()
        (source, lent) = (nil, [:])
        isSurrendering = false
        outbox.append(.dropped)
    }

    // MARK: Marks

    /// Copies that count no longer may not have heard of the last writes. To be called while they still follow.
    mutating func noteUnheard(by copies: Set<CopyID>) {
        guard let record else { return }
        let followers = writes.followers.filter { copies.contains($0.copy) && record.isComplete($0.copy) }
        let heard = followers.map(\.acknowledged).min() ?? .max
        guard heard < writes.sequence else { return }
        for record in writes.log.dropFirst(Int(max(heard, writes.logStart) - writes.logStart)) {
            for entry in record.entries { reigning?.unheard[entry.keyHash] = entry.version }
        }
    }

    /// What expires or is evicted leaves no mark while all copies are to hear of it. With one that may not have, whose
    /// value of the key is an older one, it does after all: that value would come back (Cache rule 19).
    mutating func markUnheard(_ store: inout some ReplicaStore & ~Copyable) {
        guard let unheard = reigning?.unheard, !unheard.isEmpty else { return }
        reigning?.unheard = [:]
        var marks: [ReplicaEntry] = []
        for (keyHash, version) in unheard.sorted(by: { $0.key < $1.key })
        where store.versions(in: keyHash...keyHash, countMax: 1).isEmpty {
            let mark = ReplicaEntry(keyHash: keyHash, version: version, content: .drop(.deleted, leavesMark: true))
            if store.apply(mark) { marks.append(mark) }
        }
        dropped(marks)
    }

    /// Before digests are compared: what has expired is not to differ. Returns whether it has left marks, as it is to
    /// at whom they are compared with. All followers do the same now: that may have changed by their next comparison.
    mutating func expire(_ store: inout some ReplicaStore & ~Copyable) -> Bool {
        let leavesMarks = isPerhapsHeldElsewhere
        if store.expire(through: wall, leavesMarks: leavesMarks) > 0 {
            let expiry = ReplicationMessage.Upkeep.expire(through: wall, leavesMarks: leavesMarks)
            stream(expiry)
            if !writes.log.isEmpty { writes.expiryInLog = expiry }
        }
        return leavesMarks
    }

    /// The primary forgets marks that every node of the roster has known of for long enough.
    mutating func forgetMarksIfDue(_ store: inout some ReplicaStore & ~Copyable) {
        guard let reigning, case .serving = reigning.phase, store.markCount > 0 else { return }
        guard let forgetting = reigning.forgetting else {
            if wall << 16 > floor { self.reigning?.forgetting = Forgetting(time: wall << 16) }
            return
        }
        if let since = forgetting.knownSince {
            if now >= since + settings.markTime { forgetEverywhere(through: forgetting.time, &store) }
        } else if areConfirmed(view.order, forgetting.time) {
            self.reigning?.forgetting?.knownSince = now
        }
    }

    /// Whether all of them, but this node, have been found equal or empty since then.
    private func areConfirmed(_ nodes: [NodeID], _ time: UInt64) -> Bool {
        nodes.allSatisfy { $0 == own.node || reigning?.confirmed[$0] ?? 0 >= time }
    }

    /// A mark has come here from a copy, and is older than those that are to be forgotten: nobody else may know of it.
    mutating func restartForgetting(for entry: ReplicaEntry) {
        guard entry.leavesMark, let forgetting = reigning?.forgetting, entry.version.time <= forgetting.time else {
            return
        }
        reigning?.forgetting = nil
    }

    /// Past their share of the budget the marks go without waiting for absent nodes, once those that are there know of
    /// them, who are asked at once: what the absent hold is void when they return, and what they wrote in isolation is
    /// lost. To be called until there are few enough.
    package mutating func voidAbsent(_ store: inout some ReplicaStore & ~Copyable, at moment: Moment)
        -> [ReplicaDirective]
    {
        let present = view.order.filter { view.peer($0)?.isPresent ?? false }
        if isServing, let forgetting = reigning?.forgetting {
            if areConfirmed(present, forgetting.time) {
                forgetEverywhere(through: forgetting.time, &store)
            } else {
                for id in present where !areConfirmed([id], forgetting.time) { reigning?.comparedAt[id] = nil }
            }
        }
        return tick(&store, at: moment)
    }

    private mutating func forgetEverywhere(through time: UInt64, _ store: inout some ReplicaStore & ~Copyable) {
        reigning?.forgetting = nil
        flush()
        forgetMarks(through: time, &store)
        stream(.forget(through: time))
    }

    mutating func forgetMarks(through time: UInt64, _ store: inout some ReplicaStore & ~Copyable) {
        store.forgetMarks(through: time)
        floor = time
    }

    /// This copy was away while marks went that it may not know of.
    mutating func voidIfForgotten(
        _ comparison: ReplicationMessage.Comparison, _ store: inout some ReplicaStore & ~Copyable
    ) {
        guard comparison.floor > floor else { return }
        if confirmedAt < comparison.floor, !store.isVacant {
            dropAll(&store)
            // What was written here is nowhere now: it is done again where it is asked for again.
            recent = RecentWrites()
        }
        forgetMarks(through: comparison.floor, &store)
    }
}
