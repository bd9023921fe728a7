import CacheEngine
import Cluster
import Reactor
import Web

/// The handlers of the cache routes. A request about one key runs on the loop that owns the key.
enum CacheHandlers {}

extension CacheHandlers {
    /// `GET /v1/cache/{key}`
    static func get(_ shard: isolated CacheShard, _ exchange: HTTPExchange, _ key: Span<UInt8>) {
        let head = exchange.head
        guard !head.query.isEmpty else { return answerFresh(shard.keyspace, exchange, key) }
        let query = CacheQuery(head.query, allowed: [.consistency, .refresh, .wait])
        guard query.errors.isEmpty else { return exchange.respond(invalid: query.errors) }
        guard let lease = query.refresh else { return answerFresh(shard.keyspace, exchange, key) }
        guard BrowserRules.allowChange(exchange) else { return }
        let now = shard.loop.monotonicNow
        if exchange.waitsUntil == .zero { exchange.waitsUntil = now + query.wait }
        let wait = exchange.waitsUntil.since(now)
        CacheHandlers.refresh(shard, exchange, key, lease: lease, wait: wait)
    }

    /// Responds with the fresh value, or with a miss. Call on the shard's loop.
    static func answerFresh(_ keyspace: ShardKeyspace, _ exchange: HTTPExchange, _ key: Span<UInt8>) {
        let now = keyspace.now
        let isHit = keyspace.withEntry(key) { entry in
            answer(exchange, ServedEntry(entry, now: now), isShared: true, token: nil)
        }
        if !isHit { answerMiss(exchange, token: nil) }
    }

    /// Answers `?refresh=` if the value is fresh and so needs no lease. Otherwise returns false, without responding or
    /// counting a miss.
    static func answerIfFresh(_ keyspace: ShardKeyspace, _ exchange: HTTPExchange, _ key: Span<UInt8>) -> Bool {
        let now = keyspace.now
        return keyspace.withEntry(key, countsMiss: false) { entry in
            answer(exchange, ServedEntry(entry, now: now), isShared: false, token: nil)
        }
    }

    /// Responds with the entry, or with 304 if the client already has it. `token` is a refresh lease to send along.
    static func answer(_ exchange: HTTPExchange, _ entry: borrowing ServedEntry, isShared: Bool, token: LeaseToken?) {
        guard !entry.isStructure else { return exchange.respond(CacheError.wrongKind) }
        let head = exchange.head
        let version = entry.version
        let now = entry.now
        // `If-Match` is evaluated before `If-None-Match` (RFC 9110 §13.2.2).
        if token == nil, head[.ifMatch] != nil, !meetsIfMatch(exchange, version) { return }
        if token == nil, let list = head[.ifNoneMatch], matches(list, version) {
            let response = exchange.respond(.notModified)
            writeValidators(response, version, entry.expiresAt, now: now, isShared: isShared)
            return response.finish()
        }
        let response = exchange.respond(.ok)
        writeValidators(response, version, entry.expiresAt, now: now, isShared: isShared)
        writeToken(token, to: response)
        response.headers("X-Content-Type-Options: nosniff\r\nContent-Security-Policy: sandbox\r\n")
        let type = entry.contentType
        if type.isEmpty {
            response.headers("Content-Type: application/octet-stream\r\n")
        } else {
            response.header("Content-Type", type)
        }
        let encoding = entry.contentEncoding
        if !encoding.isEmpty { response.header("Content-Encoding", encoding) }
        if let blob = entry.blob {
            response.finish(body: blob)
        } else {
            response.finish(body: entry.value)
        }
    }

    private static func writeValidators(
        _ response: borrowing HTTPResponse, _ version: Version, _ expiresAt: UInt64, now: UInt64, isShared: Bool
    ) {
        response.header("ETag", version.entityTag.span)
        if isShared {
            response.headers("Cache-Control: private, no-cache\r\nCache-Status: tribe; hit")
        } else {
            response.headers("Cache-Control: no-store\r\nCache-Status: tribe; hit")
        }
        if expiresAt != 0 { writeTTL(to: response.output, expiresAt: expiresAt, now: now) }
        response.headers("\r\n")
    }

    /// Writes the `ttl` parameter of `Cache-Status`: the seconds of freshness left, negative for a stale value (RFC
    /// 9211 §2.3).
    private static func writeTTL(to output: OutputBuffer, expiresAt: UInt64, now: UInt64) {
        let seconds = secondsLeft(until: expiresAt, now: now)
        output.append(seconds < 0 ? "; ttl=-" : "; ttl=")
        output.append(decimal: abs(seconds))
    }

    /// The whole seconds left, rounded down. The result is negative as soon as the value is stale.
    static func secondsLeft(until expiresAt: UInt64, now: UInt64) -> Int {
        guard now >= expiresAt else { return Int((expiresAt - now) / 1_000) }
        return -max(Int((now - expiresAt + 999) / 1_000), 1)
    }

    static func writeTag(_ version: Version, to output: OutputBuffer) {
        output.append(version.entityTag.span)
    }

    /// Checks `If-Match`. If the header is malformed or does not match, responds with an error and returns false.
    private static func meetsIfMatch(_ exchange: HTTPExchange, _ version: Version) -> Bool {
        var errors: [Problem.Failure] = []
        let wanted = readIfMatch(exchange.head, &errors)
        guard errors.isEmpty else {
            exchange.respond(invalid: errors)
            return false
        }
        guard let wanted, !wanted.matches(version) else { return true }
        answerFailedCondition(exchange, current: version)
        return false
    }

    /// Whether the `If-None-Match` list matches `version`. A malformed list matches nothing, so the client gets the
    /// value.
    private static func matches(_ list: Span<UInt8>, _ version: Version) -> Bool {
        (try? EntityTags(list, comparison: .weak).matches(version)) ?? false
    }

    static func writeToken(_ token: LeaseToken?, to response: borrowing HTTPResponse) {
        guard let text = token?.text else { return }
        response.header("X-Tribe-Refresh", text.span)
    }

    static func answerMiss(_ exchange: HTTPExchange, token: LeaseToken?) {
        exchange.respond(.notFound, "The cache has no fresh value under this key.") { response in
            response.headers("Cache-Status: tribe; fwd=miss\r\n")
            writeToken(token, to: response)
        }
    }
}
