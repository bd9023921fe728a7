/// Handover: between living nodes, only the primary can pass its role on (Cache rule 6).
///
/// 1. The primary stops taking writes, and waits until all pending ones are answered.
/// 2. It sends the heir an offer with its digest, on the same link as the stream and behind all of its writes.
/// 3. If the heir's digest is equal, the heir replies that it is ready, and waits.
/// 4. The primary publishes the next reign in the heir's name. This is final, whether or not the heir hears of it; if
///    the heir is lost, the usual takeover follows. Before this step the primary may cancel, and does so on a timeout.
extension PartitionReplica {
    mutating func yieldIfDue(_ store: inout some ReplicaStore & ~Copyable) {
        switch reigning?.phase {
        case .serving:
            guard !hasUnawareCopies, let heir = heirToBe, now >= (reigning?.nextYieldAt ?? 0) else { return }
            reigning?.phase = .yielding(heir: heir, offer: nil, until: now + settings.offerTime)
            offerIfSettled(heir, &store)
        case .yielding(let heir, let offer, let until):
            if now >= until { return keep() }
            if offer == nil { offerIfSettled(heir, &store) }
        case .fetching, nil: break
        }
    }

    /// The first owner, if it is complete and keeps up. A primary that is leaving accepts the first such follower in
    /// placement order that is not leaving too.
    private var heirToBe: CopyID? {
        guard let record, let first = owners.first, first != own.node else { return nil }
        for id in view.order {
            guard let follower = writes.followers.first(where: { $0.copy.node == id }),
                let peer = view.peer(id), peer.suspectSince == nil,
                record.isComplete(follower.copy), !follower.isLagging
            else { continue }
            if id == first || (view.isLeaving && !peer.isLeaving) { return follower.copy }
        }
        return nil
    }

    private mutating func offerIfSettled(_ heir: CopyID, _ store: inout some ReplicaStore & ~Copyable) {
        guard isPrimary, writes.pending.isEmpty else { return }
        flush()
        lastNumber += 1
        self.reigning?.phase = .yielding(heir: heir, offer: lastNumber, until: now + settings.offerTime)
        let leavesTombstones = expire(&store)
        send(
            .offer(
                .init(session: lastNumber, root: store.digestRoot, time: wall << 16, leavesTombstones: leavesTombstones)
            ),
            to: heir.node)
    }

    /// Cancels a handover, and backs off before the next attempt.
    mutating func keep() {
        guard case .yielding = reigning?.phase else { return }
        reigning?.phase = .serving
        reigning?.nextYieldAt = now + settings.mistrustTime
    }

    /// The heir's side of an offer.
    mutating func offered(
        _ offer: ReplicationMessage.Offer, from primary: CopyID, in reign: Reign,
        _ store: inout some ReplicaStore & ~Copyable
    ) {
        _ = store.expire(through: offer.time >> 16, leavesTombstones: offer.leavesTombstones)
        let isWilling = !declinesOffers || view.peer(primary.node)?.isLeaving == true
        guard isWilling, store.digestRoot == offer.root, source?.primary == primary, !isMistrusted else {
            send(.differs(session: offer.session), to: primary.node, in: reign)
            // The start of the stream was lost. In an idle partition, no write would reveal the gap.
            if source?.primary != primary { send(.gap, to: primary.node, in: reign) }
            return
        }
        outbox.append(.merge(time: offer.time))
        source?.isReady = true
        send(.ready(session: offer.session), to: primary.node, in: reign)
    }

    mutating func ready(_ session: UInt64, _ copy: CopyID) {
        guard case .yielding(let heir, let offer, _) = reigning?.phase, heir == copy, offer == session,
            let record, !isMistrusted
        else { return }
        guard record.isComplete(copy), !hasUnawareCopies else { return keep() }
        let followers = writes.followers
        reigning = nil
        writes = WriteStream()
        highest = highest.next
        let next = PartitionRecord(
            reign: highest, primary: copy, complete: record.complete, missed: record.missed, base: record.base)
        self.record = next
        source = nil
        nextHoldingAt = now
        outbox.append(.publish(next))
        for follower in followers { send(.record(next), to: follower.copy.node) }
    }

    /// Cancels the handover because the heir's digest differs. Returns false if `session` is not the current offer.
    mutating func refusedOffer(_ session: UInt64, by copy: CopyID) -> Bool {
        guard case .yielding(let heir, let offer, _) = reigning?.phase, heir == copy, offer == session else {
            return false
        }
        keep()
        reigning?.comparedAt[copy.node] = nil
        return true
    }
}
