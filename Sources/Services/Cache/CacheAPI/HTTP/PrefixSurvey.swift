import CacheEngine
import Cluster
import Host
import Reactor
import Web

/// `GET /v1/prefixes?prefix=`: which keys fill the cache.
///
/// Walks visit keys in the order of their hashes, so the first 10,000 are a random sample. The position at which the
/// walk stops tells how large a share of all keys that is.
enum PrefixSurvey {
    static let keysMax = 10_000
    private static let stepsMax = 64
    private static let groupsMax = 20

    static let handle: APIRoute.Handler = { service, exchange, _ in
        let head = exchange.head
        var query = QueryFields(head.query)
        let prefix = query.bytes("prefix") ?? []
        guard query.finish(exchange) else { return }
        var filter = KeyFilter()
        filter.prefix = prefix
        filter.permitted = service.boundToken(of: exchange)?.keys
        filter.wantsFacts = true
        exchange.perform { [filter, node = service.node] in
            var (walk, groups) = (ClusterWalk(node, home: exchange.loop), PrefixGroups(behind: prefix))
            while walk.position != nil, groups.count < keysMax, walk.stepCount < stepsMax, exchange.isAnswerable {
                let findings = try await walk.step(filter, WalkLimits(rows: keysMax - groups.count))
                for row in findings.rows { groups.add(row.key, size: row.facts?.size ?? 0) }
            }
            answer(exchange, groups, upTo: walk.position)
        }
    }

    private static func answer(_ exchange: HTTPExchange, _ groups: PrefixGroups, upTo position: KeyspacePosition?) {
        let share = position.map { max(Double($0.cursor.partition), 1) / Double(PartitionID.count) } ?? 1
        func estimate(_ number: Int) -> Int { Int((Double(number) / share).rounded()) }
        exchange.answer { json in
            json.member("looked", groups.count)
            json.member("isComplete", position == nil)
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
    }
}
