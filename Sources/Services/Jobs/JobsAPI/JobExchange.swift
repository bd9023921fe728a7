import Cluster
import Host
import JobEngine
import Reactor
import Settings
import Web

/// A request about jobs while it is being answered: who asks, for how long, and how the job plane's replies look to a
/// client. Used on the loop of its connection.
struct JobExchange: Sendable {
    let exchange: HTTPExchange
    let node: NodeContext
    let jobs: JobService
    /// Milliseconds.
    let time: UInt64
    /// The caller's token, if it may not have every queue.
    private let bound: Token?

    /// Milliseconds by which the connection's deadline follows `time`. The job plane's answer says why a request is
    /// late, so it must come first.
    private static let graceTime: UInt64 = 500

    init(_ service: APIService, _ exchange: HTTPExchange) {
        self.exchange = exchange
        node = service.node
        jobs = JobService.of(service.node)
        time = service.requestTime(of: exchange.head) ?? service.node.live.requestTime
        bound = service.access.isUnguarded ? nil : Self.bound(exchange)
        exchange.expireLater(by: Self.graceTime)
    }

    /// Lets the request last `wait` milliseconds longer than usual.
    func allow(wait: UInt64) { exchange.expire(after: time + wait + Self.graceTime) }

    private static func bound(_ exchange: HTTPExchange) -> Token? {
        guard let token = exchange.caller as? Token, !token.hasAllQueues else { return nil }
        return token
    }

    /// False: `tribe dev`.
    var hasDisk: Bool { jobs.begin.dataDirectory != nil }

    // MARK: Access

    var isBound: Bool { bound != nil }

    func permits(_ queue: String) -> Bool { bound?.permits(queue: queue.utf8.span) ?? true }

    /// False after having answered that the caller may not have one of them.
    func admits(_ queues: [String]) -> Bool {
        guard let bound, let refused = queues.first(where: { !permits($0) }) else { return true }
        exchange.respond(.forbidden, "The token '\(bound.name)' is not bound to the queue '\(refused)'.")
        return false
    }

    /// Calls `body` if the caller may have the queue that the job is in. Only callers that are bound to queues make
    /// that a question.
    func admit(_ id: JobID, _ body: @escaping @Sendable () -> Void) {
        guard isBound else { return body() }
        ask(.job(id), in: home(of: id)) { answer in
            guard case .job(let details) = answer else { return unexpected(answer) }
            if admits([details.summary.queue]) { body() }
        }
    }

    // MARK: The job plane

    /// A made-up id may name a partition that does not exist. Any partition can answer that it has no such job.
    func home(of id: JobID) -> JobPartitionID {
        JobPartitionID(rawValue: UInt16(id.partition) % UInt16(node.settings.jobPartitions))
    }

    /// Calls `body` with the answer, unless that is a refusal, which the client gets.
    func run(_ command: JobCommand, in partition: JobPartitionID, _ body: @escaping @Sendable (JobAnswer) -> Void) {
        jobs.run(command, in: partition, on: exchange.loop, time: time) { take($0, body) }
    }

    /// The same for a question.
    func ask(_ query: JobQuery, in partition: JobPartitionID, _ body: @escaping @Sendable (JobAnswer) -> Void) {
        jobs.ask(query, in: partition, on: exchange.loop, time: time) { take($0, body) }
    }

    func take(_ reply: JobReply, _ body: (JobAnswer) -> Void) {
        guard exchange.isAnswerable else { return }
        if let problem = Problem(reply) { return exchange.respond(problem) }
        if case .answer(let answer) = reply { body(answer) }
    }

    /// An answer to another question than the one that was asked: a peer of another version.
    func unexpected(_ answer: JobAnswer) { exchange.respond(.unexpectedAnswer) }

    // MARK: Answers

    func answer(_ status: HTTPStatus = .ok, _ members: (inout JSONWriter) -> Void) { exchange.answer(status, members) }
}

// MARK: - Path parameters

extension JobExchange {
    /// The queue in the path; nil after having answered that it is none, or not the caller's.
    func queueInPath() -> String? {
        guard let bytes = exchange.withKey({ [UInt8](copying: $0) }) else { return nil }
        guard let name = String(validating: bytes, as: UTF8.self), JobName.isQueue(name) else {
            exchange.respond(.invalidKey, "A queue's name has \(JobName.phrase).")
            return nil
        }
        return admits([name]) ? name : nil
    }

    /// The job in the path; nil after having answered that there is none.
    func jobInPath() -> JobID? {
        guard let match = exchange.match else { preconditionFailure("a job's route without a match") }
        let head = exchange.head
        if let id = JobID(String(copying: head.path.extracting(match.parameters[0]))) { return id }
        exchange.respond(.notFound, "There is no such job.")
        return nil
    }
}

extension [UInt8] {
    fileprivate init(copying span: Span<UInt8>) {
        self.init(capacity: span.count) { output in for index in span.indices { output.append(span[index]) } }
    }
}
