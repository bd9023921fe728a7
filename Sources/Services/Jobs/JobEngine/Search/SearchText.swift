import Reactor

/// Finds a text in payloads and errors, ignoring the case of A to Z.
///
/// Users choose both texts, so the time must be linear whatever they are: this is Knuth, Morris and Pratt's algorithm.
/// It takes one byte at a time, which also lets it decode the escapes of JSON without a copy.
struct SearchText {
    private let pattern: [UInt8]
    /// For each prefix of the pattern, the length of the longest shorter prefix that it ends with.
    private var borders: [Int]

    private static let backslash = UInt8(ascii: "\\")

    init(_ text: String) {
        precondition(!text.isEmpty, "a search for nothing")
        pattern = text.utf8.map(Self.folded)
        borders = [Int](repeating: 0, count: pattern.count)
        for index in pattern.indices.dropFirst() { borders[index] = advance(borders[index - 1], pattern[index]) }
    }

    func occurs(in text: String) -> Bool { occurs(in: text.utf8.span) }

    /// Python writes `ü` as `\u00fc`, and PHP writes `/` as `\/`. Either spelling finds them.
    func occurs(inJSON json: Span<UInt8>) -> Bool {
        if pattern.contains(Self.backslash), occurs(in: json) { return true }
        var matched = 0
        var index = 0
        while index < json.count, matched < pattern.count {
            guard json[index] == Self.backslash, let (scalar, length) = Self.escape(in: json, at: index) else {
                matched = advance(matched, json[index])
                index += 1
                continue
            }
            for byte in scalar.utf8 where matched < pattern.count { matched = advance(matched, byte) }
            index += length
        }
        return matched == pattern.count
    }

    private func occurs(in bytes: Span<UInt8>) -> Bool {
        var matched = 0
        for index in bytes.indices {
            matched = advance(matched, bytes[index])
            if matched == pattern.count { return true }
        }
        return false
    }

    /// How much of the pattern matches after one more byte.
    private func advance(_ matched: Int, _ byte: UInt8) -> Int {
        let byte = Self.folded(byte)
        var matched = matched
        while matched > 0, pattern[matched] != byte { matched = borders[matched - 1] }
        return pattern[matched] == byte ? matched + 1 : 0
    }

    private static func folded(_ byte: UInt8) -> UInt8 {
        byte >= UInt8(ascii: "A") && byte <= UInt8(ascii: "Z") ? byte | 0x20 : byte
    }

    /// The character of the escape at `index`, and the length of the escape. Nil for half of a surrogate pair.
    private static func escape(in json: Span<UInt8>, at index: Int) -> (Unicode.Scalar, Int)? {
        guard index + 1 < json.count else { return nil }
        switch Unicode.Scalar(json[index + 1]) {
        case "n": return ("\n", 2)
        case "r": return ("\r", 2)
        case "t": return ("\t", 2)
        case "b": return ("\u{8}", 2)
        case "f": return ("\u{C}", 2)
        case "u":
            guard let high = codeUnit(in: json, at: index) else { return nil }
            if let scalar = Unicode.Scalar(high) { return (scalar, 6) }
            guard high < 0xDC00, let low = codeUnit(in: json, at: index + 6), (0xDC00...0xDFFF).contains(low) else {
                return nil
            }
            return Unicode.Scalar(0x10000 + (high - 0xD800) << 10 + (low - 0xDC00)).map { ($0, 12) }
        case let other: return (other, 2)
        }
    }

    /// The number of an escape such as `\u00fc`.
    private static func codeUnit(in json: Span<UInt8>, at offset: Int) -> UInt32? {
        guard offset + 6 <= json.count, json[offset] == backslash, json[offset + 1] == UInt8(ascii: "u") else {
            return nil
        }
        var unit: UInt32 = 0
        for index in offset + 2..<offset + 6 {
            guard let digit = Hex.value(folded(json[index])) else { return nil }
            unit = unit << 4 | UInt32(digit)
        }
        return unit
    }
}
