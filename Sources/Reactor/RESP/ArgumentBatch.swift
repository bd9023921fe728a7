/// The words of several commands, stored back to back so that they can be passed on together.
package struct ArgumentBatch: Sendable {
    private var bytes: [UInt8] = []
    private var slots: [ArgumentSlot] = []
    private var blobs: [Blob] = []
    /// The end of each command's slots.
    private var ends: [Int] = []

    package init() {}

    package var count: Int { ends.count }

    package mutating func append(_ arguments: Arguments) {
        for index in 0..<arguments.count {
            if let blob = arguments.blob(index) {
                slots.append(.blob(blobs.count, count: blob.count))
                blobs.append(blob)
            } else {
                slots.append(ArgumentSlot(start: bytes.count, count: arguments[index].count))
                bytes.append(span: arguments[index])
            }
        }
        ends.append(slots.count)
    }

    /// Removes the commands, and returns whether the buffers are small enough to reuse.
    package mutating func recycle(bytesMax: Int) -> Bool {
        bytes.removeAll(keepingCapacity: true)
        slots.removeAll(keepingCapacity: true)
        ends.removeAll(keepingCapacity: true)
        blobs = []
        return bytes.capacity + slots.capacity * MemoryLayout<ArgumentSlot>.stride <= bytesMax
    }

    package subscript(index: Int) -> Arguments {
        @_lifetime(borrow self)
        get {
            let start = index == 0 ? 0 : ends[index - 1]
            return Arguments(bytes.span, slots.span.extracting(start..<ends[index]), blobs.span)
        }
    }
}
