import Glibc
import Reactor

/// Elements side by side, each behind its length in LEB128. Leaves, small records, snapshots and messages all hold
/// elements in this form.
package enum ElementRun {
    /// The bytes that an element of `count` bytes takes.
    @inline(__always)
    static func length(of count: Int) -> Int {
        count < 0x80 ? count + 1 : count + (Int.bitWidth - count.leadingZeroBitCount + 6) / 7
    }

    static func append(number: Int, to bytes: inout [UInt8]) {
        var rest = number
        while rest >= 0x80 {
            bytes.append(UInt8(truncatingIfNeeded: rest) | 0x80)
            rest >>= 7
        }
        bytes.append(UInt8(rest))
    }

    package static func append(_ element: Span<UInt8>, to bytes: inout [UInt8]) {
        append(number: element.count, to: &bytes)
        bytes.append(span: element)
    }

    /// Reads a number below 2^42 and moves `offset` behind it. Nil if there is none.
    @inline(__always)
    static func number(in bytes: Span<UInt8>, at offset: inout Int) -> Int? {
        var number = 0
        var shift = 0
        while offset < bytes.count, shift < 42 {
            let byte = bytes[offset]
            offset &+= 1
            number |= Int(byte & 0x7F) &<< shift
            if byte < 0x80 { return number }
            shift &+= 7
        }
        return nil
    }

    /// The bytes of the element whose length stands at `offset`. Nil at the end, or if it is malformed.
    @inline(__always)
    package static func element(in bytes: Span<UInt8>, at offset: Int) -> Range<Int>? {
        var start = offset
        guard let count = number(in: bytes, at: &start), count <= bytes.count &- start else { return nil }
        return start..<start &+ count
    }

    /// The offset behind `count` elements from `offset` on, in a well-formed run.
    @inline(__always)
    static func skip(_ count: Int, in bytes: Span<UInt8>, from offset: Int = 0) -> Int {
        var offset = offset
        for _ in 0..<count {
            let byte = bytes[offset]
            offset = byte < 0x80 ? offset &+ Int(byte) &+ 1 : element(in: bytes, at: offset)!.upperBound
        }
        return offset
    }

    /// The number of well-formed elements, and where they end.
    static func measure(_ bytes: Span<UInt8>) -> (count: Int, end: Int) {
        var count = 0
        var end = 0
        while let range = element(in: bytes, at: end) {
            count = count &+ 1
            end = range.upperBound
        }
        return (count, end)
    }

    /// Replaces the bytes in `range` by one element.
    static func write(_ element: Span<UInt8>, over range: Range<Int>, in bytes: inout [UInt8]) {
        let length = length(of: element.count)
        if length != range.count { bytes.replaceSubrange(range, with: repeatElement(0, count: length)) }
        unsafe bytes.withUnsafeMutableBufferPointer { target in
            var rest = element.count
            var offset = range.lowerBound
            while rest >= 0x80 {
                unsafe target[offset] = UInt8(truncatingIfNeeded: rest) | 0x80
                rest = rest >> 7
                offset += 1
            }
            unsafe target[offset] = UInt8(rest)
            unsafe element.withUnsafeBufferPointer { source in
                guard let start = source.baseAddress, let base = target.baseAddress else { return }
                unsafe (base + offset + 1).update(from: start, count: source.count)
            }
        }
    }

    /// The first eight bytes, padded with zeros. Elements with different prefixes are in the order of these.
    @inline(__always)
    static func prefix(of element: Span<UInt8>) -> UInt64 {
        guard element.count < 8 else { return unsafe element.bytes.unsafeLoadUnaligned(as: UInt64.self).bigEndian }
        var prefix: UInt64 = 0
        for index in element.indices { prefix |= UInt64(element[index]) &<< UInt64(56 - 8 * index) }
        return prefix
    }

    static func isBelow(_ element: Span<UInt8>, _ other: Span<UInt8>) -> Bool {
        let shared = min(element.count, other.count)
        guard shared > 0 else { return element.count < other.count }
        let order = unsafe element.withUnsafeBytes { left in
            unsafe other.withUnsafeBytes { right in unsafe memcmp(left.baseAddress!, right.baseAddress!, shared) }
        }
        return order == 0 ? element.count < other.count : order < 0
    }
}
