import CacheEngine
import Cluster
import Host
import Reactor
import Web

/// `GET /v1/prefixes?prefix=`: which keys fill the cache.
///
/// Walks visit keys in the order of their hashes, so the first 10,000 are a random sample. The position at which the
/// walk stops tells how large a share of all keys that is. Used on the loop of the request.
final class PrefixSurvey: @unchecked Sendable {
    // Only the home loop touches it; other loops carry the reference back.

    static let keysMax = 10_000
    private static let stepsMax = 64
    private static let groupsMax = 20

    private let node: NodeContext
    private let exchange: HTTPExchange
    private let filter: KeyFilter
    private let walk: any EntryWalk
    private var groups: PrefixGroups

    static let handle: APIRoute.Handler = { service, exchange, _ in
        let head = exchange.head
        var query = QueryFields(head.query)
        let prefix = query.bytes("prefix") ?? []
        guard query.finish(exchange) else { return }
        var filter = KeyFilter()
        filter.prefix = prefix
        filter.permitted = service.boundToken(of: exchange)?.keys
        filter.wantsFacts = true
        PrefixSurvey(service.node, exchange, filter).step()
    }

    private init(_ node: NodeContext, _ exchange: HTTPExchange, _ filter: KeyFilter) {
        (self.node, self.exchange, self.filter) = (node, exchange, filter)
        groups = PrefixGroups(behind: filter.prefix)
        walk = node.walk(home: exchange.loop, isOrdered: true, entriesMax: 1_024)
    }

    private func step() {
        exchange.loop.assertInLoop()
        walk.step(filter, WalkLimits(rows: Self.keysMax - groups.count)) { [self] result in
            guard exchange.isAnswerable else { return }
            switch result {
            case .failure(let fault): exchange.respond(Problem(fault))
            case .success(let findings):
                for row in findings.rows { groups.add(row.key, size: row.facts?.size ?? 0) }
                let isEnough = groups.count >= Self.keysMax || walk.stepCount == Self.stepsMax
                if walk.position == nil || isEnough { answer() } else { step() }
            }
        }
    }

    /// The share of all keys that the walk has covered.
    private var share: Double {
        guard let position = walk.position else { return 1 }
        let loops = walk is KeyspaceWalk ? node.cache.shards.count : 1
        let partitions = position.loop * PartitionID.count + position.cursor.partition
        return max(Double(partitions), 1) / Double(loops * PartitionID.count)
    }

    private func answer() {
        let share = share
        func estimate(_ number: Int) -> Int { Int((Double(number) / share).rounded()) }
        var json = JSONWriter(capacity: 4_096)
        json.object { json in
            json.member("looked", groups.count)
            json.member("isComplete", walk.position == nil)
            json.array("groups") { json in
                for group in groups.top(Self.groupsMax) {
                    json.object { json in
                        json.member("prefix", String(decoding: group.prefix, as: UTF8.self))
                        json.member("isKey", group.isKey)
                        json.member("keys", group.isKey ? group.keys : estimate(group.keys))
                        json.member("bytes", group.isKey ? group.bytes : estimate(group.bytes))
                    }
                }
            }
            json.array("largest") { json in
                for item in groups.largest {
                    json.object { json in
                        CacheListing.writeKey(item.key, to: &json)
                        json.member("size", item.size)
                    }
                }
            }
        }
        let response = exchange.respond(.ok)
        response.jsonHeaders()
        response.finish(json: json.span)
    }
}
