/// The field lines of an earlier request on a connection, and their parsed form.
///
/// Most clients repeat their fields byte for byte, except for the values of `Content-Length` and `Idempotency-Key`.
/// Then only those two lines and the request line have to be read. A memo holds only bytes that the validator and
/// http_parser have both passed, and it never says how a body is framed.
final class HTTPFieldMemo {
    /// A write has a field that frames a body.
    enum Kind: Int {
        case read, write
    }

    /// A field whose value may differ in the next head. The offsets count from the start of `lines`.
    struct VaryingField {
        let position: Int
        let lineStart: Int
        let afterColon: Int
        let lineEnd: Int
    }

    /// The offsets in a head that repeats a memo.
    struct Match {
        /// The lines of the varying fields, each with its line break.
        var varyingLines = InlineArray<2, Range<Int>>(repeating: 0..<0)
        var varyingCount = 0
        var end: Int
    }

    /// From the first field through the empty line, so that a match is the whole rest of a head.
    let lines: [UInt8]
    /// Their positions count from the start of `lines`.
    let fields: [HTTPRequestHead.Field]
    /// In the order of their lines.
    let varying: [VaryingField]
    let firsts: InlineArray<64, UInt8>
    let counts: InlineArray<64, UInt8>
    let keepAlive: Bool

    /// Longer heads are not remembered.
    static let headMax = 1 << 10
    /// After this many misses in a row, a connection stops remembering requests of that kind.
    static let missesMax: UInt8 = 4
    /// A connection that has been idle for this long frees its memo.
    static let idleTime = Interval.seconds(2)

    init(
        lines: [UInt8], fields: [HTTPRequestHead.Field], firsts: InlineArray<64, UInt8>, counts: InlineArray<64, UInt8>,
        keepAlive: Bool
    ) {
        self.lines = lines
        self.fields = fields
        self.keepAlive = keepAlive
        self.firsts = firsts
        self.counts = counts
        func isFirst(_ name: HTTPFieldName, at position: Int) -> Bool { firsts[Int(name.rawValue)] == position + 1 }
        var varying: [VaryingField] = []
        for position in fields.indices
        where isFirst(.contentLength, at: position) || isFirst(.idempotencyKey, at: position) {
            let end = position + 1 < fields.count ? Int(fields[position + 1].nameStart) : lines.count - 2
            varying.append(
                VaryingField(
                    position: position, lineStart: Int(fields[position].nameStart),
                    afterColon: Int(fields[position].nameEnd) + 1, lineEnd: end))
        }
        self.varying = varying
    }

    var kind: Kind { counts[Int(HTTPFieldName.contentLength.rawValue)] > 0 ? .write : .read }

    /// Nil unless the field lines that begin at `start` repeat this memo. The varying values are not checked.
    @inline(__always)
    func match(_ bytes: Span<UInt8>, from start: Int) -> Match? {
        var match = Match(end: start)
        var compared = 0
        for field in varying {
            guard repeats(compared..<field.afterColon, in: bytes, at: match.end) else { return nil }
            let valueStart = match.end + field.afterColon - compared
            guard let lineFeed = bytes.extracting(valueStart...).firstIndex(of: .lineFeed) else { return nil }
            let lineStart = match.end + field.lineStart - compared
            match.end = valueStart + lineFeed + 1
            match.varyingLines[match.varyingCount] = lineStart..<match.end
            match.varyingCount += 1
            compared = field.lineEnd
        }
        guard repeats(compared..<lines.count, in: bytes, at: match.end) else { return nil }
        match.end += lines.count - compared
        return match
    }

    /// Takes constant time, because a proxy sends the tokens of different clients over one connection.
    private func repeats(_ part: Range<Int>, in bytes: Span<UInt8>, at start: Int) -> Bool {
        let lines = lines
        let candidate = bytes.extracting(start...).extracting(first: part.count)
        return candidate.isEqualInConstantTime(to: lines.span.extracting(part))
    }
}

extension HTTPRequestHead.Field {
    /// The arithmetic wraps, so `0 &- n` moves it back.
    func moved(by offset: UInt16) -> Self {
        Self(
            nameStart: nameStart &+ offset, nameEnd: nameEnd &+ offset, valueStart: valueStart &+ offset,
            valueEnd: valueEnd &+ offset)
    }
}
