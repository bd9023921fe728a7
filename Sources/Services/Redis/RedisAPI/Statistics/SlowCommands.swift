import Cluster
import Host
import Reactor
import Web

/// `GET /v1/slowlog`: the latest slow commands of all nodes.
enum SlowCommands {
    static let route = APIRoute(Route(.get, "/v1/slowlog", operation, .anywhere(list)))

    /// For each node, and for the answer.
    private static let itemsMax = 100
    private static let argumentBytesMax = 200
    /// An answer to a peer must fit into one frame, and an escaped byte takes six.
    private static let answerBytesMax = 56 << 10

    private static let list: APIRoute.Handler = { service, exchange, _ in
        guard (exchange.caller as? Token)?.hasAllKeys != false else {
            return exchange.respond(.forbidden, "This lists commands on all keys; the token is limited to some.")
        }
        exchange.perform { [node = service.node] in
            let own = items(in: await json(of: node)) ?? []
            let others = await node.askMembers(.slowCommands) { items(in: $0) }
            let latest = (own + others.answers.flatMap(\.answer)).sorted { $0.time > $1.time }.prefix(itemsMax)
            exchange.answer(.ok) { json in
                json.array("items") { json in for item in latest { json.raw(item.json.span) } }
                json.member("missing", texts: others.missing.map(\.text))
            }
        }
    }

    /// This node's items as a JSON array, which is also its answer to a peer.
    static func json(of node: NodeContext) async -> [UInt8] {
        let entries = await SlowLogCommands.gather(node).prefix(itemsMax)
        var json = JSONWriter()
        var size = 0
        json.array { json in
            for entry in entries {
                var item = JSONWriter()
                item.object { write(entry, node: node.identity.id, to: &$0) }
                size += item.span.count + 1
                guard size <= answerBytesMax else { return }
                json.raw(item.span)
            }
        }
        return json.bytes
    }

    private static func write(_ entry: SlowLogEntry, node: String, to json: inout JSONWriter) {
        let text = { (bytes: [UInt8]) in String(decoding: bytes, as: UTF8.self) }
        let key = entry.keyIndex.flatMap { $0 < entry.words.count ? entry.words[$0] : nil }
        let arguments = Array(entry.words.dropFirst().joined(separator: " ".utf8))
        json.member("time", time: WallTime(milliseconds: entry.time * 1_000))
        json.member("microseconds", number: entry.microseconds)
        json.member("command", text(entry.words.first ?? []).uppercased())
        json.member("key", orNull: key.map(text))
        json.member(
            "arguments",
            text(Array(arguments.prefix(argumentBytesMax))) + (arguments.count > argumentBytesMax ? "…" : ""))
        json.member("node", node)
    }

    /// Nil if the peer did not understand the question.
    private static func items(in answer: [UInt8]) -> [(time: String, json: [UInt8])]? {
        guard let document = try? JSONDocument(answer), var elements = document.root.elements else { return nil }
        var items: [(time: String, json: [UInt8])] = []
        while let item = elements.next() { items.append((item.member("time")?.string ?? "", [UInt8](span: item.span))) }
        return items
    }

    private static let operation = Operation(
        "listSlowCommands", "List slow Redis commands", detail: "The latest \(itemsMax) in the SLOWLOG of all nodes.",
        tag: .metrics, role: .admin, answers: [Operation.Answer(200, "The newest first.", [.json(page)])])

    private static let page = Schema.object([
        .required("items", .array(.object(item)), "The commands."),
        .required("missing", .array(.string), "Nodes that did not answer."),
    ])

    private static let item: [Schema.Member] = [
        .required("time", .formatted("date-time"), "When it ran, to the second."),
        .required("microseconds", .integer, "How long it took."),
        .required("command", .string, "Its name."),
        .required("key", .nullable(.string), "Its first key."),
        .required("arguments", .string, "The words after its name, shortened."),
        .required("node", .string, "The node of its client."),
    ]
}
