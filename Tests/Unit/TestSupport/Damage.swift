/// Bytes that a peer with a bug, or with bad intentions, sends in place of its own.
package struct Damage {
    package var random: SeededRandom

    package init(random: SeededRandom) { self.random = random }

    /// Numbers at which arithmetic goes wrong.
    private static let numbers: [UInt64] = [
        0, 1, .max, .max - 1, .max / 2, .max / 2 + 1, 1 << 48 - 1, 1 << 48, 1 << 32 - 1, 1 << 16 - 1,
    ]

    /// Corrupts `bytes` and decodes them with `read`. Returns nil if `read` rejects every attempt.
    ///
    /// - Parameter start: the bytes before it stay.
    package mutating func message<Message>(
        _ bytes: [UInt8], from start: Int = 0, read: ([UInt8]) throws -> Message
    ) -> Message? {
        for _ in 0..<8 {
            var altered = bytes
            for _ in 0..<Int.random(in: 1...3, using: &random) { alter(&altered, from: start) }
            if let message = try? read(altered) { return message }
        }
        return nil
    }

    private mutating func alter(_ bytes: inout [UInt8], from start: Int) {
        guard bytes.count > start else { return }
        let index = Int.random(in: start..<bytes.count, using: &random)
        let size = [1, 2, 4, 8].randomElement(using: &random)!
        let number = Bool.random(using: &random) ? random.next() : Self.numbers.randomElement(using: &random)!
        for offset in 0..<size where index + offset < bytes.count {
            bytes[index + offset] = UInt8(truncatingIfNeeded: number >> UInt64(8 * offset))
        }
    }
}
