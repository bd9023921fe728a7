package import Cluster
import DequeModule
package import Reactor

/// The outcomes of a partition's writes in the last few seconds, so that a retry gets the first answer and does not run
/// again (cache rule: retries). Followers know the same outcomes as the primary, because a cached reply travels with
/// its record.
///
/// The cached replies have a table of their own. If they were kept with the entries, overwriting, evicting or deleting
/// an entry would lose them. A node keeps up to one per write in `ReplicationSettings.memoryTime`, which is 600,000 at
/// 100,000 writes a second. So they are packed: each takes a 48-byte head, its outcome, and a four-byte slot in a hash
/// index.
package struct RecentWrites: Sendable {
    package enum Answer: Equatable, Sendable {
        case unknown
        case done(outcome: [UInt8])
        /// The write may have run, but the table has overflowed since and dropped cached replies early.
        case forgotten
    }

    private struct Head: Sendable {
        let id: WriteID
        /// By the clock of the primary that ran the write.
        let executedAt: WallTime
        /// When the cached reply was inserted here.
        let arrivedAt: MonotonicTime
        /// The end offset of its outcome among all outcome bytes ever stored. It starts at the previous head's `end`.
        let end: UInt64
        let touched: TouchedKey
    }

    /// Beyond this many cached replies, those older than `ReplicationLimits.cachedReplyTimeMin` are dropped early.
    private let countUsual: Int
    /// The hard limit: `heads.count <= countMax`.
    private let countMax: Int
    /// In order of arrival, so that the oldest is forgotten first.
    private var heads: Deque<Head> = []
    /// The short outcomes, back to back in the order of `heads`.
    private var outcomes: Deque<UInt8> = []
    /// The capacity reserved for `outcomes`: `outcomes.count <= outcomeRoom`.
    private var outcomeRoom = 0
    /// The writes whose outcome exceeds `CachedReply.outcomeBytesMax`, oldest first. Their heads have an empty
    /// outcome, which remains if the long one is dropped early.
    private var longIDs: Deque<WriteID> = []
    private var longOutcomes: [WriteID: [UInt8]] = [:]
    /// The total size of `longOutcomes`: `longBytes <= ReplicationLimits.longOutcomesBytesMax`.
    private var longBytes = 0
    /// The number of heads removed so far, modulo 2^31.
    private var goneCount: UInt32 = 0
    /// The total size of the outcomes removed from the front of `outcomes`.
    private var goneBytes: UInt64 = 0
    /// A hash index with linear probing. A slot holds the number of a head, starting at 1, or zero if it is free. The
    /// size is a power of two, and `heads.count * 4 <= slots.count * 3`.
    private var slots: [UInt32] = []
    /// The latest `executedAt` of any cached reply that was dropped early, or zero if none was.
    private var forgottenThrough = WallTime.zero

    package init(
        countUsual: Int = ReplicationLimits.cachedRepliesUsual, countMax: Int = ReplicationLimits.cachedRepliesMax
    ) {
        precondition((1...1 << 20).contains(countMax))
        self.countUsual = countUsual
        self.countMax = countMax
    }

    package var count: Int { heads.count }

    /// Looks up a request that may have run before.
    ///
    /// - Parameter issuedAt: when a node first took the request from its client. That node's clock is at most
    ///   `HybridClock.aheadMax` ahead of the clock of any node that ran the request.
    package func answer(to id: WriteID, issuedAt: WallTime) -> Answer {
        if let slot = slot(of: id), slots[slot] != 0 { return .done(outcome: outcome(at: offset(slots[slot]))) }
        return mayHaveForgotten(issuedAt) ? .forgotten : .unknown
    }

    /// Whether `answer` would return `.unknown`.
    package func isUnknown(_ id: WriteID, issuedAt: WallTime) -> Bool {
        touched(by: id) == nil && !mayHaveForgotten(issuedAt)
    }

    private func mayHaveForgotten(_ issuedAt: WallTime) -> Bool {
        forgottenThrough != .zero && issuedAt <= forgottenThrough + HybridClock.aheadMax
    }

    /// The key that a write changed. Nil if the write is not remembered.
    func touched(by id: WriteID) -> TouchedKey? {
        guard let slot = slot(of: id), slots[slot] != 0 else { return nil }
        return heads[offset(slots[slot])].touched
    }

    /// Remembers a cached reply, unless its id is already known.
    package mutating func insert(_ cachedReply: CachedReply, now: MonotonicTime) {
        if let slot = slot(of: cachedReply.id), slots[slot] != 0 { return }
        while heads.count == countMax
            || (heads.count >= countUsual && heads[0].arrivedAt + ReplicationLimits.cachedReplyTimeMin <= now)
        {
            forgottenThrough = max(forgottenThrough, heads[0].executedAt)
            removeFirst()
        }
        guard cachedReply.outcome.count <= CachedReply.outcomeBytesMax else {
            insert(
                CachedReply(
                    id: cachedReply.id, executedAt: cachedReply.executedAt, outcome: [], touched: cachedReply.touched),
                now: now)
            longIDs.append(cachedReply.id)
            longOutcomes[cachedReply.id] = cachedReply.outcome
            longBytes += cachedReply.outcome.count
            while longBytes > ReplicationLimits.longOutcomesBytesMax { removeFirstLong() }
            return
        }
        // Grows by an eighth, because the deque on its own would grow by half.
        let bytes = outcomes.count + cachedReply.outcome.count
        if bytes > outcomeRoom {
            outcomeRoom = bytes + bytes / 8 + 16
            outcomes.reserveCapacity(outcomeRoom)
        }
        outcomes.append(contentsOf: cachedReply.outcome)
        heads.append(
            Head(
                id: cachedReply.id, executedAt: cachedReply.executedAt, arrivedAt: now,
                end: goneBytes + UInt64(outcomes.count),
                touched: cachedReply.touched))
        guard heads.count * 4 <= slots.count * 3, let slot = slot(of: cachedReply.id) else { return rebuild() }
        slots[slot] = number(heads.count - 1)
    }

    /// Drops the cached replies that arrived before `time`.
    package mutating func forget(before time: MonotonicTime) {
        guard let first = heads.first, first.arrivedAt < time else { return }
        while let oldest = heads.first, oldest.arrivedAt < time { removeFirst() }
        if heads.count * 8 < slots.count { shrink() }
    }

    /// All cached replies, oldest first.
    var all: [CachedReply] {
        heads.indices.map { index in
            CachedReply(
                id: heads[index].id, executedAt: heads[index].executedAt, outcome: outcome(at: index),
                touched: heads[index].touched)
        }
    }

    // MARK: Heads

    private func outcome(at index: Int) -> [UInt8] {
        let start = index == 0 ? goneBytes : heads[index - 1].end
        if start == heads[index].end { return longOutcomes[heads[index].id] ?? [] }
        return Array(outcomes[Int(start - goneBytes)..<Int(heads[index].end - goneBytes)])
    }

    private mutating func removeFirst() {
        if let slot = slot(of: heads[0].id) { free(slot) }
        let head = heads.removeFirst()
        if longBytes > 0, longIDs.first == head.id { removeFirstLong() }
        outcomes.removeFirst(Int(head.end - goneBytes))
        goneBytes = head.end
        goneCount = (goneCount + 1) & Self.numberMask
    }

    private mutating func removeFirstLong() {
        longBytes -= longOutcomes.removeValue(forKey: longIDs.removeFirst())?.count ?? 0
    }

    // MARK: Slots

    private static let numberMask: UInt32 = 1 << 31 - 1

    private func number(_ index: Int) -> UInt32 { (goneCount + UInt32(index)) & Self.numberMask + 1 }

    private func offset(_ number: UInt32) -> Int { Int((number - 1 &- goneCount) & Self.numberMask) }

    private func idealSlot(_ id: WriteID) -> Int {
        Int(truncatingIfNeeded: ((id.low ^ id.high) &* 0x9E37_79B9_7F4A_7C15) >> 32) & (slots.count - 1)
    }

    /// The slot that holds the id, or else the free slot where it would go. Nil if there are no slots.
    private func slot(of id: WriteID) -> Int? {
        guard !slots.isEmpty else { return nil }
        var slot = idealSlot(id)
        while slots[slot] != 0, heads[offset(slots[slot])].id != id { slot = (slot + 1) & (slots.count - 1) }
        return slot
    }

    /// Backward-shift deletion: later slots of the run move into the gap, unless that would put them before their ideal
    /// slot.
    private mutating func free(_ slot: Int) {
        let mask = slots.count - 1
        var free = slot
        var next = (slot + 1) & mask
        while slots[next] != 0 {
            let ideal = idealSlot(heads[offset(slots[next])].id)
            if (next - ideal) & mask >= (next - free) & mask {
                slots[free] = slots[next]
                free = next
            }
            next = (next + 1) & mask
        }
        slots[free] = 0
    }

    /// Gives back the memory that the remaining cached replies don't need.
    private mutating func shrink() {
        heads = Deque(heads.lazy.map { $0 })
        outcomes = Deque(outcomes.lazy.map { $0 })
        outcomeRoom = outcomes.count
        rebuild()
    }

    private mutating func rebuild() {
        slots = []
        guard !heads.isEmpty else { return }
        var size = 8
        while heads.count * 2 > size { size *= 2 }
        slots = Array(repeating: 0, count: size)
        for index in 0..<heads.count {
            var slot = idealSlot(heads[index].id)
            while slots[slot] != 0 { slot = (slot + 1) & (size - 1) }
            slots[slot] = number(index)
        }
    }
}
