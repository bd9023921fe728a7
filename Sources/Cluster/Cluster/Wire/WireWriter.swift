package import Reactor

/// Appends numbers and texts as they go over a link: little-endian, lengths first.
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

    /// Its length in one byte, then its letters.
    package mutating func append(_ id: NodeID) {
        bytes.append(UInt8(id.text.utf8.count))
        bytes.append(contentsOf: id.text.utf8)
    }

    package mutating func append(_ identity: PeerIdentity) {
        append(identity.id)
        append(identity.uid.high)
        append(identity.uid.low)
        append(identity.boot.rawValue)
    }

    package mutating func append(raw bytes: [UInt8]) { self.bytes.append(contentsOf: bytes) }

    package mutating func append(span: Span<UInt8>) { bytes.append(span: span) }

    package mutating func append(contentsOf output: OutputBuffer) { output.copy(to: &bytes) }

    /// The length of what `write` appends (UInt32), then that.
    package mutating func append(sized write: (inout WireWriter) -> Void) {
        let start = bytes.count
        append(UInt32(0))
        write(&self)
        let length = UInt32(bytes.count - start - 4)
        for place in 0..<4 { bytes[start + place] = UInt8(truncatingIfNeeded: length >> UInt32(8 * place)) }
    }
}
