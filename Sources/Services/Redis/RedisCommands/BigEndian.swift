// Numbers inside elements are big-endian, so that comparing bytes compares the numbers.

extension Span<UInt8> {
    /// The number at `offset`. Bytes past the end read as zero, so a malformed element cannot trap.
    @inline(__always)
    func bigEndian<Number: FixedWidthInteger & UnsignedInteger & BitwiseCopyable>(
        _ type: Number.Type, at offset: Int
    ) -> Number {
        let size = MemoryLayout<Number>.size
        if offset + size <= count {
            return Number(bigEndian: unsafe bytes.unsafeLoadUnaligned(fromByteOffset: offset, as: Number.self))
        }
        var number: Number = 0
        for index in offset..<offset + size { number = number << 8 | Number(index < count ? self[index] : 0) }
        return number
    }
}

extension [UInt8] {
    @inline(__always)
    mutating func append<Number: FixedWidthInteger & BitwiseCopyable>(bigEndian number: Number) {
        unsafe Swift.withUnsafeBytes(of: number.bigEndian) { unsafe append(contentsOf: $0) }
    }
}
