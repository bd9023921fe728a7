package import Reactor
package import Web

/// The permissions that a route requires, taken from the route table.
struct RouteAccess: Sendable {
    let roles: Roles
    private let showsValue: Bool
    /// The demands of a request without a query.
    private let plain: [Roles]
    /// Parameters that demand other roles, in place of `roles`.
    private let parameters: [(name: [UInt8], roles: Roles)]

    init(_ operation: Operation) {
        roles = operation.role
        showsValue = operation.showsValue
        plain = showsValue && roles != .read ? [roles, .read] : [roles]
        parameters = operation.parameters.compactMap { parameter in
            guard let role = parameter.role, parameter.place == .query else { return nil }
            return (Array(parameter.name.utf8), role)
        }
    }

    /// The roles required for a request with `query`. The caller needs one role from each element.
    func demands(_ query: Span<UInt8>) -> [Roles] {
        guard !parameters.isEmpty, !query.isEmpty else { return plain }
        var found: [Roles] = []
        var pairs = QueryPairs(query)
        while let pair = pairs.nextPair() {
            for parameter in parameters
            where PercentCoding.query(query.extracting(pair.name), spells: parameter.name.span) {
                found.append(parameter.roles)
            }
        }
        return found.isEmpty ? plain : showsValue ? found + [.read] : found
    }
}

extension APIService {
    /// Checks that the caller has the route's roles. Returns false if it has responded with a refusal.
    func admits(_ exchange: HTTPExchange, to access: RouteAccess) -> Bool {
        let head = exchange.head
        let demands = access.demands(head.query)
        guard demands.contains(where: { !$0.contains(.open) }) else { return true }
        guard let token = identify(exchange) else { return false }
        for demanded in demands where !token.roles.satisfy(demanded) {
            exchange.respond(.forbidden, Self.lacks(token, demanded))
            return false
        }
        return true
    }

    /// Authenticates a request and counts it against its token's rate limit. If the token is missing, invalid or over
    /// its limit, responds and returns nil.
    func identify(_ exchange: HTTPExchange) -> Token? {
        switch access.requester(of: exchange) {
        case .token(let token):
            exchange.caller = token
            guard let wait = token.limiter?.acquire(now: EventLoop.nanoseconds) else { return token }
            respondLimited(exchange, token, wait)
        case .missing:
            exchange.respond(.unauthorized, "Send a token in the header Authorization: Bearer TOKEN.")
        case .wrong:
            exchange.respond(.unauthorized, "The token is not valid.")
        case .unsure:
            exchange.respond(.noQuorum, LoopAccess.unsureText)
        case .tooMany(let seconds):
            let detail = "More than \(FailedLogins.perWindowMax) logins from this address have failed in a minute."
            exchange.respond(Problem(.tooManyRequests, detail, retryAfter: Int(seconds)))
        }
        return nil
    }

    private func respondLimited(_ exchange: HTTPExchange, _ token: Token, _ wait: UInt64) {
        let detail = "The token '\(token.name)' has reached its rate limit."
        exchange.respond(Problem(.tooManyRequests, detail, retryAfter: Self.seconds(wait)))
    }

    /// Whole seconds, rounded up.
    package static func seconds(_ nanoseconds: UInt64) -> Int { Int((nanoseconds + 999_999_999) / 1_000_000_000) }

    package static func lacks(_ token: Token, _ demanded: Roles) -> String {
        let names = demanded.names.joined(separator: " or ")
        return "This needs the role \(names), which the token '\(token.name)' does not have."
    }

    package static func isBound(_ token: Token) -> String { "The token '\(token.name)' is bound to other keys." }

    /// The token of an admitted request, if that is bound to some keys.
    package func boundToken(of exchange: HTTPExchange) -> Token? {
        guard !access.isUnguarded, let token = exchange.caller as? Token, !token.hasAllKeys else { return nil }
        return token
    }
}
