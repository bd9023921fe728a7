package import Cluster
import DequeModule

/// What became of the writes of the last seconds, so that one that is sent again is answered and not repeated
/// (Cache rule 16). Primaries and copies know the same: a mark comes with its record.
///
/// Not one mark per entry but all of the partition in one table: an entry that is overwritten, evicted or deleted would
/// take its marks along. There are as many as writes in `ReplicationSettings.memoryTime`, 600,000 at 100,000 a second,
/// so they lie side by side: 48 bytes, the outcome, and a slot of four bytes by which they are found.
package struct RecentWrites: Sendable {
    package enum Answer: Equatable, Sendable {
        case unknown
        case done(outcome: [UInt8])
        /// It may have been executed: the table was full since then.
        case forgotten
    }

    private struct Head: Sendable {
        let id: WriteID
        let executedAt: UInt64
        /// Monotonic.
        let arrivedAt: UInt64
        /// Where its outcome ends, counted from the first that ever was; it begins where the last one ended.
        let end: UInt64
        let touched: TouchedKey
    }

    private let countUsual: Int
    private let countMax: Int
    /// In the order of arrival, for forgetting.
    private var heads: Deque<Head> = []
    private var outcomes: Deque<UInt8> = []
    private var outcomeRoom = 0
    /// Outcomes over `WriteMark.outcomeBytesMax`, the oldest first. Their heads have an empty one, which stays when
    /// the long one has to go.
    private var longIDs: Deque<WriteID> = []
    private var longOutcomes: [WriteID: [UInt8]] = [:]
    private var longBytes = 0
    /// Heads that have gone, and bytes of their outcomes.
    private var goneCount: UInt32 = 0
    private var goneBytes: UInt64 = 0
    /// The number of a head, from 1 on, at the first free slot behind its hash. Zero: free. A power of two, at most
    /// three quarters full.
    private var slots: [UInt32] = []
    /// Marks of writes executed up to then may have gone before their time.
    private var forgottenThrough: UInt64 = 0

    package init(countUsual: Int = ReplicationLimits.marksUsual, countMax: Int = ReplicationLimits.marksMax) {
        precondition((1...1 << 20).contains(countMax))
        (self.countUsual, self.countMax) = (countUsual, countMax)
    }

    package var count: Int { heads.count }

    /// About a request that may have been sent before.
    ///
    /// - Parameter issuedAt: when it was first taken, milliseconds since 1970 by a clock that is at most
    ///   `HybridClock.aheadMax` ahead of that of the node that executed it, if one did.
    package func answer(to id: WriteID, issuedAt: UInt64) -> Answer {
        if let slot = slot(of: id), slots[slot] != 0 { return .done(outcome: outcome(at: place(slots[slot]))) }
        let isAfter = issuedAt > forgottenThrough + HybridClock.aheadMax || forgottenThrough == 0
        return isAfter ? .unknown : .forgotten
    }

    /// What a request has changed that was executed; nil: it is not known of.
    func touched(by id: WriteID) -> TouchedKey? {
        guard let slot = slot(of: id), slots[slot] != 0 else { return nil }
        return heads[place(slots[slot])].touched
    }

    /// `now`: monotonic. The first outcome of an id stands.
    package mutating func insert(_ mark: WriteMark, now: UInt64) {
        if let slot = slot(of: mark.id), slots[slot] != 0 { return }
        while heads.count == countMax
            || heads.count >= countUsual && heads[0].arrivedAt + ReplicationLimits.markTimeMin <= now
        {
            forgottenThrough = max(forgottenThrough, heads[0].executedAt)
            removeFirst()
        }
        guard mark.outcome.count <= WriteMark.outcomeBytesMax else {
            insert(WriteMark(id: mark.id, executedAt: mark.executedAt, outcome: [], touched: mark.touched), now: now)
            longIDs.append(mark.id)
            longOutcomes[mark.id] = mark.outcome
            longBytes += mark.outcome.count
            while longBytes > ReplicationLimits.longOutcomesBytesMax { removeFirstLong() }
            return
        }
        // By itself the queue would grow by half.
        let bytes = outcomes.count + mark.outcome.count
        if bytes > outcomeRoom {
            outcomeRoom = bytes + bytes / 8 + 16
            outcomes.reserveCapacity(outcomeRoom)
        }
        outcomes.append(contentsOf: mark.outcome)
        heads.append(
            Head(
                id: mark.id, executedAt: mark.executedAt, arrivedAt: now, end: goneBytes + UInt64(outcomes.count),
                touched: mark.touched))
        guard heads.count * 4 <= slots.count * 3, let slot = slot(of: mark.id) else { return rebuild() }
        slots[slot] = number(heads.count - 1)
    }

    /// Those that came before `time` are no longer needed.
    package mutating func forget(before time: UInt64) {
        guard let first = heads.first, first.arrivedAt < time else { return }
        while let oldest = heads.first, oldest.arrivedAt < time { removeFirst() }
        if heads.count * 8 < slots.count { shrink() }
    }

    /// The oldest first.
    var all: [WriteMark] {
        heads.indices.map { place in
            WriteMark(
                id: heads[place].id, executedAt: heads[place].executedAt, outcome: outcome(at: place),
                touched: heads[place].touched)
        }
    }

    // MARK: Heads

    private func outcome(at place: Int) -> [UInt8] {
        let start = place == 0 ? goneBytes : heads[place - 1].end
        if start == heads[place].end { return longOutcomes[heads[place].id] ?? [] }
        return Array(outcomes[Int(start - goneBytes)..<Int(heads[place].end - goneBytes)])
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

    private func number(_ place: Int) -> UInt32 { (goneCount + UInt32(place)) & Self.numberMask + 1 }

    private func place(_ number: UInt32) -> Int { Int((number - 1 &- goneCount) & Self.numberMask) }

    private func home(_ id: WriteID) -> Int {
        Int(truncatingIfNeeded: ((id.low ^ id.high) &* 0x9E37_79B9_7F4A_7C15) >> 32) & (slots.count - 1)
    }

    /// Where the id is, or would be; nil: there are no slots.
    private func slot(of id: WriteID) -> Int? {
        guard !slots.isEmpty else { return nil }
        var slot = home(id)
        while slots[slot] != 0, heads[place(slots[slot])].id != id { slot = (slot + 1) & (slots.count - 1) }
        return slot
    }

    /// What stands behind moves up, unless it stands where it belongs.
    private mutating func free(_ slot: Int) {
        let mask = slots.count - 1
        var free = slot
        var next = (slot + 1) & mask
        while slots[next] != 0 {
            let home = home(heads[place(slots[next])].id)
            if (next - home) & mask >= (next - free) & mask {
                slots[free] = slots[next]
                free = next
            }
            next = (next + 1) & mask
        }
        slots[free] = 0
    }

    /// Gives back the memory that the remaining marks don't need.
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
        for place in 0..<heads.count {
            var slot = home(heads[place].id)
            while slots[slot] != 0 { slot = (slot + 1) & (size - 1) }
            slots[slot] = number(place)
        }
    }
}
