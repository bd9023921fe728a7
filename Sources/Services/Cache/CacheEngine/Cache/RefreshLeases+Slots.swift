import Reactor

/// A list whose elements have stable indices. The indices of removed elements are reused.
struct SlotList<Element: Sendable>: Sendable {
    private var slots: [Element?] = []
    private var free: [Int] = []

    var count: Int { slots.count - free.count }

    /// The occupied indices, in ascending order.
    var indices: [Int] { slots.indices.filter { slots[$0] != nil } }

    var byteCount: Int {
        slots.capacity * MemoryLayout<Element?>.stride + free.capacity * MemoryLayout<Int>.stride
    }

    subscript(_ index: Int) -> Element {
        _read {
            precondition(slots[index] != nil, "slot \(index) is empty")
            yield slots[index]!
        }
        _modify {
            precondition(slots[index] != nil, "slot \(index) is empty")
            yield &slots[index]!
        }
    }

    mutating func insert(_ element: Element) -> Int {
        if let index = free.popLast() {
            slots[index] = element
            return index
        }
        slots.append(element)
        return slots.count - 1
    }

    mutating func remove(_ index: Int) -> Element {
        guard let element = slots[index].take() else { preconditionFailure("slot \(index) is empty") }
        free.append(index)
        return element
    }
}

/// A min-heap of deadlines, at most one per numbered item. Equal deadlines keep the order in which they were scheduled.
struct DeadlineHeap: Sendable {
    struct Entry: Sendable {
        let deadline: MonotonicTime
        let item: Int
        fileprivate let sequence: UInt64

        fileprivate static func < (left: Entry, right: Entry) -> Bool {
            (left.deadline, left.sequence) < (right.deadline, right.sequence)
        }
    }

    private var heap: [Entry] = []
    /// Each item's position in the heap, or -1 if it has no deadline.
    private var heapIndexes: [Int] = []
    private var sequence: UInt64 = 0

    var first: Entry? { heap.first }

    var byteCount: Int {
        heap.capacity * MemoryLayout<Entry>.stride + heapIndexes.capacity * MemoryLayout<Int>.stride
    }

    mutating func schedule(_ item: Int, at deadline: MonotonicTime) {
        while heapIndexes.count <= item { heapIndexes.append(-1) }
        precondition(heapIndexes[item] == -1, "item \(item) has a deadline already")
        heap.append(Entry(deadline: deadline, item: item, sequence: sequence))
        sequence += 1
        siftUp(heap.count - 1)
    }

    mutating func cancel(_ item: Int) {
        let heapIndex = heapIndexes[item]
        precondition(heapIndex >= 0, "item \(item) has no deadline")
        heapIndexes[item] = -1
        let last = heap.removeLast()
        guard heapIndex < heap.count else { return }
        heap[heapIndex] = last
        siftDown(heapIndex)
        siftUp(heapIndexes[last.item])
    }

    private mutating func siftUp(_ start: Int) {
        let moving = heap[start]
        var heapIndex = start
        while heapIndex > 0, moving < heap[(heapIndex - 1) / 2] {
            put(heap[(heapIndex - 1) / 2], at: heapIndex)
            heapIndex = (heapIndex - 1) / 2
        }
        put(moving, at: heapIndex)
    }

    private mutating func siftDown(_ start: Int) {
        let moving = heap[start]
        var heapIndex = start
        while heapIndex * 2 + 1 < heap.count {
            var child = heapIndex * 2 + 1
            if child + 1 < heap.count, heap[child + 1] < heap[child] { child += 1 }
            guard heap[child] < moving else { break }
            put(heap[child], at: heapIndex)
            heapIndex = child
        }
        put(moving, at: heapIndex)
    }

    private mutating func put(_ entry: Entry, at heapIndex: Int) {
        heap[heapIndex] = entry
        heapIndexes[entry.item] = heapIndex
    }
}
