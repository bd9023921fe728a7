import Cluster
import DequeModule

/// A primary's numbered stream of writes: the records, how far each follower has come, and the answers that wait for
/// acknowledgements (Cache rules 8, 14). It is empty on any other node, and starts again with each reign.
struct WriteStream: Sendable {
    /// Sorted by node.
    var followers: [Follower] = []
    /// The number of the last record.
    private(set) var sequence: UInt64 = 0
    /// The last records, up to `sequence`: those not sent yet, and those that a new follower needs because an answer
    /// still waits for copies of them.
    private(set) var log: Deque<ReplicaRecord> = []
    /// The highest number that was answered.
    private(set) var released: UInt64 = 0
    /// Writes whose answers wait, in their order.
    private(set) var pending: Deque<PendingWrite> = []
    /// The last expiry that followers were told of while `log` had records, which it may concern.
    var expiryInLog: ReplicationMessage.Upkeep?
    /// Pending writes that ask for a number of copies.
    private var demandCount = 0
    /// Pending changes of structures.
    private var secondCount = 0
    /// Overdue ones are looked at every so many milliseconds.
    private static let overdueInterval: UInt64 = 50

    var hasSecond: Bool { secondCount > 0 }

    /// The number before the first of the log.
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

    /// The next records that a follower lacks, as many as fit one message. Nil if it was sent everything.
    func unsent(to index: Int) -> (records: [ReplicaRecord], first: UInt64)? {
        let sent = max(followers[index].sent, logStart)
        guard sent < sequence else { return nil }
        var records: [ReplicaRecord] = []
        var bytes = 0
        for place in Int(sent - logStart)..<log.count {
            let record = log[place]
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
    ///   - others: other nodes that are alive.
    ///   - wantsCopy: whether a write that demands nothing waits for one copy.
    ///   - hasLease: whether changes of structures may be answered (Cache rule 30).
    ///   - patience: the time from a write to its `patientUntil`.
    mutating func settle(
        now: UInt64, others: Int, wantsCopy: Bool, hasLease: Bool, patience: UInt64,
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
            case .second where isHeld && hasLease && (copies > 1 || mayGoAlone(write, now: now, patience: patience)):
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

    /// Cache rule 31: a follower that is still pulling after the write will get it, but a pop must not wait for a long
    /// pull. A repeated write has waited for its second node before.
    private func mayGoAlone(_ write: PendingWrite, now: UInt64, patience: UInt64) -> Bool {
        guard now >= write.patientUntil else { return false }
        return write.isRepeated
            || followers.contains { follower in
                follower.hasPulled(since: write.patientUntil - patience)
                    && follower.pullingSince.map { now >= $0 + patience } ?? false
            }
    }

    /// When a pending write has to be looked at even if no acknowledgement comes.
    func answerAt(_ now: UInt64) -> UInt64 {
        guard !pending.isEmpty else { return .max }
        var patience = pending.first { $0.patientUntil > now }?.patientUntil ?? .max
        if hasSecond, pending[0].patientUntil <= now { patience = min(patience, now + Self.overdueInterval) }
        guard demandCount > 0 else { return patience }
        return pending.reduce(patience) { time, write in
            if case .copies(_, let deadline) = write.demand, deadline > now { min(time, deadline) } else { time }
        }
    }

    /// Drops the records that no answer waits for. All followers must have been sent them.
    mutating func trimLog() {
        let needed = pending.first.map { max($0.first, 1) - 1 } ?? sequence
        guard needed > logStart else { return }
        log.removeFirst(Int(needed - logStart))
        if log.isEmpty { expiryInLog = nil }
    }
}

/// A node that gets every write of the reign from some number on.
struct Follower: Hashable, Sendable {
    let copy: CopyID
    let link: UInt64
    let stream: UInt64
    /// When it began to follow.
    let since: UInt64
    /// The number before the first that it was sent.
    let start: UInt64
    /// What came up to this number it need not hold; nil: it holds all.
    var base: UInt64?
    var sent: UInt64
    var acknowledged: UInt64
    var hasStarted = false
    /// It was told what has been executed of late. The stream has the rest.
    var knowsMarks = false
    /// It did not acknowledge in time, and is not waited for until it has acknowledged this. Not the last that it was
    /// sent: under load there is always one more on the way.
    var catchesUpAt: UInt64 = 0
    /// How full its node's memory is, percent.
    var pressure: UInt8 = 0

    /// When it last asked for a part of a tree.
    var pulledAt: UInt64 = 0
    /// When it first did since its last acknowledgement.
    var pullingSince: UInt64?

    func hasPulled(since time: UInt64) -> Bool { pulledAt > time }

    var isPressed: Bool { pressure > 100 }

    /// Another node stands in.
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
    /// Its records are those from `first` to `sequence`.
    let first: UInt64
    let sequence: UInt64
    /// It was executed before, perhaps in another reign: only who holds all is known to hold it.
    let isRepeated: Bool
    let demand: AckDemand
    /// Until then complete copies are waited for.
    let patientUntil: UInt64
}
