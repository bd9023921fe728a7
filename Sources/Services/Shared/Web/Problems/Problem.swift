package import Reactor

/// An error response in the format of RFC 9457 (`application/problem+json`), used for every 4xx and 5xx.
///
/// `type` is the path of a page on the node that explains the code (`ProblemPage`). `code` is a stable identifier for
/// programs. `title` is the same for every problem with that code, while `detail` describes this occurrence.
package struct Problem: Error, Hashable, Sendable {
    package let entry: ProblemEntry
    package let detail: String
    /// Everything that is wrong with the body, not only what was found first.
    package let errors: [Failure]
    /// For 405: what `Allow` lists.
    let allow: HTTPMethodSet
    /// Seconds. Set for every 429 and 503, and for no other status.
    let retryAfter: Int?

    /// One thing that is wrong with a request.
    package struct Failure: Hashable, Sendable {
        /// Where: an RFC 6901 pointer into the body, or the name of a query parameter or header field.
        package enum Place: Hashable, Sendable {
            case pointer(String)
            case parameter(String)
            case header(String)
        }

        package let place: Place
        package let detail: String

        package init(pointer: String, detail: String) {
            place = .pointer(pointer)
            self.detail = detail
        }

        package init(parameter: String, _ detail: String) {
            place = .parameter(parameter)
            self.detail = detail
        }

        package init(header: String, _ detail: String) {
            place = .header(header)
            self.detail = detail
        }
    }

    /// `detail` is a sentence about this particular request. `retryAfter`, in seconds, overrides the catalogue's value.
    package init(
        _ code: ProblemCode, _ detail: String, errors: [Failure] = [], allow: HTTPMethodSet = [], retryAfter: Int? = nil
    ) {
        self.init(code.entry, detail, errors: errors, allow: allow, retryAfter: retryAfter)
    }

    /// Wraps a refusal from another layer, keeping its status and code.
    init(status: UInt16, code: String, detail: String) {
        let named = ProblemEntry.named(code)
        let entry = named?.status == status ? named : nil
        self.init(entry ?? ProblemEntry(refusal: code, status: status, meaning: detail), detail)
    }

    private init(
        _ entry: ProblemEntry, _ detail: String, errors: [Failure] = [], allow: HTTPMethodSet = [],
        retryAfter: Int? = nil
    ) {
        self.entry = entry
        self.detail = detail
        self.errors = errors
        self.allow = allow
        self.retryAfter = entry.retryAfter.map { retryAfter ?? $0 }
    }

    /// The same problem, with a further sentence in its detail.
    package func adding(_ sentence: String) -> Problem {
        Problem(entry, "\(detail) \(sentence)", errors: errors, allow: allow, retryAfter: retryAfter)
    }

    /// The path of the page that explains the code, or of the status's general page if the code has none.
    private var type: String {
        let page = ProblemEntry.named(entry.code) ?? ProblemCode.general(entry.status).entry
        return "/v1/errors/\(page.code)"
    }

    /// The fields that this status demands, beside `Content-Type`.
    var headers: [(name: StaticString, value: String)] {
        var headers: [(name: StaticString, value: String)] = []
        if entry.status == 401 {
            headers.append(("WWW-Authenticate", "Bearer"))
        }
        if entry.status == 405 {
            headers.append(("Allow", allow.description))
        }
        if let retryAfter {
            headers.append(("Retry-After", "\(retryAfter)"))
        }
        return headers
    }

    /// The request id as a URI reference. Clients may choose any id, so one that is not a UUID becomes a fragment.
    private static func instance(_ requestID: String) -> String {
        guard UUIDText.parse(requestID.lowercased()) == nil else { return "urn:uuid:\(requestID)" }
        return "#" + PercentCoding.encode(requestID.utf8.span)
    }

    /// Writes the body. `requestID` is that of the answer's `X-Request-Id`, and `members` writes further members.
    package func write(to writer: inout JSONWriter, requestID: String, members: (inout JSONWriter) -> Void = { _ in }) {
        writer.object { writer in
            writer.member("type", type)
            writer.member("title", entry.title)
            writer.member("status", Int(entry.status))
            writer.member("detail", detail)
            writer.member("instance", Self.instance(requestID))
            writer.member("code", entry.code)
            members(&writer)
            guard !errors.isEmpty else { return }
            writer.array("errors") { writer in
                for failure in errors {
                    writer.object { writer in
                        switch failure.place {
                        case .pointer(let pointer): writer.member("pointer", pointer)
                        case .parameter(let name): writer.member("parameter", name)
                        case .header(let name): writer.member("header", name)
                        }
                        writer.member("detail", failure.detail)
                    }
                }
            }
        }
    }
}
