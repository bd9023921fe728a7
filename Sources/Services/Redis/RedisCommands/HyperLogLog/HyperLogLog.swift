import Reactor

/// Estimates the number of different elements with 16,384 registers (Flajolet and others, 2007).
///
/// It is a string in Redis' own format, with Redis' hash function, so keys can be copied in either direction:
///
///     "HYLL", 0 for dense or 1 for sparse, 3 unused bytes, a cached count (8 bytes, little-endian; top bit: stale)
///     dense     6 bits for each register, lowest bits first
///     sparse    00nnnnnn: n + 1 zeros; 01nnnnnn nnnnnnnn: n + 1 zeros; 1vvvvvnn: n + 1 times the value v + 1
struct HyperLogLog {
    private static let registerCount = 1 << 14
    /// The bits of a hash that are left after choosing a register.
    private static let rankBits = 50
    private static let headerBytes = 16
    private static let denseBytes = headerBytes + registerCount * 6 / 8
    private static let sparseBytesMax = 3_000
    private static let sparseValueMax: UInt8 = 32
    private static let magic = Array("HYLL".utf8)

    /// The whole string. Empty while it is sparse.
    private var dense: [UInt8] = []
    /// The registers that are not zero, by index.
    private var sparse: [(index: UInt16, value: UInt8)] = []

    init() {}

    init(_ string: Span<UInt8>) throws(CommandError) {
        guard string.count >= Self.headerBytes, string.hasPrefix(Self.magic.span),
            string[4] == 1 || (string[4] == 0 && string.count == Self.denseBytes)
        else { throw CommandError("WRONGTYPE Key is not a valid HyperLogLog string value.") }
        guard string[4] == 1 else {
            dense = [UInt8](span: string)
            return
        }
        var offset = Self.headerBytes
        var index = 0
        while offset < string.count, index < Self.registerCount {
            let code = string[offset]
            if code & 0x80 != 0 {
                for _ in 0...code & 3 {
                    sparse.append((UInt16(index), (code >> 2 & 0x1F) + 1))
                    index += 1
                }
            } else {
                index += 1 + (code & 0x40 == 0 ? Int(code) : Int(string.bigEndian(UInt16.self, at: offset) & 0x3FFF))
            }
            offset += code & 0xC0 == 0x40 ? 2 : 1
        }
        guard offset == string.count, index == Self.registerCount else {
            throw CommandError("INVALIDOBJ Corrupted HLL object detected")
        }
    }

    /// True if a register has changed.
    mutating func add(_ element: Span<UInt8>) -> Bool {
        let hash = Self.murmurHash(element)
        let rank = (hash >> 14 | 1 << UInt64(Self.rankBits)).trailingZeroBitCount + 1
        return raise(Int(hash % UInt64(Self.registerCount)), to: UInt8(rank))
    }

    mutating func merge(_ other: HyperLogLog) {
        if !other.dense.isEmpty || sparse.count + other.sparse.count > Self.sparseBytesMax { makeDense() }
        other.forEachRegister { index, value in _ = raise(index, to: value) }
    }

    /// The cached count is always marked stale: keeping it fresh would make PFCOUNT a write.
    var string: [UInt8] {
        if dense.isEmpty, let sparseString { return sparseString }
        var copy = self
        copy.makeDense()
        copy.dense[Self.headerBytes - 1] |= 0x80
        return copy.dense
    }

    var count: Int64 {
        var histogram = [Int](repeating: 0, count: 64)
        histogram[0] = Self.registerCount
        forEachRegister { _, value in
            histogram[0] -= 1
            histogram[Int(value)] += 1
        }
        // A string that a client wrote may hold ranks that no hash gives. Redis leaves them out of the sum too.
        let estimate = Cardinality.estimate(ranks: histogram[...(Self.rankBits + 1)], registers: Self.registerCount)
        return Int64(exactly: estimate.rounded()) ?? .max
    }

    /// Shows the registers that are not zero.
    @inline(__always)
    private func forEachRegister(_ body: (Int, UInt8) -> Void) {
        for (index, value) in sparse { body(Int(index), value) }
        guard !dense.isEmpty else { return }
        for index in 0..<Self.registerCount {
            let value = denseRegister(index)
            if value > 0 { body(index, value) }
        }
    }

    @inline(__always)
    private func denseRegister(_ index: Int) -> UInt8 {
        let offset = Self.headerBytes + index * 6 / 8
        let shift = index * 6 % 8
        return (dense[offset] >> shift | (shift > 2 ? dense[offset + 1] << (8 - shift) : 0)) & 0x3F
    }

    private mutating func raise(_ index: Int, to value: UInt8) -> Bool {
        if value > Self.sparseValueMax || sparse.count > Self.sparseBytesMax { makeDense() }
        guard dense.isEmpty else {
            guard denseRegister(index) < value else { return false }
            let offset = Self.headerBytes + index * 6 / 8
            let shift = index * 6 % 8
            dense[offset] = dense[offset] & ~(0x3F << shift) | value << shift
            if shift > 2 { dense[offset + 1] = dense[offset + 1] & ~(0x3F >> (8 - shift)) | value >> (8 - shift) }
            return true
        }
        let position = sparse.partitioningIndex { $0.index >= index }
        if position == sparse.count || sparse[position].index != index {
            sparse.insert((UInt16(index), 0), at: position)
        }
        guard sparse[position].value < value else { return false }
        sparse[position].value = value
        return true
    }

    private mutating func makeDense() {
        guard dense.isEmpty else { return }
        let registers = sparse
        sparse = []
        dense = Self.magic + [UInt8](repeating: 0, count: Self.denseBytes - Self.magic.count)
        for (index, value) in registers { _ = raise(Int(index), to: value) }
    }

    /// Nil if it would be too long.
    private var sparseString: [UInt8]? {
        var string = Self.magic + [1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0x80]
        var next = 0
        for (index, value) in sparse {
            let code = 0x80 | (value - 1) << 2
            if next > 0, index == next, let last = string.last, last & ~3 == code, last & 3 < 3 {
                string[string.count - 1] += 1
            } else {
                Self.append(zeros: Int(index) - next, to: &string)
                string.append(code)
            }
            next = Int(index) + 1
        }
        Self.append(zeros: Self.registerCount - next, to: &string)
        return string.count <= Self.sparseBytesMax ? string : nil
    }

    private static func append(zeros: Int, to string: inout [UInt8]) {
        if zeros > 64 {
            string.append(bigEndian: 0x4000 | UInt16(zeros - 1))
        } else if zeros > 0 {
            string.append(UInt8(zeros - 1))
        }
    }

    /// Appleby's MurmurHash64A, with the seed that Redis uses.
    private static func murmurHash(_ bytes: Span<UInt8>) -> UInt64 {
        let factor: UInt64 = 0xC6A4_A793_5BD1_E995
        var hash = 0xADC8_3B19 ^ (UInt64(bytes.count) &* factor)
        for offset in stride(from: 0, to: bytes.count, by: 8) {
            var word = bytes.bigEndian(UInt64.self, at: offset).byteSwapped
            if offset + 8 <= bytes.count {
                word &*= factor
                word = (word ^ word >> 47) &* factor
            }
            hash = (hash ^ word) &* factor
        }
        hash = (hash ^ hash >> 47) &* factor
        return hash ^ hash >> 47
    }
}
