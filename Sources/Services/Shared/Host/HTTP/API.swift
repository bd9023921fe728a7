package import Reactor
import Settings
package import Web

/// One row of the route table, with its handler.
package final class APIRoute: Sendable {
    package typealias Handler = @Sendable (APIService, HTTPExchange, _ body: Span<UInt8>) -> Void

    package let route: Route<RouteHandler>
    /// The largest body that this route accepts, in bytes. The default only allows for a body sent by mistake.
    let bodyMax: @Sendable (NodeContext) -> Int
    /// Reads from the query how much time a long poll adds to the deadline. Nil if the route never waits.
    let wait: (@Sendable (_ query: Span<UInt8>) -> Interval)?
    /// Answers a request that `RequestCheck` refuses.
    let refuse: @Sendable (HTTPExchange, Problem) -> Void

    /// A route that takes no body reads up to this many bytes of one, so that it can say what is wrong.
    package static let unusedBodyMax = 64 << 10
    package static let batchBodyMax = 16 << 20

    package init(
        _ route: Route<RouteHandler>,
        bodyMax: @escaping @Sendable (NodeContext) -> Int = { _ in APIRoute.unusedBodyMax },
        wait: (@Sendable (_ query: Span<UInt8>) -> Interval)? = nil,
        refuse: @escaping @Sendable (HTTPExchange, Problem) -> Void = { $0.respond($1) }
    ) {
        self.route = route
        self.wait = wait
        self.bodyMax = bodyMax
        self.refuse = refuse
    }
}

/// How a route's requests are handled.
package enum RouteHandler: Sendable {
    /// Called on the loop of the connection.
    case anywhere(APIRoute.Handler)
    /// The loop's `HTTPFallback` checks and answers the request by its own rules.
    case fallback
}

/// The HTTP interface: its table, and the router and the OpenAPI document that are made from it.
package struct API: Sendable {
    package let routes: [APIRoute]
    package let router: Router<Int>
    /// Sent by reference, from every loop.
    package let document: Blob

    package init(routes: [APIRoute]) throws(RouterError) {
        self.routes = routes
        router = try Router(
            routes.enumerated().map { ($0.element.route.method, $0.element.route.pattern, $0.offset) })
        let document = try OpenAPIDocument(title: "Tribe", version: TribeVersion.text, routes: routes.map(\.route))
        self.document = Blob(copying: (document.bytes + [UInt8(ascii: "\n")]).span)
    }
}
