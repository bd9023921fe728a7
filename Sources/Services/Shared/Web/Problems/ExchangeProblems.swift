package import Reactor

/// Answering with a problem.
extension HTTPExchange {
    package func respond(_ code: ProblemCode, _ detail: String, extra: (borrowing HTTPResponse) -> Void = { _ in }) {
        respond(Problem(code, detail), extra: extra)
    }

    /// `extra` writes further header fields.
    package func respond(_ problem: Problem, extra: (borrowing HTTPResponse) -> Void = { _ in }) {
        respond(problem, members: { _ in }, extra: extra)
    }

    /// `members` writes further members of the body.
    package func respond(
        _ problem: Problem, members: (inout JSONWriter) -> Void, extra: (borrowing HTTPResponse) -> Void = { _ in }
    ) {
        var writer = JSONWriter()
        problem.write(to: &writer, requestID: requestID.text, members: members)
        let response = respond(HTTPStatus(problem.entry.status))
        for header in problem.headers { response.header(header.name, header.value) }
        response.headers(
            "Content-Type: application/problem+json\r\nCache-Control: no-store\r\nX-Content-Type-Options: nosniff\r\n")
        extra(response)
        response.finish(json: writer.span)
    }

    /// Reports invalid parameters or header fields.
    package func respond(invalid errors: [Problem.Failure]) { respond(Problem(invalid: errors)) }

    func respond(invalidBody errors: [JSONError], omitted: Int) {
        let more = omitted == 0 ? "" : " \(omitted) more are not listed."
        let operation = match.flatMap { (service as? any DescribedService)?.operation(of: $0) }
        respond(
            Problem(
                .invalidBody, "The body is valid JSON, but not what this route expects.\(more)",
                errors: errors.map { Problem.Failure($0, of: operation) }))
    }

    func respond(malformedBody failure: JSONError) {
        respond(
            Problem(
                .malformedBody, "The body is not valid JSON: \(failure)",
                errors: [Problem.Failure(pointer: failure.pointer, detail: failure.message)]))
    }

    package func respondNotAllowed(_ allowed: HTTPMethodSet) {
        respond(Problem(.methodNotAllowed, "This path supports \(allowed.description).", allow: allowed))
    }

    package func respond(_ refusal: HTTPRefusal) { respond(Problem(refusal)) }
}

extension Problem {
    package init(invalid errors: [Failure]) {
        self.init(.invalidParameter, "The request has invalid parameters or headers.", errors: errors)
    }

    /// Refuses an order for a name that does not exist. Obeying it would create that name, and leave the one that the
    /// caller meant as it is.
    package init(unknown noun: String, _ name: String, among known: [String]) {
        let meant = EditDistance.nearest(to: name, among: known).map { " Did you mean '\($0)'?" } ?? ""
        let cure = "If the name is right, add ?create to the URL, or --create to the command."
        self.init(.notFound, "There is no \(noun) '\(name)'.\(meant) \(cure)")
    }

    package init(_ refusal: HTTPRefusal) {
        switch refusal {
        case .fault(let failure):
            self.init(status: UInt16(failure.status), code: failure.code, detail: failure.detail)
        case .bodyTooLarge(let max):
            self.init(.payloadTooLarge, "The body may have at most \(ByteSize.render(max)).")
        case .beyondMemory:
            self.init(.outOfMemory, "The body is larger than the whole cache.")
        case .overloaded:
            self.init(.overloaded, "There is no memory for the body at the moment.")
        case .tooManyConnections(let max):
            self.init(.tooManyConnections, "This node accepts \(max) connections at a time (limits.connections).")
        case .plainText:
            self.init(.tlsRequired, "This port accepts TLS only: use https:// instead of http://.")
        case .publicAddress:
            self.init(.tlsRequired, HTTPRefusal.publicAddressText)
        case .headerTooSlow:
            self.init(.requestTimeout, "The head of the request did not arrive in time (limits.headerTimeout).")
        case .bodyTooSlow:
            self.init(.requestTimeout, "The body arrived too slowly (limits.bodyRateMin).")
        }
    }
}
