import CacheEngine
import Host
import Reactor
import Web

/// An action on one key. It is an enum rather than a closure, because passing an enum to another loop costs nothing.
enum KeyedAction: Sendable {
    case get, put, delete, touch, increment, giveUpRefresh

    /// The route handler for this action. None of these closures captures anything, so loops that call them do not
    /// contend for a reference count.
    var handler: APIRoute.Handler {
        switch self {
        case .get: { LoopCache.of($0.loop).respond(to: $1, body: $2, .get) }
        case .put: { LoopCache.of($0.loop).respond(to: $1, body: $2, .put) }
        case .delete: { LoopCache.of($0.loop).respond(to: $1, body: $2, .delete) }
        case .touch: { LoopCache.of($0.loop).respond(to: $1, body: $2, .touch) }
        case .increment: { LoopCache.of($0.loop).respond(to: $1, body: $2, .increment) }
        case .giveUpRefresh: { LoopCache.of($0.loop).respond(to: $1, body: $2, .giveUpRefresh) }
        }
    }

    /// See `Work.needsContents`. A conditional PUT may take a lock.
    func needsContents(_ exchange: HTTPExchange) -> Bool {
        guard self == .put else { return self == .increment }
        let head = exchange.head
        return head[.ifNoneMatch] != nil
    }

    func answer(
        _ exchange: HTTPExchange, _ key: Span<UInt8>, _ body: Span<UInt8>,
        on shard: isolated CacheShard, _ node: NodeContext
    ) {
        switch self {
        case .get: CacheHandlers.get(shard, exchange, key)
        case .put: CacheHandlers.put(shard, node, exchange, key, body)
        case .delete: CacheHandlers.delete(shard, node, exchange, key)
        case .touch: CacheHandlers.touch(shard, node, exchange, key, body)
        case .increment: CacheHandlers.increment(shard, node, exchange, key, body)
        case .giveUpRefresh: CacheHandlers.giveUp(shard, exchange, key)
        }
    }
}

extension KeyedAction {
    /// Runs the action with the request body stored in `exchange`, and responds. Call on the shard's loop.
    func answer(_ exchange: HTTPExchange, on shard: CacheShard, _ node: NodeContext) {
        shard.assumeIsolated { shard in
            let body = exchange.body
            exchange.withKey { key in
                if let body {
                    answer(exchange, key, body.span, on: shard, node)
                } else {
                    answer(exchange, key, Span(), on: shard, node)
                }
            }
        }
    }

    var isChange: Bool {
        switch self {
        case .get, .giveUpRefresh: false
        case .put, .delete, .touch, .increment: true
        }
    }
}

extension API {
    /// Returns the request's single-key action, or nil if it has none. Sets `exchange.match`, which locates the key.
    func keyedAction(of exchange: HTTPExchange) -> KeyedAction? {
        let head = exchange.head
        guard case .found(let match) = router.match(head.method, head.path),
            let action = CacheService.keyedRoutes.first(where: { $0.route === routes[match.route] })?.action
        else { return nil }
        exchange.match = match
        return action
    }
}
