import CacheEngine
import Cluster
import Host
import Reactor
import Web

/// `GET /v1/hot-keys?prefix=`: the most frequently read keys of all loops and nodes.
final class HotKeyReport: @unchecked Sendable {
    // Only the first loop touches it; other loops carry the reference back.

    typealias Completion = (_ ranking: [HotKeys.Item], _ missing: [NodeID]) -> Void

    static let itemsMax = 20

    private var items: [HotKeys.Item] = []
    private var missing: [NodeID] = []
    private var awaited: Int
    private var home = OneLoop()
    private let completion: Completion

    private init(awaited: Int, completion: @escaping Completion) {
        (self.awaited, self.completion) = (awaited, completion)
    }

    static let handle: APIRoute.Handler = { service, exchange, _ in
        let head = exchange.head
        var query = QueryFields(head.query)
        let prefix = query.bytes("prefix") ?? []
        if prefix.count > HTTPExchange.keyMax { query.fault("prefix", "At most \(HTTPExchange.keyMax) bytes.") }
        guard query.finish(exchange) else { return }
        let (node, home, permitted) = (service.node, service.loop, service.boundToken(of: exchange)?.keys)
        node.group.loops[0].executeHereOrThere {
            gather(node, prefix: prefix) { ranking, missing in
                let shown = ranking.filter { item in
                    let key = item.key
                    return permitted?.contain(key.span) ?? true
                }
                home.executeHereOrThere { answer(exchange, shown.prefix(itemsMax), missing) }
            }
        }
    }

    /// Answers `PeerQuestion.hotKeys`, on the first loop.
    static func answerPeer(_ cache: CacheDirectory, prefix: [UInt8], completion: @escaping ([UInt8]) -> Void) {
        let report = HotKeyReport(awaited: cache.shards.count) { ranking, _ in
            var writer = WireWriter()
            HotKeys.Item.write(ranking, to: &writer)
            completion(writer.bytes)
        }
        report.askShards(of: cache, prefix: prefix)
    }

    private static func gather(_ node: NodeContext, prefix: [UInt8], completion: @escaping Completion) {
        let cluster = LoopParts.of(node.group.loops[0]).nodeCluster
        let snapshot = cluster.view.snapshot
        let others = snapshot.members.filter { $0.id != snapshot.own.id }
        let report = HotKeyReport(awaited: others.count + node.cache.shards.count, completion: completion)
        for member in others {
            if member.isPresent {
                cluster.ask(member.id, .hotKeys, prefix) { report.add($0 ?? [], from: member.id) }
            } else {
                report.add([], from: member.id)
            }
        }
        report.askShards(of: node.cache, prefix: prefix)
    }

    private func askShards(of cache: CacheDirectory, prefix: [UInt8]) {
        let first = cache.shards[0].loop
        for shard in cache.shards {
            shard.loop.executeHereOrThere { [self] in
                let found = shard.assumeIsolated { $0.hotKeys }.filter { $0.key.starts(with: prefix) }
                first.executeHereOrThere { [self] in add(found) }
            }
        }
    }

    private func add(_ answer: [UInt8], from member: NodeID) {
        var reader = WireReader(answer.span)
        let found = try? HotKeys.Item.read(from: &reader)
        if found == nil { missing.append(member) }
        add(found ?? [])
    }

    private func add(_ found: [HotKeys.Item]) {
        home.assertSame()
        items += found
        awaited -= 1
        if awaited == 0 { completion(HotKeys.ranking(items), missing.sorted()) }
    }

    private static func answer(_ exchange: HTTPExchange, _ items: ArraySlice<HotKeys.Item>, _ missing: [NodeID]) {
        guard exchange.isAnswerable else { return }
        var json = JSONWriter()
        json.object { json in
            json.array("items") { json in
                for item in items {
                    json.object { json in
                        CacheListing.writeKey(item.key, to: &json)
                        json.member("reads", Int(item.reads))
                    }
                }
            }
            json.array("missing") { json in for id in missing { json.string(id.text) } }
        }
        let response = exchange.respond(.ok)
        response.jsonHeaders()
        response.finish(json: json.span)
    }
}

extension Operation {
    static let listHotKeys = Operation(
        "listHotKeys", "List the most frequently read keys",
        detail: "Counts hits on all nodes in this minute and the one before. In a busy cache the counts are estimates.",
        tag: .cache, role: .read,
        parameters: [.query("prefix", .string, "Only keys that begin with this.")],
        answers: [
            Answer(
                200, "Up to \(HotKeyReport.itemsMax) keys.",
                [
                    .json(
                        .object([
                            .required("items", .array(hotKey), "Hottest first."),
                            .required("missing", .array(.string), "Nodes that did not answer and are not included."),
                        ]))
                ])
        ])

    private static let hotKey = Schema.object([
        .optional("key", .string, "The key, if it is text."),
        .optional("key64", .string, "The key in base64, if it is not."),
        .required("reads", .integer, "Number of hits."),
    ])
}
