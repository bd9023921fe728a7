import Replication

/// Hashes a tag id with a multiply-and-fold under a secret key. Tag ids are not secret, so without the key a client
/// that may invalidate tags could pick a million tags that collide.
struct TagScatter: Sendable {
    let key: UInt64
    /// The multiplier, which must be odd.
    let factor: UInt64

    func callAsFunction(_ tag: UInt64) -> UInt64 {
        let product = (tag ^ key).multipliedFullWidth(by: factor)
        // XORing the product's halves mixes the hash's lower bits, which pick the slot. Multiplying by the constant
        // then mixes its upper bits, which pick the segment.
        return (product.high ^ product.low) &* 0x9e37_79b9_7f4a_7c15
    }
}

/// A slot of a `TagSegment`'s index. It holds a position in the segment's min-heap, plus twelve bits of the tag's hash,
/// so that a lookup of an absent tag rarely touches the heap.
struct TagSlot: Sendable {
    static let heapIndexMax = 0xf_fffe
    static let free = TagSlot(bits: 0)

    /// The upper 12 bits are from the tag's hash, and the lower 20 are the heap position plus one. 0 means free.
    private var bits: UInt32

    private init(bits: UInt32) {
        self.bits = bits
    }

    init(_ heapIndex: Int, _ scatter: UInt64) {
        bits = UInt32(truncatingIfNeeded: scatter >> 46) << 20 | UInt32(heapIndex + 1)
    }

    var isFree: Bool { bits == 0 }

    /// The tag's position in the heap, or -1 if the slot is free.
    var heapIndex: Int {
        get { Int(bits & 0xf_ffff) - 1 }
        set { bits = bits & 0xfff0_0000 | UInt32(newValue + 1) }
    }

    func hasFingerprint(of other: TagSlot) -> Bool { (bits ^ other.bits) >> 20 == 0 }
}

/// One of the 64 segments of `TagStamps`. It holds a min-heap of stamps, and an index from tag to heap position.
struct TagSegment: Sendable {
    private let scatter: TagScatter
    private var heap: [TagStamp] = []
    /// The index from tag to heap position, with linear probing. The slot count is a power of two, and the load is at
    /// most three quarters.
    private var slots: [TagSlot] = []

    init(scatter: TagScatter) {
        self.scatter = scatter
    }

    var lowest: UInt64 { heap.first?.time ?? .max }

    var byteCount: Int {
        MemoryLayout<TagSegment>.stride + heap.capacity * MemoryLayout<TagStamp>.stride + slots.capacity
            * MemoryLayout<TagSlot>.stride
    }

    func time(of tag: UInt64) -> UInt64? {
        guard let slot = slot(of: tag) else { return nil }
        return heap[slots[slot].heapIndex].time
    }

    /// All stamps, in no particular order.
    var stamps: [TagStamp] { heap }

    /// The outcome of `raise`.
    enum Raise {
        case new
        case raised(from: UInt64)
        /// The stamp was not later than the tag's current one.
        case unchanged
    }

    mutating func raise(_ tag: UInt64, to time: UInt64) -> Raise {
        if let slot = slot(of: tag) {
            let heapIndex = slots[slot].heapIndex
            let former = heap[heapIndex].time
            guard time > former else { return .unchanged }
            heap[heapIndex].time = time
            siftDown(heapIndex)
            return .raised(from: former)
        }
        if (heap.count + 1) * 4 > slots.count * 3 { grow() }
        heap.append(TagStamp(tag: tag, time: time))
        slots[freeSlot(for: tag)] = TagSlot(heap.count - 1, scatter(tag))
        siftUp(heap.count - 1)
        return .new
    }

    mutating func removeLowest() -> TagStamp? {
        guard let lowest = heap.first, let slot = slot(of: lowest.tag) else { return nil }
        free(slot)
        let last = heap.removeLast()
        guard !heap.isEmpty else { return lowest }
        slots[self.slot(ofHeapIndex: heap.count, tag: last.tag)].heapIndex = 0
        heap[0] = last
        siftDown(0)
        shrink()
        return lowest
    }

    /// Frees unused capacity after the limit on tags has been lowered.
    private mutating func shrink() {
        guard slots.count > 8, heap.count * 8 < slots.count else { return }
        heap = heap.map { $0 }
        rebuildIndex(slotCount: slots.count / 4)
    }
}

// MARK: - The heap

extension TagSegment {
    private mutating func siftUp(_ start: Int) {
        let moving = heap[start]
        let slot = slot(ofHeapIndex: start, tag: moving.tag)
        var heapIndex = start
        while heapIndex > 0, heap[(heapIndex - 1) / 2].time > moving.time {
            move((heapIndex - 1) / 2, to: heapIndex)
            heapIndex = (heapIndex - 1) / 2
        }
        heap[heapIndex] = moving
        slots[slot].heapIndex = heapIndex
    }

    private mutating func siftDown(_ start: Int) {
        let moving = heap[start]
        let slot = slot(ofHeapIndex: start, tag: moving.tag)
        var heapIndex = start
        while heapIndex * 2 + 1 < heap.count {
            var child = heapIndex * 2 + 1
            if child + 1 < heap.count, heap[child + 1].time < heap[child].time { child += 1 }
            guard heap[child].time < moving.time else { break }
            move(child, to: heapIndex)
            heapIndex = child
        }
        heap[heapIndex] = moving
        slots[slot].heapIndex = heapIndex
    }

    private mutating func move(_ heapIndex: Int, to target: Int) {
        slots[slot(ofHeapIndex: heapIndex, tag: heap[heapIndex].tag)].heapIndex = target
        heap[target] = heap[heapIndex]
    }
}

// MARK: - The index

extension TagSegment {
    private func idealSlot(_ tag: UInt64) -> Int {
        Int(truncatingIfNeeded: scatter(tag)) & (slots.count - 1)
    }

    private func slot(of tag: UInt64) -> Int? {
        guard !slots.isEmpty else { return nil }
        let wanted = TagSlot(0, scatter(tag))
        var slot = idealSlot(tag)
        while !slots[slot].isFree {
            if slots[slot].hasFingerprint(of: wanted), heap[slots[slot].heapIndex].tag == tag { return slot }
            slot = (slot + 1) & (slots.count - 1)
        }
        return nil
    }

    /// Finds the index slot that points to `heapIndex`. It does not read the heap, so it works during a sift.
    /// Two slots may then briefly point to the same position, but never to the position of an entry that has yet to
    /// move.
    private func slot(ofHeapIndex heapIndex: Int, tag: UInt64) -> Int {
        var slot = idealSlot(tag)
        while slots[slot].heapIndex != heapIndex {
            precondition(!slots[slot].isFree, "index \(heapIndex) of a heap has no slot")
            slot = (slot + 1) & (slots.count - 1)
        }
        return slot
    }

    private func freeSlot(for tag: UInt64) -> Int {
        var slot = idealSlot(tag)
        while !slots[slot].isFree {
            slot = (slot + 1) & (slots.count - 1)
        }
        return slot
    }

    /// Frees a slot and shifts the following slots back, but never before their ideal slots (Knuth, volume 3, algorithm
    /// 6.4 R).
    private mutating func free(_ slot: Int) {
        let mask = slots.count - 1
        var hole = slot
        var next = (hole + 1) & mask
        while !slots[next].isFree {
            let ideal = idealSlot(heap[slots[next].heapIndex].tag)
            if (next - ideal) & mask >= (next - hole) & mask {
                slots[hole] = slots[next]
                hole = next
            }
            next = (next + 1) & mask
        }
        slots[hole] = .free
    }

    private mutating func grow() { rebuildIndex(slotCount: max(slots.count * 2, 8)) }

    private mutating func rebuildIndex(slotCount: Int) {
        slots = Array(repeating: .free, count: slotCount)
        for heapIndex in heap.indices {
            slots[freeSlot(for: heap[heapIndex].tag)] = TagSlot(heapIndex, scatter(heap[heapIndex].tag))
        }
    }
}
