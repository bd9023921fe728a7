package import Cluster
package import Reactor

/// How well a node can serve the durable database of which a partition is the home (durable rule: fitness). For any
/// other partition it is always `fit`. The cases are in order from best to worst.
package enum HomeFitness: Comparable, Sendable {
    case fit
    /// The node is nearly full, so it would be no help to a primary that is full.
    case tight
    /// The log has not answered the latest call, or the standby is still loading.
    case cold
    /// The node is full, or has been and is still tight.
    case full
    /// The node has too little memory for the database, or has failed to load it.
    case unable
    /// Calls to the log keep failing.
    case logless
    /// The primary is writing the in-memory database to its log, or holds replies for a log that is slow to answer. A
    /// handover would give that up.
    case pinned
}

/// Handover: between living nodes, only the primary can pass its role on (cache rule: handover).
///
/// 1. The primary stops taking writes, and waits until all pending ones are answered, those of durable databases too.
/// 2. It sends the successor an offer with its digest, on the same link as the stream and behind all of its writes.
/// 3. If the successor's digest is equal, the successor replies that it is ready, and waits.
/// 4. The primary publishes the next primary epoch in the successor's name. This is final, whether or not the successor
/// hears of it; if
///    the successor is lost, the usual takeover follows. Before this step the primary may cancel, and does so on a
///    timeout.
///
/// A primary that is leaving, logless, full or unable tries all complete followers in turn. Only a fit successor
/// accepts, except that an unfit one accepts a leaving primary's second offer, so that a drain always ends.
///
/// A successor that only lacks memory still relieves a primary that is worse off. The number of offers in quick
/// succession tells it how bad things are: a full primary makes one, an unable one two, and a logless one does not
/// stop.
extension PartitionReplica {
    mutating func yieldIfDue(_ store: inout some ReplicaStore & ~Copyable) {
        reconcileRefusal()
        switch primaryState?.phase {
        case .serving:
            guard !hasRemovedLeaseHolders, now >= max(primaryState?.nextYieldAt ?? .zero, offers.leaveTurnAt) else {
                return
            }
            guard let successor = successorToBe else { return restAfterAllRefused() }
            let until = settleDeadline
            primaryState?.phase = .yielding(successor: successor, offer: nil, until: until)
            if !hasUnstoredChanges { offerIfSettled(successor, &store) }
        case .yielding(let successor, nil, let until):
            let outwaitedLog = hasUnstoredChanges && view.isLeaving && writes.pending.isEmpty
            if now >= until { return outwaitedLog ? offerIfSettled(successor, &store) : cancelHandover() }
            if !hasUnstoredChanges { offerIfSettled(successor, &store) }
        case .yielding(let successor, _, let until): if now >= until { skipSuccessor(successor) }
        case .fetching, nil: break
        }
    }

    /// Once the successor has claimed a durable database's log, this node cannot learn whether its last append was
    /// stored. So it waits for that, and longer than for its followers.
    private var settleDeadline: MonotonicTime {
        guard hasUnstoredChanges else { return now + settings.offerTime }
        return max(now + settings.mistrustTime, view.isLeaving ? offers.leaveTurnAt + settings.storeTimeMax : .zero)
    }

    /// How long a partition waits after a node has begun to leave. If all were handed over at once, each would be
    /// paused for the work of all.
    package static func turnDelay(of partition: PartitionID) -> Interval {
        .milliseconds(50 + 6 * UInt64(partition.rawValue % 64))
    }

    /// Whether any node would be a better primary than this one.
    private var seeksSuccessor: Bool { isHurried || fitness == .full || fitness == .unable }

    /// Whether offers go on without the long backoff. A primary that is only full still serves reads and deletions.
    private var isHurried: Bool { view.isLeaving || fitness == .logless }

    /// The first owner, if it is complete and keeps up. With `seeksSuccessor`, the first such follower in placement
    /// order that is not leaving and has not been passed over.
    private var successorToBe: CopyID? {
        guard let record, let first = owners.first, first != own.node || seeksSuccessor,
            fitness != .pinned || view.isLeaving
        else { return nil }
        for id in view.order {
            guard let follower = writes.followers.first(where: { $0.copy.node == id }),
                let peer = view.peer(id), peer.suspectSince == nil,
                record.isComplete(follower.copy), !follower.isLagging
            else { continue }
            let isNext =
                seeksSuccessor ? !peer.isLeaving && primaryState?.passedOver.contains(id) == false : id == first
            if isNext { return follower.copy }
        }
        return nil
    }

    private mutating func offerIfSettled(_ successor: CopyID, _ store: inout some ReplicaStore & ~Copyable) {
        guard isPrimary, writes.pending.isEmpty else { return }
        flush()
        lastNumber += 1
        self.primaryState?.phase = .yielding(successor: successor, offer: lastNumber, until: now + settings.offerTime)
        let leavesTombstones = expire(&store)
        send(
            .offer(
                .init(
                    session: lastNumber, root: store.digestRoot, time: wall.hybrid, leavesTombstones: leavesTombstones)
            ),
            to: successor.node)
    }

    /// Cancels a handover, and backs off before the next attempt.
    mutating func cancelHandover() {
        guard case .yielding = primaryState?.phase else { return }
        primaryState?.phase = .serving
        primaryState?.nextYieldAt = now + settings.mistrustTime
    }

    /// Cancels a handover whose successor has refused it or has not answered.
    private mutating func skipSuccessor(_ successor: CopyID) {
        cancelHandover()
        guard !seeksSuccessor else {
            if !isHurried, primaryState?.refusal == nil { primaryState?.refusal = (successor, since: now) }
            primaryState?.passedOver.insert(successor.node)
            primaryState?.nextYieldAt = now
            reconcileSchedule.request()
            return
        }
        if primaryState?.refusal?.successor != successor { primaryState?.refusal = (successor, since: now) }
        restAfterRefusal()
    }

    private mutating func restAfterAllRefused() {
        guard primaryState?.passedOver.isEmpty == false else { return }
        primaryState?.passedOver = []
        restAfterRefusal()
    }

    private mutating func restAfterRefusal() {
        let isLasting = primaryState?.refusal.map { now >= $0.since + settings.refusalTime } ?? false
        let repeatsOffer = fitness == .unable && primaryState?.isRepeatingOffer == false
        primaryState?.isRepeatingOffer = repeatsOffer
        let pause = seeksSuccessor && !isHurried && !repeatsOffer ? 2 * repetitionTime : settings.mistrustTime
        primaryState?.nextYieldAt = now + (isLasting ? settings.refusedOfferInterval : pause)
    }

    /// Ends the long backoff of `skipSuccessor` once this node has to give up the role, or the successor has restarted.
    private mutating func reconcileRefusal() {
        guard let successor = primaryState?.refusal?.successor, let due = primaryState?.nextYieldAt,
            isHurried || !view.isAlive(successor)
        else { return }
        primaryState?.refusal = nil
        let soon = isHurried ? now : now + settings.mistrustTime
        primaryState?.nextYieldAt = min(due, soon)
    }

    private var repetitionTime: Interval { 3 * settings.mistrustTime }

    /// Whether this node wants the role. Call it once for each offer.
    private mutating func wantsRole(of primary: CopyID) -> Bool {
        offers.noteOffer(
            fitness, isFirstOwner: owners.first == own.node,
            isPrimaryLeaving: view.peer(primary.node)?.isLeaving == true, at: now, window: repetitionTime)
    }

    /// The successor's side of an offer.
    mutating func offered(
        _ offer: ReplicationMessage.Offer, from primary: CopyID, in primaryEpoch: PrimaryEpoch,
        _ store: inout some ReplicaStore & ~Copyable
    ) {
        _ = store.expire(through: WallTime(hybrid: offer.time), leavesTombstones: offer.leavesTombstones)
        guard wantsRole(of: primary), store.digestRoot == offer.root, source?.primary == primary, !isMistrusted else {
            send(.differs(session: offer.session), to: primary.node, in: primaryEpoch)
            _ = checkStream(from: primary, in: primaryEpoch)
            return
        }
        outbox.append(.merge(time: offer.time))
        followed.noteMatchedOffer()
        send(.ready(session: offer.session), to: primary.node, in: primaryEpoch)
    }

    mutating func ready(_ session: UInt64, _ copy: CopyID) {
        guard case .yielding(let successor, let offer, _) = primaryState?.phase, successor == copy, offer == session,
            let record, !isMistrusted
        else { return }
        guard record.isComplete(copy), !hasRemovedLeaseHolders else { return cancelHandover() }
        let followers = writes.followers
        primaryState = nil
        writes = WriteStream()
        let next = PartitionRecord(
            primaryEpoch: known.highest.next, primary: copy, complete: record.complete, missed: record.missed,
            base: record.base)
        replaceRecord(with: next)
        followed.noteBreak()
        dismissal.noteReportOutdated(at: now)
        outbox.append(.publish(next))
        for follower in followers { send(.record(next), to: follower.copy.node) }
    }

    /// Cancels the handover because the successor is unfit or differs. Returns false if `session` is not the current
    /// offer.
    mutating func refusedOffer(_ session: UInt64, by copy: CopyID) -> Bool {
        guard case .yielding(let successor, let offer, _) = primaryState?.phase, successor == copy, offer == session
        else {
            return false
        }
        skipSuccessor(successor)
        primaryState?.comparedAt[copy.node] = nil
        return true
    }
}
