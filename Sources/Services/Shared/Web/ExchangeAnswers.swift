package import Reactor

extension HTTPExchange {
    /// Parses a JSON body with `read`. If the body is invalid, responds and returns nil. With `isOptional`, an empty
    /// body counts as an empty object.
    package func readJSON<Output>(
        _ body: Span<UInt8>, isOptional: Bool = false, limits: JSONLimits = JSONLimits(),
        _ read: (inout JSONFields) -> Output?
    ) -> Output? {
        guard admitsJSON() else { return nil }
        let empty: [UInt8] = Array("{}".utf8)
        if isOptional, body.isEmpty { return readJSON(text: empty.span, limits, read) }
        return readJSON(text: body, limits, read)
    }

    /// Checks that the body is JSON of any shape. If it is not, responds and returns false.
    package func checkJSON(_ body: Span<UInt8>, limits: JSONLimits) -> Bool {
        guard admitsJSON() else { return false }
        var reader = JSONReader(limits: limits)
        do throws(JSONError) {
            _ = try reader.read(body)
            return true
        } catch {
            respond(unreadable: error)
            return false
        }
    }

    private func admitsJSON() -> Bool {
        let head = head
        guard let type = head[.contentType], !Self.isJSON(type) else { return true }
        respond(.unsupportedMediaType, "The body must be JSON: send Content-Type: application/json.")
        return false
    }

    private func readJSON<Output>(
        text: Span<UInt8>, _ limits: JSONLimits, _ read: (inout JSONFields) -> Output?
    ) -> Output? {
        var limits = limits
        limits.loneSurrogates = .replaced
        var reader = JSONReader(limits: limits)
        do throws(JSONError) {
            let value = try reader.read(text)
            let errors = JSONErrors()
            var fields = JSONFields(of: value, errors)
            let output = read(&fields)
            fields.reportExtraMembers()
            guard errors.isEmpty, let output else {
                respond(invalidBody: errors.report(in: value), omitted: errors.omitted)
                return nil
            }
            return output
        } catch {
            respond(unreadable: error)
            return nil
        }
    }

    private func respond(unreadable failure: JSONError) {
        let head = head
        let encoding = head.valueOrEmpty(of: .contentEncoding)
        if encoding.isEmpty || encoding.isEqualIgnoringCase(to: "identity") { return respond(malformedBody: failure) }
        // RFC 9110 §15.5.16: `Accept-Encoding` lists the supported encodings.
        respond(.unsupportedMediaType, "The body is compressed: send JSON as it is, without Content-Encoding.") {
            $0.headers("Accept-Encoding: identity\r\n")
        }
    }

    /// Also accepts the content type of `curl -d`. This is safe because `BrowserRules` rejects cross-origin writes.
    private static func isJSON(_ type: Span<UInt8>) -> Bool {
        if type.isEqualIgnoringCase(to: "application/json") { return true }
        let essence = String(copying: type).lowercased().prefix { $0 != ";" && $0 != " " }
        return essence == "application/json" || essence.hasSuffix("+json")
            || essence == "application/x-www-form-urlencoded"
    }
}

extension String {
    package init(copying bytes: Span<UInt8>) {
        self.init(decoding: Array(span: bytes), as: UTF8.self)
    }
}

extension HTTPResponse {
    /// Writes the headers of a JSON response. They stop a browser from treating it as a page, whatever text it quotes.
    package func jsonHeaders() {
        headers("Content-Type: application/json\r\nCache-Control: no-store\r\nX-Content-Type-Options: nosniff\r\n")
    }

    /// Ends the response with `json` and a line feed, so that a terminal's prompt starts on a new line.
    package consuming func finish(json: Span<UInt8>) { finish(line: json) }
}

extension HTTPExchange {
    /// Answers with a JSON object, unless the client has gone.
    package func answer(_ status: HTTPStatus = .ok, _ members: (inout JSONWriter) -> Void) {
        guard isAnswerable else { return }
        var json = JSONWriter(capacity: 256)
        json.object(members)
        answer(status, json: json.span)
    }

    /// The same for a finished document.
    package func answer(_ status: HTTPStatus = .ok, json: Span<UInt8>) {
        guard isAnswerable else { return }
        let response = respond(status)
        response.jsonHeaders()
        response.finish(json: json)
    }

    /// Runs a handler of several steps on the connection's loop. The client gets the problem that it throws.
    package func perform(_ body: @escaping @Sendable () async throws -> Void) {
        loop.run { [self] in
            do {
                try await body()
            } catch {
                if isAnswerable { respond(Problem(error)) }
            }
        }
    }
}

/// An error that can be reported to HTTP clients.
package protocol ProblemCause: Error {
    var problem: Problem { get }
}

extension Problem {
    package init(_ error: any Error) {
        self = error as? Problem ?? (error as? any ProblemCause)?.problem ?? Problem(.internalError, "\(error)")
    }
}
