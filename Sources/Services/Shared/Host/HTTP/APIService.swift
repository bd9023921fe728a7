package import Reactor
package import Web

/// The HTTP interface on one loop: finds the route of each request, checks access, calls its handler, and counts.
package final class APIService: DescribedService {
    package let node: NodeContext
    package let loop: EventLoop
    package let access: LoopAccess
    /// Set before the first request.
    package var fallback: (any HTTPFallback)?
    /// Further interfaces, each for the paths that it claims.
    package var prefixedFronts: [any HTTPFallback] = []
    private let router: Router<Int>
    /// Names besides addresses and single labels that `Host` may carry.
    private var hosts: [String] = []
    /// The handlers by route index, which saves a lookup in the route table.
    private let handlers: [RouteHandler]

    /// The handler chosen for a request.
    private enum Mode {
        case route(Int)
        case fallback
    }

    /// The required permissions, by route index.
    private let accesses: [RouteAccess]
    /// What each route takes, by route index.
    private let checks: [RequestCheck]
    /// Whether each route is a health probe. Load balancers and orchestrators may request these under any host name.
    private let isProbe: [Bool]
    /// By route index. The last one records requests that match no route.
    private let recorders: [RouteRecorder]

    init(node: NodeContext, loop: EventLoop, access: LoopAccess) {
        self.node = node
        self.access = access
        accesses = node.api.routes.map { RouteAccess($0.route.operation) }
        checks = node.api.routes.map { RequestCheck($0.route) }
        self.loop = loop
        router = node.api.router
        isProbe = node.api.routes.map { ["/livez", "/readyz"].contains($0.route.pattern) }
        handlers = node.api.routes.map(\.route.handler)
        recorders = (0...node.api.routes.count).map { _ in RouteRecorder() }
    }

    /// Names that `Host` may carry; see `HostNames`.
    func adopt(hosts: [String]) { self.hosts = hosts }

    // MARK: HTTPService

    package func admit(_ exchange: HTTPExchange) -> HTTPBodyPlan {
        switch findHandler(of: exchange) {
        case .route(let index): .collect(max: node.api.routes[index].bodyMax(node))
        case .fallback: .collect(max: fallback(of: exchange)?.bodyMax ?? 0)
        case nil: .refused
        }
    }

    package func respond(to exchange: HTTPExchange, body: Span<UInt8>) {
        // The token may have been revoked since the request's head was admitted.
        if exchange.match != nil, !access.isUnguarded, case .unauthenticated = access.caller(of: exchange) {
            exchange.match = nil
        }
        switch exchange.match.map({ handlerKind(of: $0) }) ?? findHandler(of: exchange) {
        case .route(let index): respond(to: exchange, body: body, route: index)
        case .fallback: respondByFallback(to: exchange, body: body)
        case nil: break
        }
    }

    private func respond(to exchange: HTTPExchange, body: Span<UInt8>, route index: Int) {
        let head = exchange.head
        if !head.query.isEmpty || !body.isEmpty, let problem = checks[index].problem(query: head.query, body: body) {
            return node.api.routes[index].refuse(exchange, problem)
        }
        guard setDeadline(of: exchange, route: index) else { return }
        guard case .anywhere(let handle) = handlers[index] else {
            preconditionFailure("route \(index) is the fallback's")
        }
        handle(self, exchange, body)
    }

    package func expire(_ exchange: HTTPExchange) {
        if let fallback = fallback(of: exchange) { return fallback.expire(exchange) }
        exchange.respond(
            .deadline, "The request was not answered within its deadline. It may still have taken effect.")
    }

    package func refuse(_ exchange: HTTPExchange, _ refusal: HTTPRefusal) {
        if let fallback = fallback(of: exchange) { return fallback.refuse(exchange, refusal) }
        exchange.respond(refusal)
    }

    package func recordAnswer(_ exchange: HTTPExchange, status: HTTPStatus, nanoseconds: UInt64) {
        let route = exchange.match?.route ?? recorders.count - 1
        recorders[route].record(status: status.code, nanoseconds: nanoseconds)
    }

    package func operation(of match: RouteMatch) -> Operation { node.api.routes[match.route].route.operation }

    var metrics: RequestMetrics { RequestMetrics(recorders) }

    // MARK: Finding the way

    /// Finds the handler for a request. If there is none, or the request is not allowed, responds and returns nil.
    private func findHandler(of exchange: HTTPExchange) -> Mode? {
        let head = exchange.head
        let answer = router.match(head.method, head.path)
        if case .found(let match) = answer, case .fallback = handlers[match.route] {
            guard let fallback else { preconditionFailure("route \(match.route) has no fallback") }
            exchange.match = match
            return fallback.admits(exchange, hosts: hosts) ? .fallback : nil
        }

        switch answer {
        case .found(let match):
            let isOpenProbe = isProbe[match.route] && !String(copying: head.query).contains("verbose")
            guard isOpenProbe || BrowserRules.allow(exchange, hosts: hosts) else { return nil }
            exchange.match = match
            guard access.isUnguarded || admits(exchange, to: accesses[match.route]) else { return nil }
            guard head.isWhole else {
                exchange.respond(Self.partOfABody)
                return nil
            }
            return .route(match.route)
        case .options, .methodNotAllowed, .notFound:
            if let fallback = front(claiming: head.path) {
                return fallback.admits(exchange, hosts: hosts) ? .fallback : nil
            }
            guard BrowserRules.allow(exchange, hosts: hosts) else { return nil }
            if access.isUnguarded || isOpen(head, answer) || identify(exchange) != nil {
                answerWithoutRoute(exchange, answer)
            }
            return nil
        }
    }

    private static let partOfABody = Problem(
        .badRequest, "A PUT replaces the whole value; partial updates are not supported.",
        errors: [Problem.Failure(header: "Content-Range", "Omit this header and send the whole value.")])

    /// Whether a request that matches no route may be answered without a token. True for OPTIONS, and for unsupported
    /// methods on open paths.
    private func isOpen(_ head: HTTPRequestHead, _ answer: RouteAnswer) -> Bool {
        switch answer {
        case .options: return true
        case .found, .notFound: return false
        case .methodNotAllowed:
            guard case .found(let match) = router.match(.get, head.path) else { return false }
            return accesses[match.route].roles.contains(.open)
        }
    }

    private func answerWithoutRoute(_ exchange: HTTPExchange, _ answer: RouteAnswer) {
        switch answer {
        case .found:
            preconditionFailure("a request with a route")
        case .options(let allowed):
            let response = exchange.respond(.noContent)
            response.header("Allow", allowed.description)
            response.finish()
        case .methodNotAllowed(let allowed):
            exchange.respondNotAllowed(allowed)
        case .notFound:
            exchange.respond(.noSuchRoute, "No route has this path. GET /openapi.json lists all routes.")
        }
    }

    private func handlerKind(of match: RouteMatch) -> Mode {
        if case .fallback = handlers[match.route] { .fallback } else { .route(match.route) }
    }

    /// Returns the fallback if the request is one of its own, because it has its own error format.
    private func fallback(of exchange: HTTPExchange) -> (any HTTPFallback)? {
        if let match = exchange.match {
            return if case .fallback = handlerKind(of: match) { fallback } else { nil }
        }
        let head = exchange.head
        return front(claiming: head.path)
    }

    private func front(claiming path: Span<UInt8>) -> (any HTTPFallback)? {
        for front in prefixedFronts where front.claims(path: path) { return front }
        return fallback?.claims(path: path) == true ? fallback : nil
    }

    private func respondByFallback(to exchange: HTTPExchange, body: Span<UInt8>) {
        guard let fallback = fallback(of: exchange) else { preconditionFailure("a request was admitted by no front") }
        let head = exchange.head
        if head[.xRequestTimeout] != nil {
            guard let time = requestTime(of: head) else { return fallback.refuseTimeout(of: exchange) }
            exchange.expire(after: time)
        }
        fallback.respond(to: exchange, body: body)
    }

    /// Returns the timeout: the node's, or the caller's `X-Request-Timeout` if that is shorter. Returns nil if that
    /// header is invalid.
    package func requestTime(of head: HTTPRequestHead) -> Interval? {
        let time = node.live.requestTime
        guard let text = head[.xRequestTimeout] else { return time }
        guard let asked = try? DurationText.parse(text).milliseconds, asked > 0 else { return nil }
        return min(time, .milliseconds(UInt64(asked)))
    }

    /// Applies the caller's timeout plus a long poll's `wait`. If the header is invalid, responds and returns false.
    private func setDeadline(of exchange: HTTPExchange, route index: Int) -> Bool {
        let head = exchange.head
        let wait = head.query.isEmpty ? nil : node.api.routes[index].wait
        guard wait != nil || head[.xRequestTimeout] != nil else { return true }
        guard var time = requestTime(of: head) else {
            let expected = "A duration such as 2s or 500ms."
            exchange.respond(invalid: [Problem.Failure(header: "X-Request-Timeout", expected)])
            return false
        }
        if let wait { time += wait(head.query) }
        exchange.expire(after: time)
        return true
    }
}
