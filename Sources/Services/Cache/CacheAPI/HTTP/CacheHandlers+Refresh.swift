import CacheEngine
import Host
import Reactor
import Web

/// Stampede control over HTTP.
extension CacheHandlers {
    /// `GET /v1/cache/{key}?refresh=5s&wait=2s`: responds with the value if it is fresh. Otherwise one caller gets a
    /// lease to reload the value, while the other callers get the stale value, wait for the new one, or get a miss.
    static func refresh(
        _ shard: isolated CacheShard, _ exchange: HTTPExchange, _ key: Span<UInt8>, lease: Interval,
        wait: Interval
    ) {
        let now = shard.now
        var isFresh = false
        // Only this lookup counts toward the hit and miss statistics. A request that is going to wait for another
        // caller's load counts as neither.
        _ = shard.withEntry(key, allowStale: true, isCounted: wait == .zero || !shard.isAwaited(key)) { entry in
            isFresh = !entry.isStale
            if isFresh { answer(exchange, ServedEntry(entry, now: now), isShared: false, token: nil) }
        }
        guard !isFresh else { return }
        let head = exchange.head
        let waiter = WaitingExchange(exchange: exchange)
        guard let name = head[.xTribeRefresh] else {
            return shard.requestLease(key, lease: lease, wait: wait, waiter: waiter)
        }
        shard.requestLease(key, lease: lease, wait: wait, loadName: name, waiter: waiter)
    }

    fileprivate static func answer(
        _ shard: isolated CacheShard, _ exchange: HTTPExchange, _ outcome: RefreshOutcome
    ) {
        var token: LeaseToken?
        var allowStale = true
        switch outcome {
        case .granted(let granted): token = granted
        case .stale: break
        case .fresh: allowStale = false
        case .miss: return answerMiss(exchange, token: nil)
        case .overloaded:
            return exchange.respond(.overloaded, "There is no memory for more leases and waiting readers.")
        case .moved: return askElsewhere(shard, exchange)
        }
        let now = shard.now
        exchange.withKey { key in
            let isThere = shard.withEntry(key, allowStale: allowStale, isCounted: false) { entry in
                answer(exchange, ServedEntry(entry, now: now), isShared: false, token: token)
            }
            if !isThere { answerMiss(exchange, token: token) }
        }
    }

    /// Reroutes a waiting request after its key's primary has changed. The client's node asks the new primary, with the
    /// remaining wait time.
    private static func askElsewhere(_ shard: isolated CacheShard, _ exchange: HTTPExchange) {
        if exchange.isCaptured { return exchange.respond(.misdirected).finish() }
        guard let partition = exchange.withKey({ shard.partition(of: $0) }) else { return }
        let coordinator = LoopCache.of(shard.loop).coordinator
        let now = shard.loop.monotonicNow
        let time = coordinator.node.live.requestTime + exchange.waitsUntil.since(now)
        PrimaryRequest(partition: partition, action: .get, isRead: false, time: time).runOrForward(
            exchange, by: coordinator)
    }

    /// `DELETE /v1/cache/{key}/refresh`
    static func giveUp(_ shard: isolated CacheShard, _ exchange: HTTPExchange, _ key: Span<UInt8>) {
        let head = exchange.head
        guard let text = head[.xTribeRefresh] else {
            return exchange.respond(
                invalid: [Problem.Failure(header: "X-Tribe-Refresh", "Missing: the token of the lease to give up.")])
        }
        // Giving up a lease that has already ended is not an error.
        if let token = LeaseToken(text: text) {
            // A node sends `unused` to return the lease of a client that has left. No load has failed, so the other
            // clients keep waiting.
            if head.query.isEqual(to: "unused") { _ = shard.giveUp(token, key) } else { shard.failLoad(token, key) }
        }
        exchange.respond(.noContent).finish()
    }
}

/// A `?refresh=` request that waits while another caller, who holds the lease, loads the value.
private struct WaitingExchange: RefreshWaiter {
    let exchange: HTTPExchange

    var isLeaving: Bool { exchange.isClientLeaving }

    var footprint: Int { exchange.footprint }

    func whenLeaving(_ run: @escaping @Sendable () -> Void) { exchange.whenClientLeaves(run) }

    func answer(_ outcome: RefreshOutcome, on shard: isolated CacheShard) {
        guard exchange.isAnswerable else { return }
        CacheHandlers.answer(shard, exchange, outcome)
    }
}
