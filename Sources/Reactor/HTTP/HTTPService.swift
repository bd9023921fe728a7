/// Handles the requests of one loop. All methods are called on that loop.
package protocol HTTPService: AnyObject {
    /// Called when a head announces a body. Returns where the body goes, or answers at once (with a refusal, for
    /// example), which closes the connection.
    func admit(_ exchange: HTTPExchange) -> HTTPBodyPlan

    /// Called with a complete request. Answer now with `exchange.respond`, or keep the exchange and answer later.
    /// Unless the body is in `exchange.body`, it is valid only during this call.
    func respond(to exchange: HTTPExchange, body: Span<UInt8>)

    /// Answers a kept request whose deadline has passed.
    func expire(_ exchange: HTTPExchange)

    /// Answers a request that the validator or a limit refused; the connection closes afterwards.
    func refuse(_ exchange: HTTPExchange, _ refusal: HTTPRefusal)

    /// Called when an answer is complete, to update counters and histograms.
    func recordAnswer(_ exchange: HTTPExchange, status: HTTPStatus, nanoseconds: UInt64)
}

/// Where the body of a request goes.
package enum HTTPBodyPlan {
    /// Collect up to `max` bytes and pass them to `respond`.
    case collect(max: Int)
    /// The exchange was answered already.
    case refused
}

/// Why the server itself refuses a request, before any handler sees it.
package enum HTTPRefusal: Error {
    /// The validator or the parser found it malformed or over a limit.
    case fault(HTTPError)
    case bodyTooLarge(max: Int)
    /// The body alone is larger than the whole memory budget.
    case beyondMemory
    /// There is no memory for the body right now.
    case overloaded
    /// The connection exceeds `limits.connections`.
    case tooManyConnections(max: Int)
    /// The client sent plaintext to a TLS port.
    case plainText
    /// The connection has arrived at a public address, and the port has no TLS.
    case publicAddress
    case headerTooSlow
    case bodyTooSlow

    package static let publicAddressText = "This is a public address of the node, so it needs tls.cert in its settings."
}
