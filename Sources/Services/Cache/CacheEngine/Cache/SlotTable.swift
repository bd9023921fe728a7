/// One open-addressed table of (hash, ref) slots, kept in the order of their hashes.
///
/// A slot is one word: the hash in the upper 32 bits and the ref in the lower 32. Zero means empty. A hash's ideal slot
/// is proportional to it (`hash x capacity / 2^32`), so ideal slots ascend with hashes at any capacity. Linear probing
/// keeps each run sorted too, which makes the whole table one ascending sequence with gaps. As a result:
///
/// - a search ends at the first larger hash, so a miss costs no more than a hit, even at a load of 0.875;
/// - a scan is a walk, its cursor is a hash, and equal hashes are neighbours;
/// - growing is a sequential copy: the moved part is everything below one hash.
///
/// There is no wrap-around. Extra slots after the last ideal slot, the *tail*, take the overflow. The word after the
/// tail is always empty, which ends every walk. At a load of 0.875, the chance that an entry is d slots from its ideal
/// slot falls off like e^(-0.27 d) (the queue of an M/D/1 server). So the 128-slot tail of a large table overflows
/// about once in 10^15 tables, and the 10-slot tail of a small table now and then. `insert` reports the overflow, and
/// the caller rebuilds the table.
struct SlotTable: ~Copyable {
    private static let tailMax = 128
    private static let tailMin = 8
    /// The tail gets one extra slot for every `tailFraction` slots of capacity.
    private static let tailFraction = 16
    /// The number of slots in each sample of `countAtPeakLoad`. A lookup also switches from linear to binary search
    /// after at most this many slots.
    static let window = 256
    private static let samples = 16

    /// The number of ideal slots. Zero if no table is allocated.
    let capacity: Int
    /// The storage: `capacity` ideal slots, then the overflow tail, then one word that is always empty.
    private(set) var words: ZeroedWords

    init(capacity: Int, tail: Int? = nil) {
        precondition(capacity >= 0 && capacity <= 1 << 32)
        self.capacity = capacity
        let tail = tail ?? min(Self.tailMin + capacity / Self.tailFraction, Self.tailMax)
        words = ZeroedWords(count: capacity == 0 ? 0 : capacity + tail + 1)
    }

    /// The number of overflow slots after the last ideal slot.
    var tail: Int { end - capacity }

    var bytes: Int { words.bytes }

    /// The index of the final word, which is always empty.
    var end: Int { max(words.count - 1, 0) }

    @inline(__always)
    func idealSlot(of hash: UInt32) -> Int {
        Int(truncatingIfNeeded: (UInt64(hash) &* UInt64(truncatingIfNeeded: capacity)) >> 32)
    }

    /// The smallest hash whose ideal slot is at or after `index`, or 2^32 if there is none.
    func firstHash(at index: Int) -> UInt64 {
        guard index < capacity else { return 1 << 32 }
        return ((UInt64(index) << 32) + UInt64(capacity) - 1) / UInt64(capacity)
    }

    /// Returns the index at which `hash` is stored, or at which it would be inserted. The search begins at the hash's
    /// ideal slot or at `start`, whichever is later, and skips the slots with smaller hashes.
    @inline(__always)
    func lowerBound(_ hash: UInt32, from start: Int = 0) -> Int {
        var index = max(idealSlot(of: hash), start)
        while words[index] != 0, words[index].slotHash < hash {
            index += 1
            if index & (Self.window - 1) == 0 { return bisect(for: hash, from: index) }
        }
        return index
    }

    /// Finishes `lowerBound` by binary search in a long run of occupied slots. Such runs form when hashes are inserted
    /// in order, as they are when copied from another table.
    @inline(never)
    private func bisect(for hash: UInt32, from start: Int) -> Int {
        func isBelow(_ index: Int) -> Bool { words[index] != 0 && words[index].slotHash < hash }
        var low = start
        var high = start
        while isBelow(high) {
            low = high + 1
            high = min(end, 2 * high - start + 1)
        }
        while low < high {
            let middle = (low + high) / 2
            if isBelow(middle) { low = middle + 1 } else { high = middle }
        }
        return low
    }

    /// Estimates how many entries the table would have if all of it were as full as the fullest of several sampled
    /// regions. The samples include both ends of the table.
    func countAtPeakLoad() -> Int {
        var peak = 0
        for sample in 0..<Self.samples {
            let start = (capacity - Self.window) * sample / (Self.samples - 1)
            peak = max(peak, (start..<start + Self.window).count { words[$0] != 0 })
        }
        return capacity * peak / Self.window
    }

    /// Inserts a slot in order. Returns false and changes nothing if the tail is full.
    mutating func insert(_ hash: UInt32, _ ref: UInt32, from start: Int = 0) -> Bool {
        let index = lowerBound(hash, from: start)
        var gap = index
        while words[gap] != 0 {
            gap += 1
        }
        guard gap < end else { return false }
        words.shiftUp(index..<gap)
        words[index] = UInt64(slotHash: hash, ref: ref)
        return true
    }

    /// Adds a slot with the highest hash so far, at or after `start`. Returns its index, or nil if the tail is full.
    mutating func append(_ word: UInt64, from start: Int) -> Int? {
        var index = lowerBound(word.slotHash, from: start)
        while words[index] != 0 {
            index += 1
        }
        guard index < end else { return nil }
        words[index] = word
        return index
    }

    /// Fills an empty table with ascending slots. Returns false if they do not fit.
    mutating func fill(_ slots: [UInt64]) -> Bool {
        var start = 0
        for slot in slots {
            guard let index = append(slot, from: start) else { return false }
            start = index + 1
        }
        return true
    }

    /// The index of the slot with this `hash` and `ref`.
    func index(of hash: UInt32, _ ref: UInt32, from start: Int = 0) -> Int? {
        var index = lowerBound(hash, from: start)
        let word = UInt64(slotHash: hash, ref: ref)
        while words[index] != 0, words[index].slotHash == hash {
            if words[index] == word { return index }
            index += 1
        }
        return nil
    }

    mutating func setRef(_ ref: UInt32, at index: Int) {
        words[index] = UInt64(slotHash: words[index].slotHash, ref: ref)
    }

    /// Empties a slot and shifts the displaced slots after it back (Knuth, volume 3, 6.4, algorithm R).
    mutating func remove(at index: Int) {
        var gap = index
        while words[gap + 1] != 0, idealSlot(of: words[gap + 1].slotHash) <= gap {
            words[gap] = words[gap + 1]
            gap += 1
        }
        words[gap] = 0
    }

    /// Returns the memory of the slots below `index` to the kernel. Those slots must not be read again.
    mutating func release(below index: Int) {
        words.release(below: index)
    }
}

extension UInt64 {
    @inline(__always)
    init(slotHash: UInt32, ref: UInt32) {
        self = UInt64(slotHash) << 32 | UInt64(ref)
    }

    @inline(__always)
    var slotHash: UInt32 { UInt32(truncatingIfNeeded: self >> 32) }

    @inline(__always)
    var slotRef: UInt32 { UInt32(truncatingIfNeeded: self) }
}
