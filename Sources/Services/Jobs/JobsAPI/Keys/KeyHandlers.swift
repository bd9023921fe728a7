import Host
import JobEngine
import Reactor
import Web

/// The routes for the limit keys of a queue: their figures and their overrides.
enum KeyHandlers {
    static let search = QueryParameter(
        "search", .text(max: JobLimits.nameBytesMax), "Only keys with this text, ignoring the case of A to Z.")
    static let overridden = QueryParameter("overridden", .flag, "Only keys that have an override.")
    static let limit = QueryParameter(
        "limit", .integer(in: 1...JobLimits.keysPerPageMax), "Maximum number of items per page.")

    static let list: APIRoute.Handler = { service, exchange, _ in
        let call = JobExchange(service, exchange)
        guard let queue = call.queueInPath() else { return }
        let secret = service.node.sharedCursorSecret
        let cursor = exchange[JobPaging.cursor]
        let last = cursor.flatMap { QueueListing.name(in: $0, secret) }
        guard cursor == nil || last != nil else {
            return exchange.respond(.badCursor, "This cursor belongs to another cluster or another list.")
        }

        let text = exchange[search]
        let onlyOverridden = exchange[overridden] == true
        let isByName = text != nil || onlyOverridden || last != nil
        let query = KeyQuery(
            queue: queue, isByName ? .named(after: last, text: text, onlyOverridden: onlyOverridden) : .waiting,
            limit: exchange[limit] ?? JobLimits.keysPerPageMax)
        call.ask(.keys(query), in: call.jobs.partition(of: queue)) { answer in
            guard case .keys(let page) = answer else { return call.unexpected(answer) }
            let now = call.exchange.loop.now
            call.answer { json in
                json.array("items") { json in for key in page.keys { json.object { key.write(to: &$0, now: now) } } }
                json.member("next", orNull: page.next.map { QueueListing.cursor(of: $0, secret) })
                json.member("more", page.hasMore)
            }
        }
    }

    static let get: APIRoute.Handler = { service, exchange, _ in
        let call = JobExchange(service, exchange)
        guard let (queue, key) = call.keyInPath() else { return }
        call.ask(.keys(KeyQuery(queue: queue, .one(key))), in: call.jobs.partition(of: queue)) { answer in
            guard case .keys(let page) = answer else { return call.unexpected(answer) }
            guard !page.keys.isEmpty else {
                return call.exchange.respond(.notFound, "This key has neither an unfinished job nor an override.")
            }
            respond(call, page)
        }
    }

    /// Members that the body omits keep their values, and null removes one.
    static let put: APIRoute.Handler = { service, exchange, body in
        let call = JobExchange(service, exchange)
        guard let (queue, key) = call.keyInPath(isChanged: true) else { return }
        let empty = KeyChange(queue: queue, key: key, author: exchange.authorName)
        guard let change = exchange.readJSON(body, { empty.reading(&$0) }) else { return }
        guard !change.members.isEmpty else {
            return exchange.respond(Problem(member: "", "give concurrency, rate or paused"))
        }
        run(change, call) { respond(call, $0) }
    }

    static let delete: APIRoute.Handler = { service, exchange, _ in
        let call = JobExchange(service, exchange)
        guard let (queue, key) = call.keyInPath(isChanged: true) else { return }
        run(KeyChange(queue: queue, key: key, author: exchange.authorName, KeyChange.Member.allCases), call) { _ in
            call.exchange.respond(.noContent).finish()
        }
    }

    /// The change is audited also if its client has hung up.
    private static func run(_ change: KeyChange, _ call: JobExchange, _ body: @escaping @Sendable (KeyPage) -> Void) {
        call.perform {
            let answer = try await call.run(.setKey(change), in: call.jobs.partition(of: change.queue))
            guard case .keys(let page) = answer, let key = page.keys.first else { throw Problem.unexpectedAnswer }
            if page.isChanged {
                call.node.audit("queues/" + change.queue, by: change.author) { json in
                    json.member("key", change.key)
                    json.member("changed", texts: change.members.map(\.name))
                    json.member("paused", key.override?.isPaused == true)
                    key.override?.limit.write(to: &json)
                }
            }
            if call.exchange.isAnswerable { body(page) }
        }
    }

    private static func respond(_ call: JobExchange, _ page: KeyPage) {
        call.answer { json in
            page.keys.first?.write(to: &json, now: call.exchange.loop.now)
            if page.isOrdered { json.member("ordered", true) }
            if page.isQueueNew { json.member("new", true) }
        }
    }
}

extension JobExchange {
    /// Returns the queue and the key in the path. If one is invalid or forbidden, responds with an error and returns
    /// nil.
    fileprivate func keyInPath(isChanged: Bool = false) -> (queue: String, key: String)? {
        guard let queue = queueInPath() else { return nil }
        guard let key = secondInPath, JobName.isValid(key) else {
            exchange.respond(.invalidKey, "A key has 1 to \(JobLimits.nameBytesMax) bytes without control characters.")
            return nil
        }
        guard !isChanged || !key.utf8.starts(with: KeyOverride.reservedPrefix.utf8) else {
            exchange.respond(.invalidKey, "Keys that begin with \(KeyOverride.reservedPrefix) are Tribe's own.")
            return nil
        }
        return (queue, key)
    }
}
