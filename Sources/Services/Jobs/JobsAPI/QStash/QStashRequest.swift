import JobEngine
import Reactor
import Web

/// One request to the QStash front, and the routing to its handler.
struct QStashRequest: Sendable {
    typealias Answer = (status: HTTPStatus, json: [UInt8])

    let call: JobExchange
    let method: HTTPMethod
    let headers: [PushTarget.Header]
    let body: [UInt8]
    let arrivedAt: MonotonicTime
    /// The decoded query parameters. A name may appear more than once.
    let query: [(name: String, value: String)]
    /// The path after `/v2/`, split at each slash and not decoded.
    private let segments: [String]
    private let rawQuery: String

    init(_ call: JobExchange, body: [UInt8]) {
        let head = call.exchange.head
        self.call = call
        self.body = body
        arrivedAt = call.exchange.loop.monotonicNow
        method = head.method
        rawQuery = String(copying: head.query)
        headers = (0..<head.fieldCount).map {
            PushTarget.Header(String(copying: head.name(at: $0)), String(copying: head.value(at: $0)))
        }
        segments = String(copying: head.path).split(separator: "/", omittingEmptySubsequences: false).dropFirst(2)
            .map(String.init)
        query = rawQuery.split(separator: "&").map { pair in
            let name = pair.prefix { $0 != "=" }
            return (Self.decoded(name), Self.decoded(pair.dropFirst(name.count + 1)))
        }
    }

    private static func decoded(_ text: Substring) -> String {
        var bytes: [UInt8] = []
        let isValid = (try? PercentCoding.decode(query: Array(text.utf8).span, appendingTo: &bytes)) != nil
        return isValid ? String(decoding: bytes, as: UTF8.self) : String(text)
    }

    /// The rest of the path and the query, exactly as received, because the signature covers them.
    private func destination(from segment: Int) -> String {
        segments.dropFirst(segment).joined(separator: "/") + (rawQuery.isEmpty ? "" : "?" + rawQuery)
    }

    func answer() async throws -> Answer {
        let words = segments.filter { !$0.isEmpty }
        let id = words.dropFirst().first ?? ""
        let action = words.dropFirst(2).joined(separator: "/")
        let isSwitch = action == "pause" || action == "resume"
        switch (method, segments[0], words.count) {
        case (.post, "publish", _): return try await publish(to: destination(from: 1), queue: nil)
        case (.post, "enqueue", 2...): return try await publish(to: destination(from: 2), queue: id)
        case (.post, "batch", 1): return try await publishBatch()
        case (.get, "messages", 2): return Self.object(try await message(id).write)
        case (.delete, "messages", 1): return try await cancelMany()
        case (.delete, "messages", 2): return try await cancel(id)
        case (.post, "messages", 3) where action == "retry": return try await runNow(id)
        case (.post, "queues", 1): return try await putQueue()
        case (.post, "queues", 3) where isSwitch: return try await setQueue(id, isPaused: action == "pause")
        case (.get, "queues", 1): return try await listQueues()
        case (.get, "queues", 2): return Self.object(try await requireQueue(id).writeForQStash)
        case (.delete, "queues", 2): return try await deleteQueue(id)
        case (.post, "schedules", 3) where isSwitch && !id.hasSuffix(":"), (.patch, "schedules", 3) where isSwitch:
            return try await changeSchedule(id, .setPaused(action == "pause"))
        case (.post, "schedules", _): return try await putSchedule(to: destination(from: 1))
        case (.get, "schedules", 1): return try await listSchedules()
        case (.get, "schedules", 2): return try await getSchedule(id)
        case (.delete, "schedules", 2): return try await changeSchedule(id, .delete)
        case (.get, "dlq", 1): return try await listDead()
        case (.get, "dlq", 2): return Self.object(try await deadMessage(id).writeAsDead)
        case (.delete, "dlq", 1): return try await deleteDead()
        case (.delete, "dlq", 2): return try await removeDead([try await deadMessage(id)])
        case (.post, "dlq", 2) where id == "retry": return try await retryDead()
        case (.post, "dlq", 3) where id == "retry": return try await retryDead(action)
        case (.get, "events", 1): return try await listEvents(as: ["events"])
        case (.get, "logs", 1): return try await listEvents(as: ["logs", "events"])
        case (.get, "flowControl", 2): return try await flowControl(Self.decoded(id[...]))
        case (.get, "globalParallelism", 1): return try await globalParallelism()
        case (.get, "keys", 1): return try await keys()
        case (_, "flowControl", _): throw Problem.notBuilt("controls for flow-control keys")
        case (_, "keys", _): throw Problem.notBuilt("rotation by request (edit jobs.push.keysFile)")
        case (_, "topics", _): throw Problem.notBuilt("URL groups")
        case (_, "workflows", _), (_, "wait", _), (_, "notify", _), (_, "waiters", _):
            throw Problem.noWorkflows
        // The SDK takes 404 to mean that a message has been delivered.
        default: throw Problem.notBuilt("this route")
        }
    }

    static func object(_ members: (inout JSONWriter) -> Void) -> Answer {
        var json = JSONWriter()
        json.object(members)
        return (.ok, json.bytes)
    }

    static func list<Item>(_ items: [Item], _ members: (Item, inout JSONWriter) -> Void) -> Answer {
        var json = JSONWriter()
        json.array { json in for item in items { json.object { members(item, &$0) } } }
        return (.ok, json.bytes)
    }

    static let done = object { _ in }

    func json() throws -> JSONDocument {
        do throws(JSONError) {
            return try JSONDocument(body, limits: JSONLimits(bytesMax: body.count + 1))
        } catch {
            throw Problem.invalid("The body is not valid JSON: \(error)")
        }
    }

    func requireAccess(to queue: String) throws {
        guard call.permits(queue) else { throw Problem(.forbidden, "The token is not bound to the queue '\(queue)'.") }
    }

    private func keys() async throws -> Answer {
        guard let texts = await call.jobs.pushKeys?.texts else {
            throw Problem(.notFound, "There are no keys: set jobs.push.keysFile.")
        }
        return Self.object { json in
            json.member("current", texts[0])
            json.member("next", texts[texts.count - 1])
        }
    }
}

/// How QStash's names map to Tribe's.
enum QStashName {
    static let type = "qstash"
    /// For messages that are published without a queue.
    static let commonQueue = "qstash"
    static let label = "label:"
    static let schedule = "schedule:"

    static func queue(_ name: String?) throws -> String {
        try name.map { "qstash:" + (try checked($0, "queue")) } ?? commonQueue
    }

    /// Nil for the common queue, and for those that are not QStash's.
    static func name(ofQueue queue: String) -> String? { queue.hasPrefix("qstash:") ? String(queue.dropFirst(7)) : nil }

    static func checked(_ name: String, _ noun: String) throws -> String {
        guard (1...ScheduleName.idBytesMax).contains(name.utf8.count),
            name.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || "._-".contains($0)) })
        else { throw Problem.invalid("The name of a \(noun) has only letters, digits, dots, hyphens and underscores.") }
        return name
    }

    /// The rules that a queue gets with its first message.
    static func rules(of queue: String) -> QueueRules {
        var rules = QueueRules()
        rules.takesMessages = true
        rules.isOrdered = queue != commonQueue
        rules.limit.concurrency = queue == commonQueue ? 500 : 1
        return rules
    }

    static func text(of id: JobID) -> String { "msg_\(id)" }

    static func id(_ text: String) -> JobID? { text.hasPrefix("msg_") ? JobID(String(text.dropFirst(4))) : nil }
}
