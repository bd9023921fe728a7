/// A Redis glob pattern, with `*`, `?`, bracketed classes and backslash escapes.
///
/// Redis reparses the pattern for every name and recurses at each star. Here the pattern is compiled once, into stars
/// and elements that match one byte each. The run between two stars has a fixed length, so its leftmost match is as
/// good as any, and only the latest star needs backtracking. A match costs at most the name's length times the
/// pattern's. It can also be suspended, so a hostile pattern on long names cannot block the loop.
///
/// The quirks match Redis 7: a class that is not closed ends with the pattern, ranges count bytes as signed, and the
/// empty name matches the empty pattern only, not even `*`.
package struct GlobPattern: Sendable {
    private enum Element: Equatable {
        case byte(UInt8)
        case any
        /// Never two in a row.
        case star
        case set(Int)
    }

    private var elements: [Element] = []
    private var sets: [ByteSet] = []
    private let ignoresCase: Bool
    /// The pattern needs more bytes than any text can have, so it never matches.
    private var isHopeless = false

    /// `textMax` is the length of the longest possible text. Compilation stops once the pattern needs more than that.
    package init(_ pattern: Span<UInt8>, ignoringCase: Bool = false, textMax: Int = Int.max) {
        ignoresCase = ignoringCase
        var reader = Reader(pattern: pattern, ignoresCase: ignoringCase)
        var bytes = 0
        while let piece = reader.next() {
            switch piece {
            case .star:
                if elements.last != .star { elements.append(.star) }
                continue
            case .any: elements.append(.any)
            case .byte(let byte): elements.append(.byte(byte))
            case .set(let set):
                elements.append(.set(sets.count))
                sets.append(set)
            }
            bytes += 1
            guard bytes <= textMax else {
                isHopeless = true
                return
            }
        }
    }

    /// The progress of a suspended match.
    package struct Attempt: Sendable {
        fileprivate var element = 0
        fileprivate var index = 0
        /// The index of the latest star (negative if none), and the text position at which the rest is being tried.
        fileprivate var star = -1
        fileprivate var starIndex = 0

        package init() {}
    }

    package func matches(_ text: Span<UInt8>) -> Bool {
        var attempt = Attempt()
        var work = Int.max
        return matches(text, &attempt, work: &work) ?? false
    }

    /// Continues a match until `work`, a budget of byte comparisons, runs out. Returns nil if still undecided.
    package func matches(_ text: Span<UInt8>, _ attempt: inout Attempt, work: inout Int) -> Bool? {
        guard !isHopeless else { return false }
        guard text.count > 0 else { return elements.isEmpty }
        while attempt.index < text.count {
            guard work > 0 else { return nil }
            work -= 1
            if attempt.element < elements.count, elements[attempt.element] == .star {
                if attempt.element == elements.count - 1 { return true }
                attempt.star = attempt.element
                attempt.starIndex = attempt.index
                attempt.element += 1
            } else if attempt.element < elements.count, fits(text[attempt.index], elements[attempt.element]) {
                attempt.element += 1
                attempt.index += 1
            } else {
                guard attempt.star >= 0 else { return false }
                attempt.starIndex += 1
                attempt.index = attempt.starIndex
                attempt.element = attempt.star + 1
            }
        }
        return attempt.element == elements.count
            || (attempt.element == elements.count - 1 && elements[attempt.element] == .star)
    }

    @inline(__always)
    private func fits(_ byte: UInt8, _ element: Element) -> Bool {
        switch element {
        case .byte(let wanted): wanted == (ignoresCase ? byte.lowercased : byte)
        case .any: true
        case .set(let index): sets[index].contains(byte)
        case .star: false
        }
    }
}

/// A set of byte values.
private struct ByteSet: Sendable {
    private var bits: SIMD4<UInt64> = .zero

    func contains(_ byte: UInt8) -> Bool { bits[Int(byte >> 6)] >> UInt64(byte & 63) & 1 != 0 }

    mutating func insert(_ byte: UInt8) { bits[Int(byte >> 6)] |= 1 << UInt64(byte & 63) }

    mutating func insert(_ range: ClosedRange<UInt8>) {
        let first = Int(range.lowerBound >> 6)
        let last = Int(range.upperBound >> 6)
        for word in first...last {
            let low = word == first ? UInt64(range.lowerBound & 63) : 0
            let high = word == last ? UInt64(range.upperBound & 63) : 63
            bits[word] |= UInt64.max << low & UInt64.max >> (63 - high)
        }
    }

    mutating func set(_ byte: UInt8, to isThere: Bool) {
        insert(byte)
        if !isThere { bits[Int(byte >> 6)] ^= 1 << UInt64(byte & 63) }
    }

    mutating func formUnion(_ other: ByteSet) { bits |= other.bits }

    mutating func invert() { bits = ~bits }
}

/// Reads a pattern piece by piece.
private struct Reader: ~Escapable {
    enum Piece {
        case byte(UInt8)
        case any, star
        case set(ByteSet)
    }

    private let pattern: Span<UInt8>
    private let ignoresCase: Bool
    private var index = 0

    @_lifetime(copy pattern)
    init(pattern: Span<UInt8>, ignoresCase: Bool) {
        self.pattern = pattern
        self.ignoresCase = ignoresCase
    }

    private var left: Int { pattern.count - index }

    @_lifetime(self: copy self)
    mutating func next() -> Piece? {
        guard left > 0 else { return nil }
        let byte = pattern[index]
        index += 1
        switch byte {
        case UInt8(ascii: "*"): return .star
        case UInt8(ascii: "?"): return .any
        case UInt8(ascii: "["): return .set(readSet())
        case UInt8(ascii: "\\") where left > 0:
            index += 1
            return .byte(folded(pattern[index - 1]))
        default: return .byte(folded(byte))
        }
    }

    /// Reads a class after its opening bracket, up to the closing bracket or the pattern's end. `[]` is an empty class.
    @_lifetime(self: copy self)
    private mutating func readSet() -> ByteSet {
        var set = ByteSet()
        /// The unescaped members, stored in lower case if case is ignored.
        var folded = ByteSet()
        let isInverted = left > 0 && pattern[index] == UInt8(ascii: "^")
        if isInverted { index += 1 }
        while left > 0, pattern[index] != UInt8(ascii: "]") {
            if left >= 2, pattern[index] == UInt8(ascii: "\\") {
                // In Redis, an escaped member of a class is always case-sensitive.
                set.insert(pattern[index + 1])
                index += 2
            } else if left >= 3, pattern[index + 1] == UInt8(ascii: "-") {
                insertRange(pattern[index], pattern[index + 2], into: &folded)
                index += 3
            } else {
                insertRange(pattern[index], pattern[index], into: &folded)
                index += 1
            }
        }
        // The closing bracket, if there is one.
        index += min(left, 1)
        if ignoresCase {
            for letter in UInt8(ascii: "A")...UInt8(ascii: "Z") {
                folded.set(letter, to: folded.contains(letter.lowercased))
            }
        }
        set.formUnion(folded)
        if isInverted { set.invert() }
        return set
    }

    /// Inserts the range between two bytes, compared as signed numbers.
    private func insertRange(_ one: UInt8, _ other: UInt8, into set: inout ByteSet) {
        let one = Int8(bitPattern: folded(one))
        let other = Int8(bitPattern: folded(other))
        let first = min(one, other)
        let last = max(one, other)
        if first < 0, last >= 0 {
            set.insert(UInt8(bitPattern: first)...UInt8.max)
            set.insert(0...UInt8(last))
        } else {
            set.insert(UInt8(bitPattern: first)...UInt8(bitPattern: last))
        }
    }

    private func folded(_ byte: UInt8) -> UInt8 { ignoresCase ? byte.lowercased : byte }
}

extension UInt8 {
    /// As `tolower` in the C locale.
    fileprivate var lowercased: UInt8 { (0x41...0x5A).contains(self) ? self | 0x20 : self }
}
