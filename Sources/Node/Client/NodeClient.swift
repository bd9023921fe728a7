package import Reactor

/// Asks one node over HTTP, and turns what goes wrong into one line for people.
package struct NodeClient {
    /// Scheme, host and port, without a slash at the end.
    let base: String
    var token: String?
    var certificatesFile: String?
    /// Milliseconds.
    package var timeout = 5_000
    /// False: whoever answers is taken at his word. Only where nothing secret is sent.
    package var checksCertificate = true

    package init(base: String) {
        self.base = base.hasSuffix("/") ? String(base.dropLast()) : base
    }

    private static let tokenField = "Authorization"

    /// The answer to a request, whatever its status. `path` begins with a slash and is percent-encoded.
    package func ask(
        _ method: String, _ path: String, headers: [(name: String, value: String)] = [], body: [UInt8]? = nil,
        waitingFor wait: Int = 0, sink: HTTPTransfer.Sink? = nil
    ) throws(CommandFailure) -> HTTPTransfer.Response {
        var request = HTTPTransfer.Request(method, base + path)
        request.headers = headers
        if let token { request.headers.append((Self.tokenField, "Bearer \(token)")) }
        request.body = body
        request.timeout = timeout + wait
        request.certificatesFile = certificatesFile
        request.checksCertificate = checksCertificate
        do {
            return try HTTPTransfer.perform(request, sink: sink)
        } catch {
            switch error {
            case .malformedURL(let reason): throw CommandFailure(kind: .usage, message: "\(reason) (TRIBE_URL, --url)")
            case .malformedField(let name):
                let place = name == Self.tokenField ? "TRIBE_TOKEN" : name
                throw CommandFailure(kind: .usage, message: "\(place) has a line break or another control character")
            case .noAnswer(let reason): throw CommandFailure(kind: .unreachable, message: "no answer from \(reason)")
            case .bodyTooLarge, .tooManyRequests, .cancelled: throw CommandFailure(kind: .negative, message: "\(error)")
            }
        }
    }

    /// The answer to a request that has to succeed.
    package func request(
        _ method: String, _ path: String, headers: [(name: String, value: String)] = [], body: [UInt8]? = nil
    ) throws(CommandFailure) -> HTTPTransfer.Response {
        let response = try ask(method, path, headers: headers, body: body)
        guard (200..<300).contains(response.status) else { throw Self.failure(response) }
        return response
    }

    /// What a refusal says: the words of the problem, or those of the Upstash front, or the bare status.
    package static func failure(_ response: HTTPTransfer.Response) -> CommandFailure {
        let kind: CommandFailure.Kind = response.status == 401 || response.status == 403 ? .forbidden : .negative
        let hint = response.status == 401 ? " (the token is read from TRIBE_TOKEN)" : ""
        guard let document = try? JSONDocument(response.body) else {
            return CommandFailure(kind: kind, message: "the node answered \(response.status)\(hint)")
        }
        let words = document.root.member("detail")?.string ?? document.root.member("error")?.string ?? "no reason given"
        let code = document.root.member("code")?.string.map { " \($0)" } ?? ""
        let faults = faults(in: document.root).map { "\n  \($0)" }.joined()
        return CommandFailure(kind: kind, message: "\(response.status)\(code): \(words)\(hint)\(faults)")
    }

    /// Each thing that is wrong with the request: `ttl: More than 0 and at most 36500d.`
    private static func faults(in problem: JSONValue) -> [String] {
        guard var elements = problem.member("errors")?.elements else { return [] }
        var faults: [String] = []
        while let fault = elements.next() {
            let place = ["parameter", "header", "pointer"].compactMap { fault.member($0)?.string }.first ?? ""
            faults.append((place.isEmpty ? "" : "\(place): ") + (fault.member("detail")?.string ?? ""))
        }
        return faults
    }

    /// The path of a key: each byte that is no plain letter or digit percent-encoded, and so legal whatever it is.
    static func path(ofKey key: String) throws(CommandFailure) -> String {
        guard !key.isEmpty, key.utf8.count <= 512, key != ".", key != ".." else {
            throw CommandFailure(
                kind: .usage, message: "a key over HTTP has 1 to 512 bytes and is not '.' or '..': use `tribe redis`")
        }
        return "/v1/cache/" + percentEncoded(key)
    }

    static func percentEncoded(_ text: String) -> String { PercentCoding.encode(text.utf8.span) }
}

extension HTTPTransfer.Response {
    /// The body with one line feed at its end, whether the node has sent one or not.
    package var line: [UInt8] { body.last == UInt8(ascii: "\n") ? body : body + [UInt8(ascii: "\n")] }
}
