/// The numbers at the start of an element. Elements are put together on the stack unless they are long.
struct ElementHead {
    private var bytes = InlineArray<16, UInt8>(repeating: 0)
    private var count = 0

    init() {}

    /// The start of the elements with this hash.
    @inline(__always)
    init(hash: UInt64) { append(hash, byteCount: 4) }

    var span: Span<UInt8> {
        @_lifetime(borrow self)
        get { bytes.span.extracting(first: count) }
    }

    /// Appends the low `byteCount` bytes of `number`, the highest first.
    @inline(__always)
    mutating func append(_ number: UInt64, byteCount: Int) {
        for index in 0..<byteCount {
            bytes[count + index] = UInt8(truncatingIfNeeded: number &>> UInt64(8 * (byteCount - 1 - index)))
        }
        count += byteCount
    }

    /// Appends one byte, or from 255 on that byte and four more.
    @inline(__always)
    mutating func append(length: Int) {
        append(UInt64(min(length, 255)), byteCount: 1)
        if length >= 255 { append(UInt64(length), byteCount: 4) }
    }

    /// Shows the head followed by `first` and `second`.
    @inline(__always)
    func joined<Outcome>(_ first: Span<UInt8>, _ second: Span<UInt8>, _ body: (Span<UInt8>) -> Outcome) -> Outcome {
        let total = count + first.count + second.count
        return unsafe withUnsafeTemporaryAllocation(of: UInt8.self, capacity: max(total, 1)) { buffer in
            unsafe Self.copy(span, into: buffer, at: 0)
            unsafe Self.copy(first, into: buffer, at: count)
            unsafe Self.copy(second, into: buffer, at: count + first.count)
            let filled = unsafe UnsafeBufferPointer(rebasing: buffer[..<total])
            return unsafe body(filled.span)
        }
    }

    @inline(__always)
    private static func copy(_ part: Span<UInt8>, into buffer: UnsafeMutableBufferPointer<UInt8>, at offset: Int) {
        guard !part.isEmpty else { return }
        unsafe part.withUnsafeBufferPointer {
            unsafe buffer.baseAddress!.advanced(by: offset).initialize(from: $0.baseAddress!, count: $0.count)
        }
    }
}
