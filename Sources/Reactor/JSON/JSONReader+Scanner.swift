/// The JSON tokenizer: a cursor that advances over whitespace, strings, numbers and keywords.
struct JSONScanner: ~Escapable {
    let source: Span<UInt8>
    private(set) var at = 0
    private let replacesLoneSurrogates: Bool

    @_lifetime(copy source)
    init(_ source: Span<UInt8>, replacingLoneSurrogates: Bool = false) {
        self.source = source
        replacesLoneSurrogates = replacingLoneSurrogates
    }

    /// The current byte, or nil at the end.
    @inline(__always)
    var peek: UInt8? { at < source.count ? source[at] : nil }

    @inline(__always)
    mutating func skip() {
        at += 1
    }

    @inline(__always)
    mutating func skipBlanks() {
        while at < source.count {
            switch source[at] {
            case UInt8(ascii: " "), UInt8(ascii: "\n"), UInt8(ascii: "\r"), UInt8(ascii: "\t"): at += 1
            default: return
            }
        }
    }

    func refuseByteOrderMark() throws(JSONStop) {
        if source.count >= 3, source[0] == 0xEF, source[1] == 0xBB, source[2] == 0xBF {
            throw JSONStop(reason: .byteOrderMark, offset: 0)
        }
    }

    /// Scans `true`, `false` or `null`; any other run of letters is an error.
    mutating func word() throws(JSONStop) -> JSONNode.Tag {
        let start = at
        while let byte = peek, Self.isLetter(byte) {
            at += 1
        }
        let word = source.extracting(start..<at)
        if word.holds("null") { return .null }
        if word.holds("true") { return .true }
        if word.holds("false") { return .false }
        throw JSONStop(reason: .unknownWord, offset: start)
    }

    private static func isLetter(_ byte: UInt8) -> Bool {
        (UInt8(ascii: "a")...UInt8(ascii: "z")).contains(byte | 0x20)
    }

    // MARK: Numbers

    mutating func number() throws(JSONStop) {
        if peek == UInt8(ascii: "-") { at += 1 }
        let first = at
        try digits()
        if source[first] == UInt8(ascii: "0"), at > first + 1 {
            throw JSONStop(reason: .leadingZero, offset: first)
        }
        if peek == UInt8(ascii: ".") {
            at += 1
            try digits()
        }
        if let byte = peek, byte | 0x20 == UInt8(ascii: "e") {
            at += 1
            if let sign = peek, sign == UInt8(ascii: "+") || sign == UInt8(ascii: "-") { at += 1 }
            try digits()
        }
    }

    /// Scans one or more digits.
    @inline(__always)
    private mutating func digits() throws(JSONStop) {
        let start = at
        while let byte = peek, (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(byte) {
            at += 1
        }
        guard at > start else { throw JSONStop(reason: .expectedDigit, offset: at) }
    }

    // MARK: Strings

    /// Scans a string, including both quotes. Returns true if it contains an escape.
    @inline(__always)
    mutating func string() throws(JSONStop) -> Bool {
        var escaped = false
        at += 1
        while true {
            skipPlain()
            switch peek {
            case UInt8(ascii: "\""):
                at += 1
                return escaped
            case UInt8(ascii: "\\"):
                escaped = true
                try escape()
            case nil:
                throw JSONStop(reason: .endInString, offset: at)
            case .some(let byte) where byte < 0x20:
                throw JSONStop(reason: .controlCharacter, offset: at)
            case .some:
                try multibyteScalars()
            }
        }
    }

    /// Skips to the next special byte in a string: a quote, a backslash, a control character or a non-ASCII byte.
    ///
    /// Checks eight bytes at a time, setting the high bit of each special byte in `stops`. Borrows in the subtractions
    /// can cause false positives, but only above a true match, and only the lowest match is used.
    @inline(__always)
    private mutating func skipPlain() {
        let each: UInt64 = 0x0101_0101_0101_0101
        while at + 8 <= source.count {
            let word = source.word(at: at)
            let quotes = (word ^ each &* UInt64(UInt8(ascii: "\""))) &- each
            let backslashes = (word ^ each &* UInt64(UInt8(ascii: "\\"))) &- each
            let controls = word &- each &* 0x20
            let stops = (quotes | backslashes | controls | word) & (each &* 0x80)
            guard stops == 0 else {
                at += stops.trailingZeroBitCount / 8
                return
            }
            at += 8
        }
        while let byte = peek, byte >= 0x20, byte < 0x80, byte != UInt8(ascii: "\""), byte != UInt8(ascii: "\\") {
            at += 1
        }
    }

    private mutating func escape() throws(JSONStop) {
        let start = at
        at += 1
        switch peek {
        case UInt8(ascii: "\""), UInt8(ascii: "\\"), UInt8(ascii: "/"), UInt8(ascii: "b"), UInt8(ascii: "f"),
            UInt8(ascii: "n"), UInt8(ascii: "r"), UInt8(ascii: "t"):
            at += 1
        case UInt8(ascii: "u"):
            let unit = try hexadecimalUnit()
            guard (0xD800..<0xE000).contains(unit) else { return }
            guard at < source.count else { throw JSONStop(reason: .endInString, offset: at) }
            if unit < 0xDC00, try lowHalf() { return }
            guard replacesLoneSurrogates else { throw JSONStop(reason: .halfSurrogatePair, offset: start) }
        case nil:
            throw JSONStop(reason: .endInString, offset: at)
        case .some:
            throw JSONStop(reason: .unknownEscape, offset: at)
        }
    }

    /// Scans a low surrogate. Returns false if there is none.
    private mutating func lowHalf() throws(JSONStop) -> Bool {
        guard source[at] == UInt8(ascii: "\\"), at + 1 < source.count, source[at + 1] == UInt8(ascii: "u") else {
            return false
        }
        let start = at
        at += 1
        if (0xDC00..<0xE000).contains(try hexadecimalUnit()) { return true }
        at = start
        return false
    }

    /// Scans a `u` and its four digits.
    private mutating func hexadecimalUnit() throws(JSONStop) -> UInt32 {
        at += 1
        var unit: UInt32 = 0
        for _ in 0..<4 {
            guard let byte = peek else { throw JSONStop(reason: .endInString, offset: at) }
            guard let digit = byte.hexValue else { throw JSONStop(reason: .expectedHexDigit, offset: at) }
            unit = unit << 4 | UInt32(digit)
            at += 1
        }
        return unit
    }

    /// Scans non-ASCII scalars, which must be well formed.
    private mutating func multibyteScalars() throws(JSONStop) {
        while let first = peek, first >= 0x80 {
            let length = UTF8Sequence.length(in: source, at: at)
            guard length > 0 else { throw JSONStop(reason: .invalidUTF8, offset: at) }
            at += length
        }
    }
}

extension Span<UInt8> {
    func holds(_ text: String) -> Bool {
        guard count == text.utf8.count else { return false }
        let utf8 = text.utf8.span
        for index in indices where self[index] != utf8[index] { return false }
        return true
    }
}
