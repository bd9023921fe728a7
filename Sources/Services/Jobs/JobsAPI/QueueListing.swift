import Cluster
import Host
import JobEngine
import Reactor
import Web

/// `GET /v1/queues`: the queues of all partitions, by name.
enum QueueListing {
    static let handle: APIRoute.Handler = { service, exchange, _ in
        let call = JobExchange(service, exchange)
        let limit = exchange[JobPaging.limit] ?? JobLimits.rowsPerPageMax
        let cursor = exchange[JobPaging.cursor]
        let secret = service.node.sharedCursorSecret
        let last = cursor.flatMap { name(in: $0, secret) }
        guard cursor == nil || last != nil else {
            return exchange.respond(.badCursor, "This cursor belongs to another cluster or another list.")
        }
        call.perform { await answer(call, after: last, limit, secret) }
    }

    private static func answer(_ call: JobExchange, after last: String?, _ limit: Int, _ secret: HashSecret) async {
        let replies = await call.askEach(.queues)
        guard call.exchange.isAnswerable else { return }

        var missing = MissingPartitions()
        var found: [QueueFigures] = []
        for (partition, reply) in zip(call.jobs.partitions, replies) {
            if case .answer(.queues(let queues)) = reply {
                found += queues.filter { queue in call.permits(queue.name) && last.map { queue.name > $0 } ?? true }
            } else {
                missing.add(partition, reply)
            }
        }
        if missing.count == replies.count { return missing.refuse(call) }

        found.sort { $0.name < $1.name }
        let page = found.prefix(limit)
        call.answer { json in
            json.array("items") { json in
                for queue in page { json.object { queue.write(to: &$0, now: call.exchange.loop.now) } }
            }
            if let last = page.last, found.count > limit {
                json.member("next", cursor(of: last.name, secret))
            } else {
                json.nullMember("next")
            }
            missing.write(to: &json)
        }
    }

    /// The cursor is a keyed checksum followed by the name, both in hexadecimal.
    static func cursor(of name: String, _ secret: HashSecret) -> String {
        Hex.padded(secret.hash(name.utf8.span) >> 1) + String(decoding: Hex.encode(name.utf8.span), as: UTF8.self)
    }

    static func name(in cursor: [UInt8], _ secret: HashSecret) -> String? {
        guard let bytes = Hex.decode(cursor.span)?.dropFirst(8), !bytes.isEmpty else { return nil }
        guard let name = String(validating: bytes, as: UTF8.self), Array(self.cursor(of: name, secret).utf8) == cursor
        else { return nil }
        return name
    }
}
