/// The index of one partition. It maps a key's hash to refs, the addresses of records in the arena.
///
/// It resizes incrementally, with two tables: hashes below `front` are in `table`, the others in `old`. Each change
/// moves `moveVisits` slots from the front of `old` to the end of `table`'s contents, which is a sequential copy
/// because both are sorted. The vacated memory is released at once. At a load of 7/8 the index grows by a factor of
/// 1.25, to a load of 0.7. So an entry costs 9.1 to 11.4 bytes, where doubling would cost up to 18.
struct PartitionIndex: ~Copyable {
    /// The number of slots of `old` that each insertion or removal works through during a resize.
    static let moveVisits = 32
    /// The exclusive upper bound of all 32-bit hashes.
    static let hashEnd: UInt64 = 1 << 32
    private static let capacityMin = 8
    /// An index with at most this many entries can always shrink safely. Even if they all end up in adjacent slots,
    /// shifting them takes only about a microsecond.
    private static let harmlessRun = 1_024
    /// The most slots per entry that `rebuild` spends on hashes that crowd one region.
    private static let sparsenessMax = 64

    private(set) var count = 0
    private(set) var table = SlotTable(capacity: 0)
    private(set) var old = SlotTable(capacity: 0)
    /// Hashes from this one on are in `old`. Equals `hashEnd` if and only if there is no `old`.
    private(set) var front = Self.hashEnd
    /// The slot of `old` to be moved next.
    private var oldStart = 0
    /// The total number of slots that resizing has moved so far.
    private(set) var moved: UInt64 = 0

    var bytes: Int { table.bytes + old.bytes }
    var isMoving: Bool { old.capacity != 0 }

    /// An iterator over the refs that have the same hash.
    struct Probe {
        fileprivate var index: Int
        fileprivate let isOld: Bool
        fileprivate let hash: UInt32
    }

    @inline(__always)
    func probe(_ hash: UInt32) -> Probe {
        if UInt64(hash) >= front {
            return Probe(index: old.lowerBound(hash, from: oldStart), isOld: true, hash: hash)
        }
        guard count > 0 else { return Probe(index: -1, isOld: false, hash: hash) }
        return Probe(index: table.lowerBound(hash), isOld: false, hash: hash)
    }

    /// The slot at which `probe` will most likely begin. Reading it needs no branch that depends on the table's memory.
    @inline(__always)
    func idealWord(of hash: UInt32) -> UInt64 {
        if UInt64(hash) >= front { return old.words[max(old.idealSlot(of: hash), oldStart)] }
        return count > 0 ? table.words[table.idealSlot(of: hash)] : 0
    }

    /// The next ref with the probe's hash, or zero when there are no more.
    @inline(__always)
    func next(_ probe: inout Probe) -> UInt32 {
        guard probe.index >= 0 else { return 0 }
        let word = probe.isOld ? old.words[probe.index] : table.words[probe.index]
        guard word != 0, word.slotHash == probe.hash else { return 0 }
        probe.index += 1
        return word.slotRef
    }

    mutating func insert(_ hash: UInt32, _ ref: UInt32) {
        precondition(ref != 0, "a slot for nothing")
        if table.capacity == 0 {
            table = SlotTable(capacity: Self.capacityMin)
        }
        move(visits: Self.moveVisits)
        let isIn = UInt64(hash) >= front ? old.insert(hash, ref, from: oldStart) : table.insert(hash, ref)
        count += 1
        guard isIn else { return rebuild(adding: UInt64(slotHash: hash, ref: ref)) }
        if !isMoving, count * 8 > table.capacity * 7 {
            resize()
        }
    }

    mutating func remove(_ hash: UInt32, _ ref: UInt32) {
        if UInt64(hash) >= front {
            old.remove(at: expect(old.index(of: hash, ref, from: oldStart), hash, ref))
        } else {
            table.remove(at: expect(table.index(of: hash, ref), hash, ref))
        }
        count -= 1
        move(visits: Self.moveVisits)
        if !isMoving, table.capacity > Self.capacityMin, count * 20 < table.capacity * 7 {
            shrink()
        }
    }

    /// Shrinks the table if that is worthwhile. A large table is sized for its fullest region, because deleting in hash
    /// order empties one end and leaves the other full. Sizing it by the entry count would pack that end into one long
    /// run, which each removal would shift.
    private mutating func shrink() {
        guard count > Self.harmlessRun else { return resize() }
        guard count.isMultiple(of: SlotTable.window) else { return }
        let capacity = table.countAtPeakLoad() * 8 / 7
        if capacity * 5 < table.capacity * 3 { resize(slotsMin: capacity) }
    }

    /// Records that the entry at `ref` has moved to `newRef`.
    mutating func replace(_ hash: UInt32, _ ref: UInt32, with newRef: UInt32) {
        if UInt64(hash) >= front {
            old.setRef(newRef, at: expect(old.index(of: hash, ref, from: oldStart), hash, ref))
        } else {
            table.setRef(newRef, at: expect(table.index(of: hash, ref), hash, ref))
        }
    }

    private func expect(_ index: Int?, _ hash: UInt32, _ ref: UInt32) -> Int {
        guard let index else { preconditionFailure("no slot of hash \(hash) refers to \(ref)") }
        return index
    }

    /// Grows the index in advance to hold `total` refs. Otherwise hashes that arrive in ascending order would crowd one
    /// end of the table.
    mutating func reserve(_ total: Int) {
        move(visits: .max)
        guard count > 0, total * 8 > table.capacity * 7 else { return }
        resize(slotsMin: (total * 10 / 7 + 7) / 8 * 8)
    }

    /// Begins to move everything to a table whose load will be 0.7 at most.
    private mutating func resize(slotsMin: Int = capacityMin) {
        let capacity = max(slotsMin, (count * 10 / 7 + 7) / 8 * 8)
        swap(&old, &table)
        table = SlotTable(capacity: capacity)
        front = 0
        oldStart = 0
    }

    /// Continues a resize by `visits` slots of `old`, or a few more so that equal hashes stay together.
    mutating func move(visits: Int) {
        guard isMoving, visits > 0 else { return }
        var left = visits
        var last: UInt64?
        var index = 0
        while oldStart < old.end {
            let word = old.words[oldStart]
            if left <= 0, word == 0 || last != UInt64(word.slotHash) { break }
            if word != 0 {
                guard let at = table.append(word, from: index) else { return rebuild(adding: nil) }
                index = at + 1
                moved += 1
            }
            last = word == 0 ? nil : UInt64(word.slotHash)
            left -= 1
            oldStart += 1
        }
        front = last.map { $0 + 1 } ?? old.firstHash(at: oldStart)
        guard oldStart < old.end, front < Self.hashEnd else { return finishMove() }
        old.release(below: oldStart)
    }

    private mutating func finishMove() {
        old = SlotTable(capacity: 0)
        front = Self.hashEnd
        oldStart = 0
    }

    /// Moves everything at once to a new table, after the *tail* (the overflow slots at its end) has filled up. That
    /// happens to small tables by chance, and to large ones whose hashes crowd the upper end.
    private mutating func rebuild(adding extra: UInt64?) {
        var slots = extra.map { [$0] } ?? []
        slots.reserveCapacity(count)
        for index in 0..<table.end where table.words[index] != 0 {
            slots.append(table.words[index])
        }
        for index in oldStart..<max(old.end, oldStart) where old.words[index] != 0 {
            slots.append(old.words[index])
        }
        slots.sort()
        // Start with the usual tail, since a long one would hide the next overflow while its run grows.
        var whole = SlotTable(capacity: Self.capacity(for: slots))
        while !whole.fill(slots) { whole = SlotTable(capacity: whole.capacity, tail: whole.tail * 2) }
        table = whole
        moved += UInt64(count)
        finishMove()
    }

    /// The capacity at which even the most crowded `SlotTable.window` of these sorted slots has a load of 7/8.
    private static func capacity(for slots: [UInt64]) -> Int {
        let usual = max(capacityMin, slots.count * 10 / 7)
        guard slots.count > harmlessRun else { return usual }
        let spans = zip(slots, slots.dropFirst(SlotTable.window - 1)).lazy.map { Int($1.slotHash - $0.slotHash) + 1 }
        let crowded = SlotTable.window * Int(hashEnd) * 8 / 7 / (spans.min() ?? Int(hashEnd))
        return max(usual, min(crowded, slots.count * sparsenessMax, Int(hashEnd)))
    }

    /// Appends the refs of hashes from `start` on to `refs`, in hash order. Stops at `entriesMax` refs or after
    /// `visits` slots, but never between two refs with the same hash. Returns the first hash that it did not reach.
    func collect(from start: UInt64, into refs: inout [UInt32], entriesMax: Int, visits: inout Int) -> UInt64 {
        if start < front, table.capacity > 0 {
            let last = isMoving ? table.idealSlot(of: UInt32(front - 1)) : table.capacity - 1
            let next = table.collect(from: start, to: last, into: &refs, entriesMax: entriesMax, visits: &visits)
            guard next == Self.hashEnd else { return next }
        }
        guard isMoving else { return Self.hashEnd }
        let hash = max(start, front)
        return old.collect(
            from: hash, notBefore: oldStart, to: old.capacity - 1, into: &refs, entriesMax: entriesMax,
            visits: &visits)
    }
}

extension SlotTable {
    /// Implements `PartitionIndex.collect` for one table, up to slot `last` and any occupied slots that directly follow
    /// it. Returns 2^32 when done. Visits at least one slot, so that a scan always makes progress.
    fileprivate func collect(
        from start: UInt64, notBefore first: Int = 0, to last: Int,
        into refs: inout [UInt32], entriesMax: Int, visits: inout Int
    ) -> UInt64 {
        let begin = lowerBound(UInt32(start), from: first)
        var index = begin
        var latest: UInt64?
        while index <= last || words[index] != 0 {
            let word = words[index]
            if index > begin, visits <= 0 || refs.count >= entriesMax, word == 0 || latest != UInt64(word.slotHash) {
                return latest.map { $0 + 1 } ?? firstHash(at: index)
            }
            visits -= 1
            latest = word == 0 ? nil : UInt64(word.slotHash)
            if word != 0 {
                refs.append(word.slotRef)
            }
            guard index < end else { break }
            index += 1
        }
        return 1 << 32
    }
}
