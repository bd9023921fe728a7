package import Reactor

/// Encodes numbers and texts for a link: little-endian, with length prefixes.
@usableFromInline
package struct WireWriter: Sendable {
    package private(set) var bytes: [UInt8] = []

    package init(capacity: Int = 0) {
        bytes.reserveCapacity(capacity)
    }

    // Generic functions are inlinable, because other targets would otherwise run them unspecialised.
    @inlinable
    package mutating func append<Number: FixedWidthInteger & UnsignedInteger>(_ number: Number) {
        append(littleEndian: UInt64(truncatingIfNeeded: number), size: Number.bitWidth / 8)
    }

    @usableFromInline
    mutating func append(littleEndian number: UInt64, size: Int) {
        guard size > 1 else { return bytes.append(UInt8(truncatingIfNeeded: number)) }
        let all = InlineArray<8, UInt8> { UInt8(truncatingIfNeeded: number &>> (8 &* $0)) }
        bytes.append(span: all.span.extracting(first: size))
    }

    @usableFromInline
    package mutating func append(_ flag: Bool) { bytes.append(flag ? 1 : 0) }

    /// Appends the id's length in one byte, then its letters.
    package mutating func append(_ id: NodeID) {
        id.withLetters { letters in
            bytes.append(UInt8(letters.count))
            bytes.append(span: letters)
        }
    }

    package mutating func append(_ identity: PeerIdentity) {
        append(identity.id)
        append(identity.uid.high)
        append(identity.uid.low)
        append(identity.boot.rawValue)
    }

    package mutating func append(raw bytes: [UInt8]) { self.bytes.append(span: bytes.span) }

    @usableFromInline
    package mutating func append(span: Span<UInt8>) { bytes.append(span: span) }

    package mutating func append(contentsOf output: OutputBuffer) { output.copy(to: &bytes) }

    /// Appends several numbers at the price of one: each append to an array costs about 100 instructions.
    @inlinable @inline(__always)
    package mutating func appendNumbers(_ write: (inout WireNumbers) -> Void) {
        var numbers = WireNumbers()
        write(&numbers)
        let bytes = numbers.bytes
        append(span: bytes.span.extracting(first: numbers.count))
    }

    /// Like `append(sized:)`, for some numbers and the bytes that follow them.
    @inlinable @inline(__always)
    package mutating func append(sizedNumbers write: (inout WireNumbers) -> Void, before rest: Span<UInt8>) {
        appendNumbers { numbers in
            numbers.count = 4
            write(&numbers)
            let end = numbers.count
            numbers.count = 0
            numbers.append(UInt32(end - 4 + rest.count))
            numbers.count = end
        }
        if !rest.isEmpty { append(span: rest) }
    }

    /// Appends the output of `write`, prefixed with its length (UInt32).
    package mutating func append(sized write: (inout WireWriter) -> Void) {
        append(UInt32(0))
        let start = bytes.count
        write(&self)
        setLength(before: start)
    }

    /// Overwrites the four bytes before `start` with the number of bytes from `start` on.
    package mutating func setLength(before start: Int) {
        let length = UInt32(bytes.count - start)
        var field = bytes.mutableSpan
        for index in 0..<4 { field[start - 4 + index] = UInt8(truncatingIfNeeded: length &>> UInt32(8 &* index)) }
    }

    package mutating func removeFirst(_ count: Int) { bytes.removeFirst(count) }
}

/// Up to 64 bytes of numbers, collected on the stack.
@usableFromInline
package struct WireNumbers {
    @usableFromInline var bytes: InlineArray<64, UInt8>
    @usableFromInline var count: Int

    @inlinable
    init() {
        bytes = InlineArray(repeating: 0)
        count = 0
    }

    @inlinable @inline(__always)
    package mutating func append<Number: FixedWidthInteger & UnsignedInteger>(_ number: Number) {
        let size = Number.bitWidth / 8
        for index in 0..<size { bytes[count &+ index] = UInt8(truncatingIfNeeded: number &>> (8 &* index)) }
        count &+= size
    }

    @inlinable @inline(__always)
    package mutating func append(_ flag: Bool) { append(UInt8(flag ? 1 : 0)) }
}
