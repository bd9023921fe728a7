/// Well-formed UTF-8 by Unicode's table 3-7 (RFC 3629 §4).
enum UTF8Sequence {
    /// The length (2 to 4) of the multibyte sequence at `index`, or 0 if it is invalid.
    @inline(__always)
    static func length(in text: Span<UInt8>, at index: Int) -> Int {
        let first = text[index]
        // The range of the second byte rules out overlong forms, surrogates and values above U+10FFFF.
        switch first {
        case 0xC2...0xDF: return follow(text, index, 2, 0x80...0xBF)
        case 0xE0: return follow(text, index, 3, 0xA0...0xBF)
        case 0xED: return follow(text, index, 3, 0x80...0x9F)
        case 0xE1...0xEF: return follow(text, index, 3, 0x80...0xBF)
        case 0xF0: return follow(text, index, 4, 0x90...0xBF)
        case 0xF1...0xF3: return follow(text, index, 4, 0x80...0xBF)
        case 0xF4: return follow(text, index, 4, 0x80...0x8F)
        default: return 0
        }
    }

    @inline(__always)
    private static func follow(
        _ text: Span<UInt8>, _ index: Int, _ length: Int, _ second: ClosedRange<UInt8>
    ) -> Int {
        guard length <= text.count - index, second.contains(text[index + 1]) else { return 0 }
        for next in index + 2..<index + length where text[next] & 0xC0 != 0x80 {
            return 0
        }
        return length
    }

    /// U+2028 or U+2029, given that a well-formed sequence begins at `index`.
    static func isLineSeparator(_ text: Span<UInt8>, at index: Int) -> Bool {
        text[index] == 0xE2 && text[index + 1] == 0x80 && text[index + 2] & 0xFE == 0xA8
    }
}
