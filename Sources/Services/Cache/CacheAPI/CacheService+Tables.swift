import CacheEngine
package import Host
import Reactor
package import Settings
import Web

// The routes and settings that the cache adds to the node.
extension CacheService {
    package static let routes: [APIRoute] = keyedRoutes.map(\.route) + otherRoutes

    /// The routes that act on a single key. They are listed separately because another node may forward such a request,
    /// and `keyedAction(of:)` then looks up its action here.
    static let keyedRoutes: [(action: KeyedAction, route: APIRoute)] = [
        keyed(.get, .get, "/v1/cache/{key}", .getCacheEntry, wait: longPoll),
        keyed(.put, .put, "/v1/cache/{key}", .putCacheEntry) { $0.cache.account.valueMax },
        keyed(.delete, .delete, "/v1/cache/{key}", .deleteCacheEntry),
        keyed(.touch, .post, "/v1/cache/{key}/touch", .touchCacheEntry),
        keyed(.increment, .post, "/v1/cache/{key}/increment", .incrementCacheEntry),
        keyed(.giveUpRefresh, .delete, "/v1/cache/{key}/refresh", .giveUpCacheRefresh),
    ]

    private static func keyed(
        _ action: KeyedAction, _ method: HTTPMethod, _ pattern: String, _ operation: Operation,
        bodyMax: @escaping @Sendable (NodeContext) -> Int = { _ in APIRoute.unusedBodyMax },
        wait: (@Sendable (_ query: Span<UInt8>) -> Interval)? = nil
    ) -> (action: KeyedAction, route: APIRoute) {
        let route = Route<RouteHandler>(method, pattern, operation, guarded(action.handler))
        let names = operation.parameters.compactMap { CacheQuery.Name(rawValue: $0.name) }
        return (action, APIRoute(route, bodyMax: bodyMax, wait: wait, refuse: { refuse($0, $1, allowed: names) }))
    }

    /// Refuses requests while the cache has old data, which they could change.
    @inline(__always)
    private static func guarded(_ handle: @escaping APIRoute.Handler) -> RouteHandler {
        .anywhere { service, exchange, body in
            if service.node.live.hasOldData {
                exchange.respond(Problem.oldData)
            } else {
                handle(service, exchange, body)
            }
        }
    }

    /// Adds the errors of the values, which only `CacheQuery` reads, so that one answer names them all.
    private static func refuse(_ exchange: HTTPExchange, _ problem: Problem, allowed: [CacheQuery.Name]) {
        let head = exchange.head
        let named = problem.errors.map(\.place)
        let more = CacheQuery(head.query, allowed: allowed).errors.filter { !named.contains($0.place) }
        exchange.respond(more.isEmpty ? problem : Problem(invalid: problem.errors + more))
    }

    private static func longPoll(_ query: Span<UInt8>) -> Interval {
        CacheQuery.mayHave("wait", in: query) ? CacheQuery(query, allowed: CacheQuery.Name.allCases).wait : .zero
    }

    private static let otherRoutes: [APIRoute] = [
        APIRoute(Route(.post, "/v1/cache/batch", .runCacheBatch, guarded(CacheBatch.handle))) { _ in
            APIRoute.batchBodyMax
        },
        APIRoute(Route(.get, "/v1/cache", .listCacheKeys, guarded(CacheListing.handle))),
        APIRoute(Route(.get, "/v1/prefixes", .surveyPrefixes, guarded(PrefixSurvey.handle))),
        APIRoute(Route(.get, "/v1/hot-keys", .listHotKeys, guarded(HotKeyReport.handle))),
        APIRoute(Route(.delete, "/v1/cache", .invalidateCache, guarded(CacheHandlers.deleteMany))),
    ]

    package static let settings: [Setting] = [
        Setting(
            "cache.memory", \.memory, .size(NodeSettings.memoryMin...NodeSettings.memoryMax, share: true), .live,
            default: "25% of the machine's or control group's memory",
            "Memory for the cache, overhead included: a size, or a share such as `50%`. A running node can raise it to "
                + "1.9 times its first value, or to 975MiB if that is more."),
        Setting(
            "cache.eviction", \.eviction, .word([("evict", .evict), ("refuse", .refuse)]), .live,
            "What happens when the cache is full: evict the entries that are read least, or refuse new ones."),
        Setting(
            "cache.valueMax", \.valueMax, .size(1...NodeSettings.valueMaxCeiling), .live,
            "Largest value. At most 64MiB with a settings file, since values travel between nodes."),
    ]
}
