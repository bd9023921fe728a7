import CacheEngine
import Cluster
import Host
import Reactor
import Web

/// `GET /v1/hot-keys?prefix=`: the most frequently read keys of all loops and nodes.
enum HotKeyReport {
    static let itemsMax = 20
    static let prefix = QueryParameter(
        "prefix", .bytes(count: 0...HTTPExchange.keyMax), "Only keys that begin with this.")

    static let handle: APIRoute.Handler = { service, exchange, _ in
        let prefix = exchange[prefix] ?? []
        let node = service.node
        let permitted = service.boundToken(of: exchange)?.keys
        exchange.perform {
            let others = await node.askMembers(.hotKeys, prefix) { answer in
                var reader = WireReader(answer.span)
                return try? HotKeys.Item.read(from: &reader)
            }
            let items = await own(node, prefix: prefix) + others.answers.flatMap(\.answer)
            let shown = HotKeys.ranking(items).filter { item in
                let key = item.key
                return permitted?.contain(key.span) ?? true
            }
            answer(exchange, shown.prefix(itemsMax), others.missing)
        }
    }

    /// Returns this node's most frequently read keys, encoded as the answer to a peer's `PeerQuestion.hotKeys`.
    static func answerPeer(_ node: NodeContext, prefix: [UInt8]) async -> [UInt8] {
        var writer = WireWriter()
        HotKeys.Item.write(HotKeys.ranking(await own(node, prefix: prefix)), to: &writer)
        return writer.bytes
    }

    private static func own(_ node: NodeContext, prefix: [UInt8]) async -> [HotKeys.Item] {
        await node.loopSet.gather { await node.cache.shards[$0.index].hotKeys }.joined().filter {
            $0.key.starts(with: prefix)
        }
    }

    private static func answer(_ exchange: HTTPExchange, _ items: ArraySlice<HotKeys.Item>, _ missing: [NodeID]) {
        exchange.answer { json in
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
    }
}

extension Operation {
    static let listHotKeys = Operation(
        "listHotKeys", "List the most frequently read keys",
        detail: "Counts hits on all nodes in this minute and the one before. In a busy cache the counts are estimates.",
        tag: .cache, role: .read,
        parameters: [.query(HotKeyReport.prefix)],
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
