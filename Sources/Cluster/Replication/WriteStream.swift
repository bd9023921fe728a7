import Cluster
import DequeModule
import Reactor

/// A primary's numbered stream of writes: the records, each follower's progress, and the writes that wait for
/// acknowledgements (cache rules: lagging replicas, acknowledgements). It is empty on other nodes, and starts over with
/// each primary epoch.
struct WriteStream: Sendable {
    /// Sorted by node.
    var followers: [Follower] = []
    /// The sequence number of the last record. The first record has number 1.
    private(set) var sequence: UInt64 = 0
    /// The records after `logStart`, up to `sequence`. A record stays until it is sent and no pending write needs it,
    /// because a new follower may have to supply the copy that such a write waits for.
    private(set) var log: Deque<ReplicaRecord> = []
    /// The highest sequence number of an acknowledged write: `released <= sequence`.
    private(set) var released: UInt64 = 0
    /// Writes that have not been answered yet, in sequence order.
    private(set) var pending: Deque<PendingWrite> = []
    /// The last expiry that was streamed while `log` had records. It may apply to those records, so a new follower gets
    /// it after them.
    var expiryInLog: ReplicationMessage.Maintenance?
    /// The token of the last entry that `awaitPending` added to `pending`.
    var lastAwaited: WriteToken?
    /// The number of pending writes with a `copies` demand.
    private(set) var demandCount = 0
    /// The number of pending writes with a `second` demand: `demandCount + secondCount <= pending.count`.
    private(set) var secondCount = 0
    /// The time between checks of overdue changes of structures.
    private static let overdueInterval = Interval.milliseconds(50)

    var hasSecond: Bool { secondCount > 0 }

    /// Whether nothing waits to be sent or answered.
    var isQuiet: Bool { pending.isEmpty && log.isEmpty }

    var areAllUsual: Bool { demandCount == 0 && secondCount == 0 }

    /// The sequence number just before the first record in `log`.
    var logStart: UInt64 { sequence - UInt64(log.count) }

    func follower(_ id: NodeID) -> Int? { followers.firstIndex { $0.copy.node == id } }

    mutating func append(_ record: ReplicaRecord) {
        sequence += 1
        log.append(record)
    }

    mutating func append(_ write: PendingWrite) {
        switch write.demand {
        case .usual: break
        case .copies: demandCount += 1
        case .second: secondCount += 1
        }
        pending.append(write)
    }

    mutating func noteSent(through last: UInt64, to index: Int) {
        precondition(followers[index].acknowledged <= last && last <= sequence, "record \(last) of \(sequence) is sent")
        followers[index].sent = last
    }

    /// The next records to send to a follower, as many as fit in one message. Nil if it has been sent everything.
    func unsentRecords(to index: Int) -> (records: [ReplicaRecord], first: UInt64)? {
        let sent = max(followers[index].sent, logStart)
        guard sent < sequence else { return nil }
        var records: [ReplicaRecord] = []
        var bytes = 0
        for position in Int(sent - logStart)..<log.count {
            let record = log[position]
            bytes += record.byteCount
            guard records.isEmpty || bytes <= ReplicationLimits.controlBytes else { break }
            records.append(record)
            if records.count == ReplicationMessage.Batch.recordsMax { break }
        }
        return (records, sent + 1)
    }

    /// Releases or refuses every write that need not wait any longer.
    ///
    /// - Parameters:
    ///   - others: the number of other nodes that are alive.
    ///   - wantsCopy: whether a write with the `usual` demand waits for one follower.
    ///   - patience: the time from a write to its `patientUntil`.
    mutating func resolvePending(
        now: MonotonicTime, others: Int, wantsCopy: Bool, patience: Interval,
        into outbox: inout [ReplicaDirective]
    ) {
        let newest = followers.reduce(0) { max($0, $1.acknowledged) }
        var waiting: [PendingWrite] = []
        while let write = pending.first {
            // No follower has this write, or any later one.
            if write.sequence > newest, now < write.patientUntil, wantsCopy, demandCount == 0 { break }
            pending.removeFirst()
            let copies = followers.reduce(1) { $0 + ($1.holds(write) ? 1 : 0) }
            // Every copy that is complete, or about to be, has it.
            let isHeld = followers.allSatisfy { $0.base != nil || $0.isLagging || $0.holds(write.sequence) }
            switch write.demand {
            case .usual where isHeld && (copies > 1 || !wantsCopy || now >= write.patientUntil):
                released = max(released, write.sequence)
                outbox.append(.release(write.token, copies: copies))
            case .copies(let demanded, _) where isHeld && copies > demanded:
                released = max(released, write.sequence)
                demandCount -= 1
                outbox.append(.release(write.token, copies: copies))
            case .copies(let demanded, let deadline) where demanded > others || now >= deadline:
                demandCount -= 1
                outbox.append(.refuse(write.token, .notEnoughCopies))
            case .second where isHeld && (copies > 1 || mayGoAlone(write, now: now, patience: patience)):
                released = max(released, write.sequence)
                secondCount -= 1
                outbox.append(.release(write.token, copies: copies))
            case .second(let deadline) where now >= deadline:
                secondCount -= 1
                outbox.append(.refuse(write.token, .notEnoughCopies))
            case .usual, .copies, .second: waiting.append(write)
            }
        }
        if !waiting.isEmpty { pending.prepend(contentsOf: waiting) }
    }

    /// `resolvePending` and `trimLog` for usual demands and complete followers.
    mutating func releaseHeld(into ended: inout [(token: WriteToken, end: WriteEnd)]) {
        var held = sequence
        for index in followers.indices { held = min(held, followers[index].acknowledged) }
        while let write = pending.first, write.sequence <= held {
            pending.removeFirst()
            released = max(released, write.sequence)
            ended.append((write.token, .held(copies: followers.count + 1)))
        }
        // Records that no answer waits for may not have been sent yet.
        if held == sequence || (!pending.isEmpty && pending[0].first <= held + 1) { trimLog() }
    }

    /// Whether a change of a structure may be answered without a second node (cache rule: second replica). A follower
    /// that is still pulling a tree will get the write eventually, and a pop must not wait for a long pull. A repeated
    /// write has already waited for its second node once.
    private func mayGoAlone(_ write: PendingWrite, now: MonotonicTime, patience: Interval) -> Bool {
        guard now >= write.patientUntil else { return false }
        return write.isRepeated
            || followers.contains { follower in
                follower.hasPulled(since: write.patientUntil - patience)
                    && follower.pullingSince.map { now >= $0 + patience } ?? false
            }
    }

    /// When to check the pending writes again if no acknowledgement arrives first.
    func nextCheckTime(_ now: MonotonicTime) -> MonotonicTime {
        guard !pending.isEmpty else { return .never }
        var patience = pending.first { $0.patientUntil > now }?.patientUntil ?? .never
        if hasSecond, pending[0].patientUntil <= now { patience = min(patience, now + Self.overdueInterval) }
        guard demandCount > 0 else { return patience }
        return pending.reduce(patience) { time, write in
            if case .copies(_, let deadline) = write.demand, deadline > now { min(time, deadline) } else { time }
        }
    }

    /// Drops the records that no pending write needs. They must already have been sent to all followers.
    mutating func trimLog() {
        let needed = pending.first.map { max($0.first, 1) - 1 } ?? sequence
        guard needed > logStart else { return }
        log.removeFirst(Int(needed - logStart))
        if log.isEmpty { expiryInLog = nil }
    }
}

/// The primary's state for a node that receives every write after some sequence number.
struct Follower: Hashable, Sendable {
    let copy: CopyID
    let link: UInt64
    /// Changes each time the node is admitted, so that acknowledgements of an earlier stream are ignored.
    let stream: UInt64
    /// When the follower was admitted.
    let since: MonotonicTime
    /// The sequence number just before the first record of its stream.
    let start: UInt64
    /// The follower may lack writes up to this sequence number: `base == start`. Nil if it has all earlier contents.
    var base: UInt64?
    /// The sequence number of the last record sent to the follower.
    var sent: UInt64
    /// The last sequence number that it has confirmed: `start <= acknowledged <= sent <= WriteStream.sequence`.
    var acknowledged: UInt64
    /// The first batch, which carries `isStart`, has been sent.
    var hasStarted = false
    /// The follower has been sent the recent cached replies. Later ones reach it with the stream.
    var knowsCachedReplies = false
    /// After the follower was late, writes do not wait for it while `acknowledged < catchesUpAt`. The target is a fixed
    /// number rather than `sent`, because under load another record is always in flight.
    var catchesUpAt: UInt64 = 0
    /// When the follower gets an empty batch, if it still lags then (cache rule: lagging replicas).
    var probeAt = MonotonicTime.zero

    /// When the follower last asked for a part of a tree.
    var pulledAt = MonotonicTime.zero
    /// When it first asked for a part after its last acknowledgement. Nil if it has not asked since.
    var pullingSince: MonotonicTime?

    func hasPulled(since time: MonotonicTime) -> Bool { pulledAt > time }

    /// The caller must have checked a `sequence` that a peer supplied, so that no message can stop this node.
    mutating func acknowledge(_ sequence: UInt64) {
        noteHeld(through: sequence)
        pullingSince = nil
    }

    mutating func noteHeld(through sequence: UInt64) {
        precondition(sequence <= sent, "record \(sequence) is acknowledged, but only \(sent) were sent")
        acknowledged = max(acknowledged, sequence)
    }

    /// Whether the follower was late and has not caught up yet. Another node stands in for it meanwhile.
    var isLagging: Bool { acknowledged < catchesUpAt }

    func holds(_ sequence: UInt64) -> Bool {
        sequence <= acknowledged && (base.map { sequence > $0 } ?? true)
    }

    func holds(_ write: PendingWrite) -> Bool {
        holds(write.first) && holds(write.sequence) && (!write.isRepeated || base == nil)
    }
}

struct PendingWrite: Hashable, Sendable {
    let token: WriteToken
    /// The write's records are numbered from `first` through `sequence`: `first <= sequence`.
    let first: UInt64
    let sequence: UInt64
    /// The write is a retry whose changes could not be streamed again. It ran earlier, perhaps in another primary
    /// epoch, so only a follower with all contents is known to have it.
    let isRepeated: Bool
    let demand: AckDemand
    /// The write waits for complete copies until this time. After that, late copies are no longer complete
    /// (cache rule: lagging replicas).
    let patientUntil: MonotonicTime
}
