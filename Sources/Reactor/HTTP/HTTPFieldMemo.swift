/// The field lines of a connection's last request without a body, and their parsed form.
///
/// Most clients repeat their fields byte for byte, and then only the request line has to be read. A memo holds only
/// bytes that the validator and http_parser have both passed, and no field that frames a body.
final class HTTPFieldMemo {
    /// From the first field through the empty line, so that a match is the whole rest of a head.
    let lines: [UInt8]
    /// Their positions count from the start of `lines`.
    let fields: [HTTPRequestHead.Field]
    let firsts: InlineArray<64, UInt8>
    let counts: InlineArray<64, UInt8>
    let keepAlive: Bool

    /// Longer heads are not remembered.
    static let headMax = 1 << 10
    /// After this many misses in a row, a connection stops remembering.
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
    }

    /// Takes constant time, because a proxy sends the tokens of different clients over one connection.
    func isPrefix(of bytes: Span<UInt8>) -> Bool {
        let lines = lines
        return bytes.extracting(first: lines.count).isEqualInConstantTime(to: lines.span)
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
