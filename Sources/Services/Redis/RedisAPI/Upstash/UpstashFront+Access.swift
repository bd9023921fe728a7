import Host
import Reactor
import RedisCommands
import Web

// Access control for the Upstash front. The request head authenticates the caller, and each command is then authorized
// separately.

extension UpstashFront {
    /// The caller of an admitted request.
    func caller(of exchange: HTTPExchange) -> Caller { access.caller(of: exchange) }

    /// Call this once, before the request's first command.
    func requestContext(takingOver exchange: HTTPExchange) -> RequestContext {
        RequestContext(caller: caller(of: exchange), takingOver: exchange)
    }

    /// Checks the token in `Authorization` or `?_token=`, and charges its rate limit. Responds and returns false if
    /// either fails. A request that was already admitted by its head is not checked again.
    func isAuthorized(_ exchange: HTTPExchange) -> Bool {
        guard !access.isUnguarded else { return true }
        if case .token = access.caller(of: exchange) { return true }
        switch access.requester(of: exchange, extra: Self.token(inQueryOf: exchange)) {
        case .token(let token):
            exchange.caller = token
            guard let wait = token.limiter?.acquire(now: EventLoop.nanoseconds) else { return true }
            answerLimited(exchange, .rateLimited(wait), seconds: APIService.seconds(wait))
        case .missing, .wrong:
            answerError(exchange, HTTPStatus(401), "WRONGPASS invalid or missing auth token") {
                $0.headers("WWW-Authenticate: Bearer\r\n")
            }
        case .unsure:
            answerError(exchange, HTTPStatus(503), CommandError.tokensUnknown.text) { $0.headers("Retry-After: 2\r\n") }
        case .tooMany(let seconds):
            answerLimited(exchange, .tooManyLogins(seconds), seconds: Int(seconds))
        }
        return false
    }

    /// Call it for a request that may change something. Link checkers and previews fetch any address that somebody
    /// pastes, but send no token. Responds and returns true if the request could be theirs.
    func refusesAsLink(_ exchange: HTTPExchange) -> Bool {
        let head = exchange.head
        guard head.method.isSafe else { return false }
        // With a tokens file, the request has shown a valid token. Without one, `_token` proves nothing.
        if head.method == .get, !access.isUnguarded || LoopAccess.namesBearer(head) { return false }
        let advice = "use POST, or GET with the header Authorization: Bearer TOKEN"
        answerError(exchange, HTTPStatus(405), "ERR fetching a link changes nothing: \(advice)") {
            $0.headers("Allow: POST, PUT\r\n")
        }
        return true
    }

    private func answerLimited(_ exchange: HTTPExchange, _ error: CommandError, seconds: Int) {
        answerError(exchange, HTTPStatus(429), error.text) { $0.header("Retry-After", "\(seconds)") }
    }

    /// The value of `_token`, which is never part of a command.
    private static func token(inQueryOf exchange: HTTPExchange) -> [UInt8]? {
        let head = exchange.head
        let query = head.query
        guard !query.isEmpty else { return nil }
        var pairs = QueryPairs(query)
        while let (name, value) = pairs.nextPair() {
            var text: [UInt8] = []
            guard (try? PercentCoding.decode(query: query.extracting(name), appendingTo: &text)) != nil,
                text == UpstashReader.tokenName, let value
            else { continue }
            var token: [UInt8] = []
            guard (try? PercentCoding.decode(query: query.extracting(value), appendingTo: &token)) != nil else {
                return nil
            }
            return token
        }
        return nil
    }

    /// Charges the token's rate limit for a command after a request's first. Returns an error if the limit is used up.
    func charge(_ caller: Caller) -> CommandError? {
        guard !access.isUnguarded else { return nil }
        return caller.acquirePermit(now: EventLoop.nanoseconds).map { .rateLimited($0) }
    }

    /// After the tokens have changed, ends the streams whose token is invalid or no longer permits them.
    func reconcileStreams() {
        for events in Array(streams.values) {
            let renewed = access.renewed(events.caller)
            if events.isPermitted(to: renewed) { events.caller = renewed } else { events.dismiss() }
        }
    }
}
