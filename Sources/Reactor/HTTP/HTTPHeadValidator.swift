/// The validator checks, byte by byte, that a head or trailer section is one that all HTTP implementations parse alike.
///
/// Request smuggling exploits differences between parsers: a proxy sees one request where the server behind it sees
/// two. http_parser, which does the parsing, is lenient (bare LF, folded lines, `gzip, chunked`, two Hosts), so it only
/// gets input that has passed this validator. The validator reports just a verdict and its view of the framing, and the
/// decoder refuses the request if http_parser disagrees.
///
/// The validator is a state machine that resumes where it stopped. A head costs the same whether it arrives byte by
/// byte or all at once, an error is thrown at the first byte that makes the head invalid, and the outcome never depends
/// on how the input was split. Each state runs its own inner loop. `HTTPHeadValidator+RequestLine` and
/// `HTTPHeadValidator+Field` hold the states of a line and the rules that apply at its end.
struct HTTPHeadValidator {
    enum State: UInt8 {
        case method, target, version, requestLineFeed
        case line, name, value, valueLineFeed
        case lastLineFeed, passed
    }

    /// The framing and routing fields seen so far.
    struct Seen: OptionSet {
        let rawValue: UInt8
        static let host = Seen(rawValue: 1)
        static let contentLength = Seen(rawValue: 2)
        static let chunked = Seen(rawValue: 4)
        static let expectation = Seen(rawValue: 8)
    }

    let limits: HTTPLimits
    /// Whether the connection speaks TLS.
    let isSecure: Bool
    let isTrailers: Bool
    var state: State
    /// The offset of the next byte to check. Offsets count from the start of the section; they fit because `headerMax`
    /// does.
    private var position: UInt16 = 0

    // The request line.
    var method = HTTPMethod.get
    var versionMinor: UInt8 = 1
    var targetStart: UInt16 = 0
    var targetEnd: UInt16 = 0
    /// The range of the host and port in an absolute target, or 0 if the target is a path or `*`.
    var authorityStart: UInt16 = 0
    var authorityEnd: UInt16 = 0

    // The current field, and the results from earlier fields.
    var nameStart: UInt16 = 0
    var nameEnd: UInt16 = 0
    var hostStart: UInt16 = 0
    var hostEnd: UInt16 = 0
    var fieldCount: UInt8 = 0
    var seen: Seen = []
    var contentLength: UInt64 = 0

    /// For the head of a request.
    init(limits: HTTPLimits, isSecure: Bool) {
        self.init(limits: limits, isSecure: isSecure, isTrailers: false, state: .method)
    }

    private init(limits: HTTPLimits, isSecure: Bool, isTrailers: Bool, state: State) {
        self.limits = limits
        self.isSecure = isSecure
        self.isTrailers = isTrailers
        self.state = state
    }

    /// For the next head on the same connection.
    var forNextHead: HTTPHeadValidator { HTTPHeadValidator(limits: limits, isSecure: isSecure) }

    /// For the trailers of this request.
    var forTrailers: HTTPHeadValidator {
        HTTPHeadValidator(limits: limits, isSecure: isSecure, isTrailers: true, state: .line)
    }

    /// The length of the section in bytes, once it has passed.
    var length: Int { Int(position) }

    /// How the body is framed, once a head has passed.
    var body: HTTPRequestHead.Body {
        if seen.contains(.chunked) { return .chunked }
        return contentLength > 0 ? .length(contentLength) : .none
    }

    /// Continues checking. `input` must start at the beginning of the section, including the bytes of earlier calls.
    /// Returns true once the section has passed; it is then `length` bytes long.
    mutating func advance(over input: Span<UInt8>) throws(HTTPError) -> Bool {
        let lengthMax = isTrailers ? limits.trailerMax : limits.headerMax
        let bytes = input.extracting(first: lengthMax)
        var index = Int(position)
        while index < bytes.count && state != .passed {
            index = try readCurrentState(bytes, index)
        }
        position = UInt16(index)
        if state == .passed { return true }
        guard index < lengthMax else { throw isTrailers ? .trailersTooLarge : .headTooLarge }
        return false
    }

    /// Skips to `line`, and checks it as one whole field line. The skipped lines must have passed in an earlier head.
    mutating func passField(_ line: Range<Int>, of bytes: Span<UInt8>) -> Bool {
        position = UInt16(line.lowerBound)
        return (try? advance(over: bytes.extracting(first: line.upperBound))) == false && state == .line
    }

    /// Reads from `start` to the end of the state or of the bytes, and returns where it stopped.
    private mutating func readCurrentState(_ bytes: Span<UInt8>, _ start: Int) throws(HTTPError) -> Int {
        switch state {
        case .method: return try readMethod(bytes, start)
        case .target: return try readTarget(bytes, start)
        case .version: return try readVersion(bytes, start)
        case .line: return try readLineStart(bytes, start)
        case .name: return try readName(bytes, start)
        case .value: return try readValue(bytes, start)
        case .requestLineFeed:
            guard bytes[start] == .lineFeed else { throw .bareLineBreak }
            try checkRequestLine(bytes)
            state = .line
        case .valueLineFeed:
            guard bytes[start] == .lineFeed else { throw .bareLineBreak }
            try checkField(bytes, valueEnd: start - 1)
            state = .line
        case .lastLineFeed:
            guard bytes[start] == .lineFeed else { throw .bareLineBreak }
            if !isTrailers { try checkHead(bytes) }
            state = .passed
        case .passed:
            return start
        }
        return start + 1
    }

    /// Runs the checks that need the whole head.
    private func checkHead(_ bytes: Span<UInt8>) throws(HTTPError) {
        guard seen.contains(.host) else {
            if versionMinor > 0 { throw .hostMissing }
            return
        }
        guard authorityStart > 0 else { return }
        // The two must be identical (RFC 9112 §3.2). Otherwise different parsers would see different hosts.
        let authority = bytes.extracting(Int(authorityStart)..<Int(authorityEnd))
        guard authority.equalsIgnoringCase(bytes.extracting(Int(hostStart)..<Int(hostEnd))) else {
            throw .hostMismatch
        }
    }
}
