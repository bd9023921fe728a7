import CacheEngine
package import Cluster
package import Host
package import Reactor
import Web

/// The cache on one loop: its shard, its replicas, and the way of an HTTP request about one key. Used on its loop.
package final class LoopCache: LoopPart {
    let api: APIService
    let node: NodeContext
    let loop: EventLoop
    let cache: CacheDirectory
    let shard: CacheShard
    let keyspace: ShardKeyspace
    /// Nil if this node has no replicas.
    let replicas: ReplicaHost?
    /// Nil if this node has no replicas. Set before the first request.
    package var coordinator: Coordinator?

    init(_ parts: LoopParts, replication: NodeReplication?) {
        (api, node, loop) = (parts.api, parts.node, parts.loop)
        cache = node.cache
        shard = cache.shards[loop.index]
        keyspace = shard.lendKeyspace()
        let replicated = replication?.connect(loop)
        replicas = replicated?.0
        coordinator = replicated?.1
    }

    static func of(_ loop: EventLoop) -> LoopCache { LoopParts.of(loop)[LoopCache.self] }

    /// See `ReplicaHost.whenStored`.
    package static func whenStored(
        in database: DatabaseID, on loop: EventLoop, bytes: Int, _ effect: @escaping () -> Void
    ) {
        guard let replicas = of(loop).replicas else { return effect() }
        replicas.whenStored(in: database, bytes: bytes, effect)
    }

    package func add(to reading: inout LoopReading) {
        reading.keys += shard.assumeIsolated { $0.statistics.entries }
        guard loop.index == 0 else { return }
        reading.memoryUsed += cache.account.used
        reading.memoryBudget += cache.account.budget
    }

    /// Handles a request whose first path parameter is a key: here if this loop owns it, else on the loop that does.
    func respond(to exchange: HTTPExchange, body: Span<UInt8>, _ action: KeyedAction) {
        if let coordinator { return respond(to: exchange, body: body, atPrimaryOfKey: action, coordinator) }
        let (node, head) = (node, exchange.head)
        let isPlainGet = action == .get && head.query.isEmpty
        let token = api.boundToken(of: exchange)
        let place = exchange.withKey { key in
            if let token, !token.permits(key: key) { return KeyPlace.forbidden }
            let owner = cache.loopIndex(of: key)
            guard owner == loop.index else { return KeyPlace.elsewhere(owner) }
            guard !keyspace.isReserved(key) else { return .reserved }
            if isPlainGet {
                CacheHandlers.answerFresh(keyspace, exchange, key)
            } else {
                shard.assumeIsolated { shard in action.answer(exchange, key, body, on: shard, node) }
            }
            return .here
        }
        switch place {
        case .here, nil:
            break
        case .forbidden:
            if let token { exchange.respond(.forbidden, APIService.isBound(token)) }
        case .reserved:
            guard exchange.keepBody(body) else { return }
            shard.assumeIsolated { Self.answer(exchange, action, on: $0, node) }
        case .elsewhere(let owner):
            let shard = cache.shards[owner]
            exchange.lend(to: shard.loop, body: body) { exchange in
                shard.assumeIsolated { Self.answer(exchange, action, on: $0, node) }
            }
        }
    }

    private enum KeyPlace {
        case here, reserved, forbidden
        case elsewhere(Int)
    }

    /// Answers with the body that the exchange has kept, once no command over several loops has the key reserved.
    private static func answer(
        _ exchange: HTTPExchange, _ action: KeyedAction, on shard: isolated CacheShard, _ node: NodeContext
    ) {
        guard let partition = exchange.withKey({ shard.partition(of: $0) }) else { return }
        shard.whenFree([partition]) { shard in
            if exchange.isAnswerable { action.answer(exchange, on: shard, node) }
        }
    }
}
