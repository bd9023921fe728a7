package import Cluster
package import Reactor
package import Replication

// The requests of a serving primary: their changes become records, and their replies wait in `HeldReplies`.
extension DurableCore {
    /// Whether the log has stored every change that it was told of.
    var isSettled: Bool {
        guard case .serving(let serving) = state else { return false }
        return openAppend?.tail.isEmpty != false && serving.writer.awaited <= serving.writer.tail.taken
    }

    /// Whether a reply waits for a record. Giving it up could lose what its request has popped, whereas a read can
    /// simply run again.
    package var hasUnstoredChanges: Bool { state.holds { $0.waitsForRecords } && !isSettled }

    var holdsReplies: Bool { state.holds { !$0.isEmpty } }

    /// Logs changes that the table has just made.
    ///
    /// - Parameter mayHaveDuplicate: a copy of the request may be on its way from another node. If none can be, and
    ///   nothing has changed, the cached reply needs no sync: it only has to be stored before any later change.
    package mutating func record(
        _ entries: [ReplicaEntry], cachedReply: CachedReply? = nil, mayHaveDuplicate: Bool = true, now: MonotonicTime
    ) {
        guard phase == .serving else { return }
        let isAwaited = mayHaveDuplicate || !entries.isEmpty
        state.whileServing { writer, _ in writer.add(entries, cachedReply: cachedReply, isAwaited: isAwaited) }
        if let cachedReply { recent.insert(cachedReply, now: now) }
    }

    /// Holds a reply of size `bytes` until all changes so far are stored.
    package mutating func holdReply(_ waiter: Waiter, bytes: Int = 0) {
        guard phase == .serving else { return ended.append((waiter, nil)) }
        state.whileServing { writer, held in held.append(waiter, end: writer.awaited, bytes: bytes) }
    }

    /// Holds the reply of a read that has touched no dirty key, until it is known that no other primary had claimed the
    /// log. It may overtake replies that are held already.
    package mutating func holdCleanRead(_ waiter: Waiter, bytes: Int = 0) {
        guard phase == .serving else { return ended.append((waiter, nil)) }
        guard !isSoleUser else { return ended.append((waiter, known?.copies)) }
        state.whileServing { _, held in held.appendCleanRead(waiter, bytes: bytes) }
    }

    /// Returns the check that clean reads need, if any. It goes out beside the call in flight. Call this after
    /// `nextCall`, and pass its reply to `handleCheckReply`.
    package mutating func nextCheck() -> DurableLogRequest? {
        guard state.holds({ $0.needsCheck }), let log = known?.state else { return nil }
        state.whileServing { _, held in held.beginCheck() }
        return .check(epoch: log.epoch, last: log.last...(openAppend?.number ?? log.last))
    }

    /// After a failure, the reads wait for the next call, which decides whether this node is still the primary.
    package mutating func handleCheckReply(to check: DurableLogRequest, _ reply: DurableLogReply) {
        guard case .check(let epoch, _) = check, epoch == known?.state.epoch else { return }
        release { _, held, take in held.endCheck(hasPassed: reply.answer != nil, releasingTo: take) }
    }

    /// Takes the finished replies. `copies` is the number of disks that have the change. If it is nil, the request must
    /// be retried, and may have taken effect.
    package mutating func takeEnded() -> [(waiter: Waiter, copies: Int?)] { exchange(&ended, with: []) }

    /// Call it when the log has all that was sent. Requests that ran after the latest call was sent wait for the next,
    /// if another node may have claimed the log meanwhile.
    mutating func releaseReplies(_ table: borrowing CacheTable) {
        let isSoleUser = isSoleUser
        var stored: UInt64?
        release { writer, held, take in
            stored = writer.confirmTake()
            if isSoleUser { held.cover() }
            held.release(stored: writer.tail.taken, to: take)
        }
        if let stored { table.noteStored(database, through: stored) }
    }

    private mutating func release(
        _ choose: (inout DurableWriter, inout HeldReplies<Waiter>, _ take: (Waiter) -> Void) -> Void
    ) {
        let copies = known?.copies
        var released = exchange(&ended, with: [])
        state.whileServing { writer, held in choose(&writer, &held) { released.append(($0, copies)) } }
        ended = released
    }
}
