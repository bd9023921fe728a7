import CacheEngine
import Cluster
import Host
import Reactor
import Replication
import Web

extension CacheHandlers {
    static let tag = QueryParameter("tag", .bytes(count: 1...CacheQuery.tagLengthMax), "All entries with this tag.")
    static let prefix = QueryParameter("prefix", .bytes, "All keys that begin with this.")
    static let all = QueryParameter("all", .word(of: [("true", true)]), "Everything.", role: .admin)

    /// `DELETE /v1/cache?tag=` / `?prefix=` / `?all=true`: responds once the deletion has finished.
    static let deleteMany: APIRoute.Handler = { service, exchange, _ in
        if let token = service.boundToken(of: exchange), !mayDelete(exchange, token) {
            return exchange.respond(
                .forbidden, "\(APIService.isBound(token)) It may delete by a prefix that lies within them.")
        }
        switch (exchange[tag], exchange[prefix], exchange[all]) {
        case (let tag?, nil, nil): service.invalidate(tag, exchange)
        case (nil, let prefix?, nil) where !prefix.isEmpty: sweep(.prefix(prefix), service, exchange)
        case (nil, nil, true): sweep(.database(.httpCache), service, exchange)
        default: exchange.respond(invalid: [tag.makeError("Exactly one of tag, prefix (not empty) and all=true.")])
        }
    }

    private static func sweep(_ sweep: PartitionSweep, _ service: APIService, _ exchange: HTTPExchange) {
        exchange.perform { [node = service.node] in
            try await sweep.run(node, callerLoop: exchange.loop)
            exchange.respond(pending: [])
        }
    }

    /// Whether the token covers every key that the query would delete. A deletion by tag never qualifies, since any key
    /// may carry the tag.
    private static func mayDelete(_ exchange: HTTPExchange, _ token: Token) -> Bool {
        guard exchange[tag] == nil, exchange[all] == nil, let prefix = exchange[prefix], let keys = token.keys else {
            return false
        }
        return keys.containAll(beginningWith: prefix.span)
    }
}

extension APIService {
    /// Voids all entries with this tag on every node.
    fileprivate func invalidate(_ tag: [UInt8], _ exchange: HTTPExchange) {
        let callerLoop = loop
        let id = TagStamps.id(of: tag.span, seed: node.cache.seed)
        let time = max(requestTime(of: exchange.head) ?? node.live.requestTime, Forwarder.Limits.timeMin)
        CacheService.of(node).tell { service in
            let isTaken = service.tags.invalidate(id, time: time) { outcome in
                callerLoop.executeHereOrThere { exchange.respond(outcome) }
            }
            guard !isTaken else { return }
            callerLoop.executeHereOrThere {
                guard exchange.isAnswerable else { return }
                exchange.respond(.overloaded, "Too many tags are being invalidated.")
            }
        }
    }
}

extension HTTPExchange {
    fileprivate func respond(_ outcome: TagInvalidator.Outcome) {
        guard isAnswerable else { return }
        let doubt = "The deletion may have taken effect."
        switch outcome {
        case .done(let pending): respond(pending: pending)
        case .untrusted: respond(.deadline, "This node was paused, or its clock has jumped. \(doubt)")
        case .outside: respond(.draining, "The other nodes have excluded this one; /readyz?verbose says why. \(doubt)")
        }
    }

    /// Reports success. The `pending` members will apply the deletion once they are reachable again.
    fileprivate func respond(pending: [NodeID]) {
        answer { $0.member("pending", texts: pending.map(\.text)) }
    }
}
