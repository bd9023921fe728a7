/// Why the validator refuses a request. Each is answered with `status` and a problem of `code` and `detail`, and the
/// connection is closed, because the start of the next request is unknown after a framing error.
package enum HTTPError: String, Error, CaseIterable, Sendable {
    // The client speaks another protocol.
    case tlsOnPlainPort = "tls_on_plain_port"
    case respOnHTTPPort = "resp_on_http_port"

    // The lines of a head.
    case leadingWhitespace = "leading_whitespace"
    case bareLineBreak = "bare_line_break"
    case headTooLarge = "head_too_large"
    case fieldsTooMany = "fields_too_many"

    // The request line.
    case requestLineMalformed = "request_line_malformed"
    case methodMalformed = "method_malformed"
    case methodUnsupported = "method_unsupported"
    case targetMalformed = "target_malformed"
    case targetTooLong = "target_too_long"
    case targetFormUnsupported = "target_form_unsupported"
    case versionMissing = "version_missing"
    case versionMalformed = "version_malformed"
    case versionUnsupported = "version_unsupported"

    // Header fields.
    case fieldNameMalformed = "field_name_malformed"
    case fieldNameSpaced = "field_name_spaced"
    case fieldNameDisguised = "field_name_disguised"
    case fieldFolded = "field_folded"
    case fieldValueControl = "field_value_control"
    case hostMissing = "host_missing"
    case hostRepeated = "host_repeated"
    case hostMalformed = "host_malformed"
    case hostMismatch = "host_mismatch"
    case expectationUnsupported = "expectation_unsupported"

    // Framing of the body.
    case contentLengthMalformed = "content_length_malformed"
    case contentLengthRepeated = "content_length_repeated"
    case contentLengthTooLarge = "content_length_too_large"
    case contentLengthWithEncoding = "content_length_with_encoding"
    case transferEncodingUnsupported = "transfer_encoding_unsupported"
    case transferEncodingRepeated = "transfer_encoding_repeated"
    case transferEncodingVersion = "transfer_encoding_version"
    case chunkSizeMalformed = "chunk_size_malformed"
    case chunkSizeTooLarge = "chunk_size_too_large"
    case chunkExtension = "chunk_extension"
    case chunkEndMissing = "chunk_end_missing"
    case trailerForbidden = "trailer_forbidden"
    case trailersTooLarge = "trailers_too_large"

    // The validator and the parser behind it read the same bytes differently.
    case readingsDiffer = "readings_differ"

    /// The stable identifier used as the problem's `code` and for its page under /v1/errors/.
    package var code: String { rawValue }

    /// The status of the answer.
    package var status: Int {
        switch self {
        case .versionMissing, .versionUnsupported: 505
        case .methodUnsupported: 501
        case .headTooLarge, .fieldsTooMany, .trailersTooLarge: 431
        case .expectationUnsupported: 417
        case .targetTooLong: 414
        case .tlsOnPlainPort, .respOnHTTPPort, .leadingWhitespace, .bareLineBreak, .requestLineMalformed,
            .methodMalformed, .targetMalformed, .targetFormUnsupported, .versionMalformed, .fieldNameMalformed,
            .fieldNameSpaced, .fieldNameDisguised, .fieldFolded, .fieldValueControl, .hostMissing, .hostRepeated,
            .hostMalformed, .hostMismatch, .contentLengthMalformed, .contentLengthRepeated, .contentLengthTooLarge,
            .contentLengthWithEncoding, .transferEncodingUnsupported, .transferEncodingRepeated,
            .transferEncodingVersion, .chunkSizeMalformed, .chunkSizeTooLarge, .chunkExtension, .chunkEndMissing,
            .trailerForbidden, .readingsDiffer:
            400
        }
    }

    /// One sentence for the client.
    package var detail: String {
        switch self {
        case .tlsOnPlainPort: "This port speaks plain HTTP, and the first byte opens a TLS handshake."
        case .respOnHTTPPort: "This port speaks HTTP, and the first line is a command of the Redis protocol."
        case .leadingWhitespace:
            "A request must begin with its method, not with a space or several empty lines."
        case .bareLineBreak: "Every line must end with CR LF, not a bare CR or LF."
        case .headTooLarge: "The request line and headers are too long."
        case .fieldsTooMany: "The request has too many header fields."
        case .requestLineMalformed:
            "The request line is not a method, a target and a version with one space between them."
        case .methodMalformed: "The method contains an invalid character."
        case .methodUnsupported: "This server supports GET, HEAD, POST, PUT, DELETE, PATCH and OPTIONS."
        case .targetMalformed: "The request target is empty or holds a byte that must be percent-encoded."
        case .targetTooLong: "The request target is too long."
        case .targetFormUnsupported:
            "The target is neither a path nor a URL with this port's scheme and a valid host; * is for OPTIONS."
        case .versionMissing: "The request line has no version: HTTP/0.9 is not served."
        case .versionMalformed: "The version is not written as HTTP/1.1 or HTTP/1.0."
        case .versionUnsupported: "This server speaks HTTP/1.1 and HTTP/1.0."
        case .fieldNameMalformed:
            "A header line has no name, no colon, or an invalid character in its name."
        case .fieldNameSpaced: "There is whitespace between a field name and its colon."
        case .fieldNameDisguised: "The name of a framing header is spelled with an underscore."
        case .fieldFolded: "A header line begins with whitespace: line folding is not supported."
        case .fieldValueControl: "A field value contains a control character."
        case .hostMissing: "An HTTP/1.1 request must have a Host header."
        case .hostRepeated: "A request must have only one Host header."
        case .hostMalformed: "Host is not a name or an address with an optional port."
        case .hostMismatch: "The target and the Host field name different hosts."
        case .expectationUnsupported: "The only expectation that this server meets is 100-continue."
        case .contentLengthMalformed: "Content-Length must be digits only, after at most one space."
        case .contentLengthRepeated: "A request must have only one Content-Length."
        case .contentLengthTooLarge: "Content-Length does not fit in 63 bits."
        case .contentLengthWithEncoding: "A request must not have both Content-Length and Transfer-Encoding."
        case .transferEncodingUnsupported: "Transfer-Encoding must be exactly chunked, after at most one space."
        case .transferEncodingRepeated: "A request must have only one Transfer-Encoding."
        case .transferEncodingVersion: "HTTP/1.0 has no Transfer-Encoding."
        case .chunkSizeMalformed: "A chunk must begin with a line of 1 to 16 hexadecimal digits."
        case .chunkSizeTooLarge: "A chunk size does not fit in 63 bits."
        case .chunkExtension: "Chunk extensions are refused."
        case .chunkEndMissing: "The data of a chunk is not followed by CR LF: its size is wrong."
        case .trailerForbidden: "A trailer field has a name that belongs in the head."
        case .trailersTooLarge: "The trailer section is too long."
        case .readingsDiffer: "The request is ambiguous."
        }
    }
}
