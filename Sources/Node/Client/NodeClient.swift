package import Reactor
import Web

/// Asks a node over HTTP, and turns what goes wrong into one line for people.
package struct NodeClient: Sendable {
    let addresses: NodeAddresses
    var token: String?
    var certificatesFile: String?
    /// Milliseconds.
    package var timeout = timeoutDefault
    /// False: whoever answers is taken at his word. Only where nothing secret is sent.
    package var checksCertificate = true

    /// `base`: the address of a node, or several with commas between.
    package init(base: String) { addresses = NodeAddresses(base) }

    static let timeoutDefault = 5_000
    /// Milliseconds that one of several nodes has to show that it is there.
    private static let probeTime = 2_000
    private static let tokenField = "Authorization"

    /// The answer to a request, whatever its status. `path` begins with a slash and is percent-encoded.
    package func ask(
        _ method: String, _ path: String, headers: [(name: String, value: String)] = [], body: [UInt8]? = nil,
        waitingFor wait: Int = 0, sink: HTTPTransfer.Sink? = nil
    ) throws(CommandFailure) -> HTTPTransfer.Response {
        var mayRepeat = addresses.all.count > 1 && method == "GET" && sink == nil
        while true {
            let base = try addresses.choose { url throws(CommandFailure) in
                var probe = HTTPTransfer.Request("GET", url + "/readyz")
                probe.timeout = min(timeout, Self.probeTime)
                return try perform(probe).status == 200
            }
            var request = HTTPTransfer.Request(method, base + path)
            request.headers = headers
            request.body = body
            request.timeout = timeout + wait
            if let token { request.headers.append((Self.tokenField, "Bearer \(token)")) }
            do {
                let response = try perform(request, sink: sink)
                if response.status == 503 { addresses.forgetChoice() }
                return response
            } catch {
                addresses.forgetChoice()
                guard error.kind == .unreachable, mayRepeat else { throw error }
                mayRepeat = false
            }
        }
    }

    private func perform(
        _ request: HTTPTransfer.Request, sink: HTTPTransfer.Sink? = nil
    ) throws(CommandFailure) -> HTTPTransfer.Response {
        var request = request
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
            case .noAnswer(let reason): throw CommandFailure(kind: .unreachable, message: "no response from \(reason)")
            case .forbidden, .bodyTooLarge, .tooManyRequests, .cancelled:
                throw CommandFailure(kind: .negative, message: "\(error)")
            }
        }
    }

    /// The answer to a request that has to succeed.
    package func request(
        _ method: String, _ path: String, headers: [(name: String, value: String)] = [], body: [UInt8]? = nil,
        waitingFor wait: Int = 0
    ) throws(CommandFailure) -> HTTPTransfer.Response {
        let response = try ask(method, path, headers: headers, body: body, waitingFor: wait)
        guard (200..<300).contains(response.status) else { throw Self.failure(response) }
        return response
    }

    /// Sends JSON; the answer has to be a success.
    func send(_ method: String, _ path: String, _ json: [UInt8]) throws(CommandFailure) -> HTTPTransfer.Response {
        try request(method, path, headers: [("Content-Type", "application/json")], body: json)
    }

    /// Describes an error response by its problem detail, its Upstash error, or else its status alone.
    package static func failure(_ response: HTTPTransfer.Response) -> CommandFailure {
        let kind: CommandFailure.Kind = response.status == 401 || response.status == 403 ? .forbidden : .negative
        let isOutage = response.status >= 500
        let hint = response.status == 401 ? " (the token is read from TRIBE_TOKEN, else from /etc/tribe/admin.env)" : ""
        guard let document = try? JSONDocument(response.body) else {
            return CommandFailure(
                kind: kind, message: "the node answered \(response.status)\(hint)", isOutage: isOutage)
        }
        let words = document.root.member("detail")?.string ?? document.root.member("error")?.string ?? "no reason given"
        let code = document.root.member("code")?.string.map { " \($0)" } ?? ""
        let refused = refusedValues(in: document.root)
        let errors = refused.map { "\n  " + ($0.place.isEmpty ? "" : "\($0.place): ") + $0.detail }.joined()
        var failure = CommandFailure(
            kind: kind, message: "\(response.status)\(code): \(words)\(hint)\(errors)", isOutage: isOutage)
        failure.status = response.status
        if response.status == 422 { failure.refused = refused }
        return failure
    }

    /// Each thing that is wrong with the request: `ttl: More than 0 and at most 36500d.`
    private static func refusedValues(in problem: JSONValue) -> [RefusedValue] {
        guard var elements = problem.member("errors")?.elements else { return [] }
        var errors: [RefusedValue] = []
        while let failure = elements.next() {
            let place = ["parameter", "header", "pointer"].compactMap { failure.member($0)?.string }.first ?? ""
            errors.append(RefusedValue(place: place, detail: failure.member("detail")?.string ?? ""))
        }
        return errors
    }

    /// The path of a key: each byte that is no plain letter or digit percent-encoded, and so legal whatever it is.
    static func path(ofKey key: String) throws(CommandFailure) -> String {
        guard !key.isEmpty, key.utf8.count <= 512, key != ".", key != ".." else {
            throw CommandFailure(
                kind: .usage, message: "a key over HTTP has 1 to 512 bytes and is not '.' or '..': use `tribe redis`")
        }
        return "/v1/cache/" + percentEncoded(key)
    }

    package static func percentEncoded(_ text: String) -> String { PercentCoding.encode(text.utf8.span) }
}

extension HTTPTransfer.Response {
    /// The body with one line feed at its end, whether the node has sent one or not.
    package var line: [UInt8] { body.last == UInt8(ascii: "\n") ? body : body + [UInt8(ascii: "\n")] }

    func hasProblem(_ code: ProblemCode) -> Bool {
        guard status >= 400, let problem = try? JSONDocument(body) else { return false }
        return problem.root.member("code")?.string == code.rawValue
    }

    /// Warns if the answer to a change says that its queue or breaker did not exist: the name may be misspelled.
    func warnIfNew(_ noun: String, _ name: String) {
        guard let document = try? JSONDocument(body), document.root.member("new")?.boolean == true else { return }
        HostProcess.writeToStandardError("tribe: the \(noun) '\(name)' was unknown, and has been created\n")
    }

    package func warnOfPendingNodes() {
        guard let document = try? JSONDocument(body), var nodes = document.root.member("pending")?.elements else {
            return
        }
        while let node = nodes.next() {
            HostProcess.writeToStandardError(
                "tribe: \(node.string ?? "") is pending: it gets the change when it is back\n")
        }
    }
}
