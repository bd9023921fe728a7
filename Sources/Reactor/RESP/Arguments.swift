/// The location of one argument of a command.
struct ArgumentSlot: BitwiseCopyable, Sendable {
    /// The offset into the command's bytes. If negative, the bitwise complement of an index into the blobs.
    let start: Int
    let count: Int

    static func blob(_ index: Int, count: Int) -> ArgumentSlot { ArgumentSlot(start: ~index, count: count) }
}

/// The words of one command, starting with its name.
///
/// This is a borrowed view of a connection's input or of an `ArgumentList`.
package struct Arguments: ~Escapable {
    private let bytes: Span<UInt8>
    private let slots: Span<ArgumentSlot>
    private let blobs: Span<Blob>

    @_lifetime(copy bytes, copy slots, copy blobs)
    @inline(__always)
    init(_ bytes: Span<UInt8>, _ slots: Span<ArgumentSlot>, _ blobs: Span<Blob>) {
        self.bytes = bytes
        self.slots = slots
        self.blobs = blobs
    }

    /// Includes the command's name.
    package var count: Int { slots.count }

    package subscript(index: Int) -> Span<UInt8> {
        @_lifetime(copy self)
        @inline(__always)
        get {
            let slot = slots[index]
            guard slot.start < 0 else { return bytes.extracting(slot.start..<slot.start + slot.count) }
            // The owner of the viewed storage keeps the blob alive.
            return unsafe _overrideLifetime(blobs[~slot.start].unownedSpan, copying: self)
        }
    }

    /// The argument's blob, if it arrived as one. A blob can be stored without copying.
    package func blob(_ index: Int) -> Blob? {
        let start = slots[index].start
        return start < 0 ? blobs[~start] : nil
    }

    /// The total size of all arguments.
    package var byteCount: Int {
        var sum = 0
        for index in slots.indices { sum += slots[index].count }
        return sum
    }
}

/// An owned copy of one command's words.
package struct ArgumentList: Sendable {
    private var bytes: [UInt8] = []
    private var slots: [ArgumentSlot] = []
    private var blobs: [Blob] = []

    package init() {}

    /// Copies `arguments`. Blobs are kept by reference.
    package init(_ arguments: Arguments) {
        bytes.reserveCapacity(arguments.byteCount)
        slots.reserveCapacity(arguments.count)
        append(contentsOf: arguments)
    }

    /// An empty list with room for `arguments` and the given extra bytes and words.
    package init(roomFor arguments: Arguments, bytes moreBytes: Int, words moreWords: Int = 0) {
        var count = moreBytes
        for index in 0..<arguments.count where arguments.blob(index) == nil { count += arguments[index].count }
        bytes.reserveCapacity(count)
        slots.reserveCapacity(arguments.count + moreWords)
    }

    package mutating func append(contentsOf arguments: Arguments) {
        for index in 0..<arguments.count { append(word: index, of: arguments) }
    }

    package init(_ words: [[UInt8]]) {
        for word in words { append(word.span) }
    }

    package mutating func append(_ word: Span<UInt8>) {
        slots.append(ArgumentSlot(start: bytes.count, count: word.count))
        bytes.append(span: word)
    }

    /// Appends one word: the eight bytes of `prefix`, big-endian, and then `rest`.
    package mutating func append(prefix: UInt64, _ rest: Span<UInt8>) {
        slots.append(ArgumentSlot(start: bytes.count, count: prefix.bitWidth / 8 + rest.count))
        unsafe withUnsafeBytes(of: prefix.bigEndian) { unsafe bytes.append(contentsOf: $0) }
        bytes.append(span: rest)
    }

    package mutating func append(_ blob: Blob) {
        slots.append(.blob(blobs.count, count: blob.count))
        blobs.append(blob)
    }

    /// Appends a word of another command; a blob is kept by reference.
    package mutating func append(word index: Int, of arguments: Arguments) {
        if let blob = arguments.blob(index) { append(blob) } else { append(arguments[index]) }
    }

    package mutating func append(bytes word: [UInt8]) { append(word.span) }

    /// Removes the words but keeps the capacity.
    package mutating func removeAll() {
        bytes.removeAll(keepingCapacity: true)
        slots.removeAll(keepingCapacity: true)
        if !blobs.isEmpty { blobs = [] }
    }

    package var count: Int { slots.count }

    /// Removes the words, and returns whether the buffers are small enough to reuse.
    package mutating func recycle(footprintMax: Int) -> Bool {
        removeAll()
        return footprint <= footprintMax
    }

    /// The list's memory in bytes, except for its blobs, which are charged separately.
    package var footprint: Int { bytes.capacity + slots.capacity * MemoryLayout<ArgumentSlot>.stride }

    package var arguments: Arguments {
        @_lifetime(borrow self)
        get { Arguments(bytes.span, slots.span, blobs.span) }
    }
}

extension [UInt8] {
    package mutating func append(span: Span<UInt8>) {
        unsafe span.withUnsafeBufferPointer { unsafe append(contentsOf: $0) }
    }

    package init(span: Span<UInt8>) {
        self = unsafe span.withUnsafeBufferPointer { unsafe Array($0) }
    }
}
