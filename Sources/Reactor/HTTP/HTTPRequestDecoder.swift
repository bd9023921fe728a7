/// The HTTP/1.1 request decoder of one connection: bytes in, events out, one per call.
///
/// Each section of a request (head, chunk-size line, trailers) is passed by the validator before http_parser sees its
/// first byte, and refused if the two understand it differently. Sections are read whole: an incomplete one stays in
/// the caller's buffer, which the limits bound, and costs nothing when it is presented again. Body bytes are never
/// buffered or copied; the decoder only says where they are.
///
/// Errors are final: every later call throws the same one.
package struct HTTPRequestDecoder: ~Copyable {
    package enum Event: Equatable, Sendable {
        /// More bytes are needed.
        case incomplete
        /// A head is complete and has been stored in the head object.
        case head
        /// Bytes of the body, as a range into the input of this call.
        case body(Range<Int>)
        /// The body is complete. Not reported for a request without a body.
        case end
    }

    private enum Phase {
        /// Between requests. RFC 9112 §2.2: one empty line before a request line is allowed.
        case idle
        case head
        /// In a body of known length, with this many bytes left.
        case length(UInt64)
        case chunkSize
        /// In a chunk, with this many bytes left.
        case chunk(UInt64)
        case chunkEnd
        case trailers
        case failed(HTTPError)
    }

    private var memo: HTTPFieldMemo?
    private var gate: HTTPHeadValidator
    private var parser = Parser()
    private var phase = Phase.idle
    /// By `HTTPFieldMemo.Kind`: how many memos have been dropped since the last match.
    private var memoMisses = InlineArray<2, UInt8>(repeating: 0)
    private var hasReadHead = false

    /// `isSecure`: the connection speaks TLS.
    package init(limits: HTTPLimits, isSecure: Bool = false) {
        gate = HTTPHeadValidator(limits: limits, isSecure: isSecure)
    }

    /// Whether a request has been partly received, so that a read deadline applies.
    package var isMidRequest: Bool {
        switch phase {
        case .idle: false
        case .head, .length, .chunkSize, .chunk, .chunkEnd, .trailers, .failed: true
        }
    }

    /// Frees the memo of an idle connection.
    package mutating func forgetFields() {
        memo = nil
        memoMisses = InlineArray(repeating: 0)
    }

    /// Whether the fields of an earlier request are remembered.
    package var remembersFields: Bool { memo != nil }

    /// Decodes the next event at the start of `input`.
    ///
    /// After every event, the caller drops the first `consumed` bytes and passes the rest again. After `incomplete` it
    /// waits for more bytes. After any other event it calls again even if nothing is left, because `end` may need no
    /// input. `head` is written only when the event is `head`.
    package mutating func next(
        _ input: Span<UInt8>, into head: HTTPRequestHead
    ) throws(HTTPError) -> (event: Event, consumed: Int) {
        do throws(HTTPError) {
            switch phase {
            case .idle: return try beginRequest(input, into: head)
            case .head: return try readHead(input, from: 0, into: head)
            case .length(let left): return try readLength(input, left)
            case .chunk(let left): return try readChunk(input, left)
            case .chunkEnd, .chunkSize, .trailers: return try readBetweenChunks(input)
            case .failed(let failure): throw failure
            }
        } catch {
            phase = .failed(error)
            throw error
        }
    }

    private mutating func beginRequest(
        _ input: Span<UInt8>, into head: HTTPRequestHead
    ) throws(HTTPError) -> (event: Event, consumed: Int) {
        guard input.count > 0 else { return (.incomplete, 0) }
        guard input[0] == .carriageReturn else {
            phase = .head
            return try readHead(input, from: 0, into: head)
        }
        guard input.count > 1 else { return (.incomplete, 0) }
        guard input[1] == .lineFeed else { throw .bareLineBreak }
        phase = .head
        return try readHead(input, from: 2, into: head)
    }

    private mutating func readHead(
        _ input: Span<UInt8>, from start: Int, into head: HTTPRequestHead
    ) throws(HTTPError) -> (event: Event, consumed: Int) {
        let bytes = input.extracting(droppingFirst: start)
        if gate.length == 0, let memo, let length = try readRepeatedHead(bytes, memo, into: head) {
            beginBody(head.body)
            memoMisses[memo.kind.rawValue] = 0
            return (.head, start + length)
        }
        guard try gate.advance(over: bytes) else { return (.incomplete, start) }
        let passed = gate
        gate = passed.forNextHead
        head.load(bytes.extracting(first: passed.length), fieldCount: Int(passed.fieldCount))
        guard parser.readHead(head, passedBy: passed) else { throw .readingsDiffer }
        head.index()
        head.setRequestLine(passed)
        memoizeFields(head, passedBy: passed)
        beginBody(passed.body)
        return (.head, start + passed.length)
    }

    private mutating func beginBody(_ body: HTTPRequestHead.Body) {
        switch body {
        case .none: phase = .idle
        case .length(let length): phase = .length(length)
        case .chunked: phase = .chunkSize
        }
    }

    /// Returns the length of the head, or nil if it has to be read in full.
    private mutating func readRepeatedHead(
        _ input: Span<UInt8>, _ memo: HTTPFieldMemo, into head: HTTPRequestHead
    ) throws(HTTPError) -> Int? {
        let bytes = input.extracting(first: gate.limits.headerMax)
        guard let lineFeed = bytes.firstIndex(of: .lineFeed), let match = memo.match(bytes, from: lineFeed + 1) else {
            return nil
        }
        var line = gate
        _ = try line.advance(over: bytes.extracting(first: lineFeed + 1))
        // The rules for fields depend on the version, and an absolute target has to match `Host`.
        guard line.state == .line, line.versionMinor == 1, line.authorityStart == 0 else { return nil }
        var varying = line
        for index in 0..<match.varyingCount {
            guard varying.passField(match.varyingLines[index], of: bytes) else { return nil }
        }
        head.load(bytes.extracting(first: match.end), fieldCount: memo.fields.count)
        guard parser.readRequestLine(head, passedBy: line),
            match.varyingCount == 0 || parser.readVaryingFields(head, match, passedBy: varying)
        else { throw .readingsDiffer }
        head.recall(memo, match, from: line.length, passedBy: varying)
        return match.end
    }

    /// A connection's first request is not remembered, because many connections have no second.
    private mutating func memoizeFields(_ head: HTTPRequestHead, passedBy gate: HTTPHeadValidator) {
        let kind: HTTPFieldMemo.Kind = gate.seen.isDisjoint(with: [.contentLength, .chunked]) ? .read : .write
        if let memo {
            // A connection that mixes reads and writes keeps the memo of its reads.
            if kind == .write, memo.kind == .read { return }
            memoMisses[memo.kind.rawValue] += 1
        }
        let isWanted = hasReadHead && memoMisses[kind.rawValue] < HTTPFieldMemo.missesMax
        hasReadHead = true
        let isPlain = gate.seen.subtracting(.contentLength) == .host
        let isFit = isPlain && gate.versionMinor == 1 && gate.length <= HTTPFieldMemo.headMax
        memo = isWanted && isFit ? head.memo(from: Int(gate.targetEnd) + " HTTP/1.1\r\n".utf8.count) : nil
    }

    private mutating func readLength(
        _ input: Span<UInt8>, _ left: UInt64
    ) throws(HTTPError) -> (event: Event, consumed: Int) {
        guard left > 0 else {
            phase = .idle
            return (.end, 0)
        }
        guard input.count > 0 else { return (.incomplete, 0) }
        let count = Int(min(UInt64(input.count), left))
        let isLast = UInt64(count) == left
        try feedParser(input.extracting(first: count), endsMessage: isLast)
        phase = .length(left - UInt64(count))
        return (.body(0..<count), count)
    }
}

// Chunked bodies (RFC 9112 §7.1).
extension HTTPRequestDecoder {
    /// Reads the framing before the next chunk's data, and then as much of that data as is available.
    private mutating func readBetweenChunks(
        _ input: Span<UInt8>
    ) throws(HTTPError) -> (event: Event, consumed: Int) {
        var consumed = 0
        if case .chunkEnd = phase {
            guard try HTTPHeadValidator.chunkEnd(input) else { return (.incomplete, 0) }
            consumed = 2
            try feedParser(input.extracting(first: consumed))
            phase = .chunkSize
        }
        if case .chunkSize = phase {
            let line = input.extracting(droppingFirst: consumed)
            guard let (size, length) = try HTTPHeadValidator.chunkSize(line) else { return (.incomplete, consumed) }
            guard parser.readChunkSize(line.extracting(first: length), expected: size) else { throw .readingsDiffer }
            consumed += length
            if size > 0 {
                phase = .chunk(size)
                return try readChunk(input, from: consumed, size)
            }
            gate = gate.forTrailers
            phase = .trailers
        }
        let bytes = input.extracting(droppingFirst: consumed)
        guard try gate.advance(over: bytes) else { return (.incomplete, consumed) }
        consumed += gate.length
        try feedParser(bytes.extracting(first: gate.length), endsMessage: true)
        gate = gate.forNextHead
        phase = .idle
        return (.end, consumed)
    }

    private mutating func readChunk(
        _ input: Span<UInt8>, from start: Int = 0, _ left: UInt64
    ) throws(HTTPError) -> (event: Event, consumed: Int) {
        let count = Int(min(UInt64(input.count - start), left))
        guard count > 0 else { return (.incomplete, start) }
        try feedParser(input.extracting(start..<start + count))
        phase = UInt64(count) == left ? .chunkEnd : .chunk(left - UInt64(count))
        return (.body(start..<start + count), start + count)
    }

    private mutating func feedParser(_ bytes: Span<UInt8>, endsMessage: Bool = false) throws(HTTPError) {
        guard parser.readAll(bytes, endsMessage: endsMessage) else { throw .readingsDiffer }
    }
}
