/// Percent-coding of parts of a URI (RFC 3986 §2.1). Decoding is strict: a malformed escape is an error.
package enum PercentCoding {
    /// Decodes one path segment and appends it to `bytes`, which stays unchanged on an error.
    package static func decode(segment: Span<UInt8>, appendingTo bytes: inout [UInt8]) throws(PercentError) {
        try decode(segment, plus: UInt8(ascii: "+"), &bytes)
    }

    /// Decodes a query name or value and appends it to `bytes`, which stays unchanged on an error. `+` means a space,
    /// as in the WHATWG URL standard (RFC 3986 leaves it open): client libraries encode a space that way, and never
    /// send a bare `+` for a plus. A hand-written URL needs `%2B`.
    package static func decode(query: Span<UInt8>, appendingTo bytes: inout [UInt8]) throws(PercentError) {
        try decode(query, plus: UInt8(ascii: " "), &bytes)
    }

    /// Whether the query name or value `raw` decodes to `text`, which has no space. Allocates only if it has an escape.
    package static func query(_ raw: Span<UInt8>, spells text: Span<UInt8>) -> Bool {
        guard raw.count > text.count, raw.contains(UInt8(ascii: "%")) else { return raw.isEqual(to: text) }
        var bytes: [UInt8] = []
        try? decode(query: raw, appendingTo: &bytes)
        return bytes.span.isEqual(to: text)
    }

    private static func decode(_ raw: Span<UInt8>, plus: UInt8, _ bytes: inout [UInt8]) throws(PercentError) {
        let before = bytes.count
        bytes.reserveCapacity(before + raw.count)
        var index = 0
        while index < raw.count {
            switch raw[index] {
            case UInt8(ascii: "%"):
                guard let byte = escaped(raw, at: index) else {
                    bytes.removeLast(bytes.count - before)
                    throw PercentError(offset: index)
                }
                bytes.append(byte)
                index += 3
            case UInt8(ascii: "+"):
                bytes.append(plus)
                index += 1
            case let byte:
                bytes.append(byte)
                index += 1
            }
        }
    }

    /// Decodes the `%XX` escape at `index`.
    private static func escaped(_ raw: Span<UInt8>, at index: Int) -> UInt8? {
        guard raw.count - index > 2, let high = raw[index + 1].hexValue, let low = raw[index + 2].hexValue else {
            return nil
        }
        return high << 4 | low
    }

    /// Escapes all but the unreserved characters (§2.3), so that the text is safe in any part of a URI.
    package static func encode(_ bytes: Span<UInt8>) -> String {
        var text: [UInt8] = []
        for index in bytes.indices {
            switch bytes[index] {
            case UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "a")...UInt8(ascii: "z"),
                UInt8(ascii: "A")...UInt8(ascii: "Z"), UInt8(ascii: "-"), UInt8(ascii: "."), UInt8(ascii: "_"),
                UInt8(ascii: "~"):
                text.append(bytes[index])
            case let byte: text += "%\(byte < 16 ? "0" : "")\(String(byte, radix: 16, uppercase: true))".utf8
            }
        }
        return String(decoding: text, as: UTF8.self)
    }
}

/// A `%` without two hexadecimal digits after it, `offset` bytes into the text.
package struct PercentError: Error, Hashable, Sendable {
    package let offset: Int
}

/// The pairs of a raw query, in order. Empty ones (`a&&b`) are skipped, and duplicates are kept.
package struct QueryPairs: ~Escapable {
    private let query: Span<UInt8>
    private var next = 0

    /// `query`: the raw bytes between `?` and the end of the target.
    @_lifetime(copy query)
    package init(_ query: Span<UInt8>) {
        self.query = query
    }

    /// Returns ranges into the raw query. `NX` has no value, while `NX=` has an empty one.
    package mutating func nextPair() -> (name: Range<Int>, value: Range<Int>?)? {
        while next < query.count {
            let start = next
            var equals: Int?
            while next < query.count, query[next] != UInt8(ascii: "&") {
                if equals == nil, query[next] == UInt8(ascii: "=") {
                    equals = next
                }
                next += 1
            }
            let end = next
            next += 1
            if let equals {
                return (start..<equals, equals + 1..<end)
            }
            if end > start {
                return (start..<end, nil)
            }
        }
        return nil
    }
}
