import CacheEngine
import Cluster
import Host
import Reactor
import Web

/// `GET /v1/prefixes?prefix=&database=`: estimates which key prefixes take up the most memory in a database.
///
/// A walk visits keys in the order of their hashes, so its first 10,000 keys are a random sample. The position at which
/// the walk stops tells what fraction of all keys the sample covers.
enum PrefixSurvey {
    static let keysMax = 10_000
    private static let stepsMax = 64
    private static let groupsMax = 20

    static let database = QueryParameter(
        "database", .integer(in: 0...DatabaseNumber.count - 1), "A Redis database, in place of this cache.")

    static let handle: APIRoute.Handler = { service, exchange, _ in
        let prefix = exchange[CacheListing.prefix] ?? []
        let number = exchange[database].map { DatabaseNumber.all[$0] }
        // Until the move of databases 1 to 7, the dashboard lists a cache under its old number.
        let database =
            DatabaseID.caches.first { service.node.live.number(of: $0) == number } ?? number?.database ?? .httpCache
        var filter = KeyFilter()
        filter.prefix = prefix
        filter.permitted = service.boundToken(of: exchange)?.keys
        filter.wantsFacts = true
        exchange.perform { [filter, node = service.node] in
            var walk = ClusterWalk(node, callerLoop: exchange.loop, in: database)
            var groups = PrefixGroups(behind: prefix)
            var bytes = 0
            while walk.position != nil, groups.count < keysMax, walk.stepCount < stepsMax, exchange.isAnswerable {
                let findings = try await walk.step(filter, WalkLimits(rows: keysMax - groups.count))
                for row in findings.rows {
                    let size = row.facts?.size ?? 0
                    let footprint = row.facts?.footprint ?? 0
                    groups.add(row.key, size: size, footprint: footprint)
                    bytes += footprint
                }
            }
            answer(exchange, groups, bytes: bytes, share: walk.position.map { share(of: database, before: $0.cursor) })
        }
    }

    private static func share(of database: DatabaseID, before cursor: ScanCursor) -> Double {
        guard database.hasOnePartition else { return max(Double(cursor.partition), 1) / Double(PartitionID.count) }
        return max(Double(cursor.hash), 1) / Double(UInt32.max)
    }

    /// `share` is the fraction of all keys that the sample covers, or nil if it covers them all.
    private static func answer(_ exchange: HTTPExchange, _ groups: PrefixGroups, bytes: Int, share: Double?) {
        func estimate(_ number: Int) -> Int { Int(min(Double(number) / (share ?? 1), 0x1p62).rounded()) }
        exchange.answer { json in
            json.member("looked", groups.count)
            json.member("isComplete", share == nil)
            json.member("bytes", estimate(bytes))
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
