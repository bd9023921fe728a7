package import Reactor

/// A second HTTP interface on the same port, with its own access rules and error format. It gets the routes marked
/// `.fallback`, and every path that it claims and no route has. Used on its loop.
package protocol HTTPFallback: AnyObject {
    /// The largest request body, in bytes.
    var bodyMax: Int { get }

    func claims(path: Span<UInt8>) -> Bool

    /// Returns false if it has responded with a refusal. `hosts` are the names that `Host` may carry.
    func admits(_ exchange: HTTPExchange, hosts: [String]) -> Bool

    func respond(to exchange: HTTPExchange, body: Span<UInt8>)

    /// Responds to a request whose `X-Request-Timeout` is not a duration.
    func refuseTimeout(of exchange: HTTPExchange)

    /// Responds to a request that has passed its deadline.
    func expire(_ exchange: HTTPExchange)

    func refuse(_ exchange: HTTPExchange, _ refusal: HTTPRefusal)
}
