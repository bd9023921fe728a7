import Host
import JobEngine
import Reactor
import Settings
import Web

/// The routes for queues: their figures, their settings, and bulk operations on their jobs.
enum QueueHandlers {
    static let get: APIRoute.Handler = { service, exchange, _ in
        let call = JobExchange(service, exchange)
        guard let queue = call.queueInPath() else { return }
        call.ask(.queue(queue), in: call.jobs.partition(of: queue)) { answer(call, $0) }
    }

    static let runTimes: APIRoute.Handler = { service, exchange, _ in
        let call = JobExchange(service, exchange)
        guard let queue = call.queueInPath() else { return }
        call.ask(.runTimes(queue: queue), in: call.jobs.partition(of: queue)) { answer in
            guard case .runTimes(let types) = answer else { return call.unexpected(answer) }
            call.answer { json in json.array("items") { json in for type in types { json.object(type.write) } } }
        }
    }

    static let sequences: APIRoute.Handler = { service, exchange, _ in
        let call = JobExchange(service, exchange)
        guard let queue = call.queueInPath() else { return }
        call.ask(.sequences(queue: queue), in: call.jobs.partition(of: queue)) { answer in
            guard case .sequences(let overview) = answer else { return call.unexpected(answer) }
            call.answer(.ok, overview.write)
        }
    }

    static let delete: APIRoute.Handler = { service, exchange, _ in
        let call = JobExchange(service, exchange)
        guard let queue = call.queueInPath() else { return }
        let partition = call.jobs.partition(of: queue)
        let author = exchange.authorName
        call.perform {
            let answer = try await call.run(.deleteQueue(queue), in: partition)
            guard case .leftovers(let leftovers) = answer else { throw Problem.unexpectedAnswer }
            guard leftovers.isEmpty else { throw Problem(leftovers) }
            call.node.audit("queues/" + queue, by: author) { $0.member("deleted", true) }
            if exchange.isAnswerable { exchange.respond(.noContent).finish() }
        }
    }

    // MARK: Settings

    static let create = QueryParameter("create", .flag, "Create the queue if it does not exist, instead of 404.")

    static let pause: APIRoute.Handler = { service, exchange, _ in setPaused(JobExchange(service, exchange), true) }
    static let resume: APIRoute.Handler = { service, exchange, _ in setPaused(JobExchange(service, exchange), false) }

    private static func setPaused(_ call: JobExchange, _ isPaused: Bool) {
        guard let queue = call.queueInPath() else { return }
        configure(queue, RulesChange(), call, mayCreate: call.exchange[create] == true) { change, _, _ in
            change.isPaused = isPaused
        }
    }

    /// Fields that the body omits keep their values. For a new queue, they default to `jobs.retention`.
    static let put: APIRoute.Handler = { service, exchange, body in
        let call = JobExchange(service, exchange)
        guard let queue = call.queueInPath() else { return }
        let found = exchange.readJSON(body) { fields -> (RetentionBody?, isReset: Bool, RulesChange)? in
            let rules = RulesChange.read(&fields)
            let errors = fields.errors
            guard let value = fields.value("retention") else { return (nil, false, rules) }
            return value.isNull ? (nil, true, rules) : (RetentionBody.shape.read(value, errors), false, rules)
        }
        guard let (asked, isReset, rules) = found else { return }
        configure(queue, rules, call, mayCreate: true) { change, present, standard in
            guard asked != nil || isReset || rules.members.isEmpty else { return }
            change.retention = isReset ? standard : (asked ?? RetentionBody()).retention(over: present ?? standard)
        }
    }

    /// The response flags a queue that this has created, in case the name was misspelled. `edit` receives the queue's
    /// current retention, and that of the settings in force.
    private static func configure(
        _ queue: String, _ rules: RulesChange, _ call: JobExchange, mayCreate: Bool,
        _ edit: @escaping @Sendable (inout QueueChange, JobRetention?, JobRetention) -> Void
    ) {
        let partition = call.jobs.partition(of: queue)
        let author = call.exchange.authorName
        call.perform {
            if let url = rules.values.target?.url, let reason = await call.jobs.objection(to: [url]) {
                throw Problem(member: "/push/url", reason)
            }

            let reply = await call.askEach(.queue(queue), of: [partition])[0]
            guard case .answer(let present) = reply else { throw Problem(reply) ?? .unexpectedAnswer }
            let former: QueueFigures? = if case .queues(let queues) = present { queues.first } else { nil }
            if former == nil, !mayCreate { throw Problem(unknown: "queue", queue, among: await queueNames(call)) }
            var change = QueueChange()
            edit(&change, former?.retention, await call.jobs.defaultRetention)

            // The rules go first, because they are refused during an upgrade.
            var commands: [JobCommand] = rules.members.isEmpty ? [] : [.setRules(queue: queue, rules)]
            if change != QueueChange() { commands.append(.configure(queue: queue, change)) }
            var last = present
            for command in commands { last = try await call.run(command, in: partition) }

            if case .queues(let queues) = last, let new = queues.first {
                let changed = changedSettings(from: former, to: new, asked: rules, change)
                if !changed.isEmpty { audit(changed, of: new, queue, by: author, call.node) }
            }
            if call.exchange.isAnswerable { answer(call, last, isNew: former == nil) }
        }
    }

    /// Those that the caller may see. They only serve a suggestion, so a partition that is down gets little time.
    private static func queueNames(_ call: JobExchange) async -> [String] {
        let replies = await call.jobs.ask(call.jobs.partitions.map { (.queues, $0) }, time: call.time / 4)
        return replies.flatMap { reply -> [String] in
            guard case .answer(.queues(let queues)) = reply else { return [] }
            return queues.map(\.name).filter(call.permits)
        }
    }

    private static func changedSettings(
        from former: QueueFigures?, to new: QueueFigures, asked rules: RulesChange, _ change: QueueChange
    ) -> [String] {
        let before = former?.setup?.rules ?? QueueRules()
        let after = new.setup?.rules ?? QueueRules()
        let changes = [
            ("paused", new.isPaused != (former?.isPaused ?? false)),
            ("concurrency", after.limit.concurrency != before.limit.concurrency),
            ("rate", after.limit.rate != before.limit.rate),
            ("ordered", after.isOrdered != before.isOrdered),
            ("breaker", after.breaker != before.breaker),
            // The figures hide a target's path and the values of its headers, so setting one always counts.
            ("push", rules.values.target != nil || after.target != before.target || after.isPushed != before.isPushed),
            ("retention", change.retention != nil && new.retention != former?.retention),
        ]
        return changes.filter(\.1).map(\.0)
    }

    private static func audit(
        _ changed: [String], of new: QueueFigures, _ queue: String, by author: String, _ node: NodeContext
    ) {
        node.audit("queues/" + queue, by: author) { json in
            json.member("changed", texts: changed)
            json.member("paused", new.isPaused)
            new.setup?.rules.write(to: &json)
        }
    }

    private static func answer(_ call: JobExchange, _ answer: JobAnswer, isNew: Bool = false) {
        guard case .queues(let queues) = answer, let queue = queues.first else { return call.unexpected(answer) }
        call.perform {
            // Include the breaker's state, because a worker's token may not read the breaker directly.
            var breaker: BreakerPosition?
            if let name = queue.setup?.rules.breaker { breaker = await call.jobs.position(ofBreaker: name) }
            call.answer { json in
                queue.write(to: &json, now: call.exchange.loop.now)
                if let breaker { json.member("breakerState", breaker.rawValue) }
                if isNew { json.member("new", true) }
            }
        }
    }

    // MARK: All jobs of a queue

    static let purge: APIRoute.Handler = { service, exchange, body in
        let call = JobExchange(service, exchange)
        guard let queue = call.queueInPath() else { return }
        let states = exchange.readJSON(body, isOptional: true) { fields in
            let states: [PurgedState]? = fields.required(
                "states", .array(of: .word, countMax: PurgedState.allCases.count))
            if states == [] { fields.addError("states", "expected at least one state") }
            return states
        }
        guard let states else { return }
        call.purge(queue, states: states.map(\.state))
    }

    /// The states that can be purged: all except `leased`.
    private enum PurgedState: String, CaseIterable {
        case scheduled, ready, held, retrying, completed, dead, cancelled

        var state: JobState {
            switch self {
            case .scheduled: .scheduled
            case .ready: .ready
            case .held: .held
            case .retrying: .retrying
            case .completed: .completed
            case .dead: .dead
            case .cancelled: .cancelled
            }
        }
    }

    static let diedBy = QueryParameter("diedBy", .time, "Only jobs that had died by then, so that none runs twice.")

    static let redrive: APIRoute.Handler = { service, exchange, body in
        let call = JobExchange(service, exchange)
        guard let queue = call.queueInPath() else { return }
        let diedBy = exchange[diedBy]
        guard let asked = exchange.readJSON(body, isOptional: true, RedriveBody.read) else { return }
        guard !asked.isDryRun else { return call.countDead(in: queue, asked, diedBy: diedBy) }
        call.redrive(queue, asked, diedBy: diedBy)
    }
}

/// The body of a request to redrive dead jobs.
struct RedriveBody: Sendable {
    var type: String?
    var max = Int.max
    var isDryRun = false
    var isForced = false

    static func read(_ fields: inout JSONFields) -> RedriveBody? {
        var body = RedriveBody()
        body.type = fields.optional("filter", .object { fields in fields.optional("type", .jobName) ?? "" })
            .flatMap { $0.isEmpty ? nil : $0 }
        body.max = fields.optional("max", .integer(in: 1...1_000_000_000)) ?? body.max
        body.isDryRun = fields.optional("dryRun", .boolean) ?? false
        body.isForced = fields.optional("force", .boolean) ?? false
        return body
    }
}

struct RetentionBody: Sendable {
    var count: Int?
    var age: Interval?
    var bytes: Int?

    static let shape = JSONShape<RetentionBody>.object { fields in
        var body = RetentionBody()
        body.count = fields.optional("count", .integer(in: 0...100_000_000))
        body.age = fields.optional("age", .duration(in: JobRanges.retentionAge))
        body.bytes = fields.optional("bytes", .size(in: 0...1 << 50))
        return body
    }

    func retention(over present: JobRetention) -> JobRetention {
        JobRetention(count: count ?? present.count, age: age ?? present.age, bytes: bytes ?? present.bytes)
    }
}

extension JobRetention {
    init(_ settings: JobSettings) {
        self.init(count: settings.retentionCount, age: settings.retentionAge, bytes: settings.retentionBytes)
    }
}

extension JSONShape where Output == Int {
    /// A size in bytes, given as a number or as text with a unit.
    static func size(in range: ClosedRange<Int>) -> JSONShape {
        JSONShape { value, errors in
            let size = value.string.flatMap { try? ByteSize.parse($0.utf8.span) } ?? value.integer(as: Int.self)
            if let size, range.contains(size) { return size }
            let bounds = "\(ByteSize.render(range.lowerBound)) to \(ByteSize.render(range.upperBound))"
            errors.add(.invalidValue, at: value, "expected a size such as \"64MiB\", \(bounds), got \(value.excerpt)")
            return nil
        }
    }
}
