import Cluster
import Host
import JobEngine
import Reactor
import Settings
import Web

/// An HTTP request to the job service, with its caller and timeout. Turns the service's replies into HTTP responses.
/// Used on the connection's loop.
struct JobExchange: Sendable {
    let exchange: HTTPExchange
    let node: NodeContext
    let jobs: JobService
    /// The request's timeout.
    let time: Interval
    /// The caller's token, if it is restricted to some queues.
    private let bound: Token?

    /// The connection's deadline is this long after `time`. The job service must time out first, because its reply
    /// explains why the request is late.
    private static let graceTime = Interval.milliseconds(500)

    init(_ service: APIService, _ exchange: HTTPExchange) {
        self.exchange = exchange
        node = service.node
        jobs = JobService.of(service.node)
        time = service.requestTime(of: exchange.head) ?? service.node.live.requestTime
        bound = service.access.isUnguarded ? nil : Self.bound(exchange)
        exchange.expireLater(by: Self.graceTime)
    }

    /// Extends the request's usual deadline by `wait`.
    func allow(wait: Interval) { exchange.expire(after: time + wait + Self.graceTime) }

    private static func bound(_ exchange: HTTPExchange) -> Token? {
        guard let token = exchange.caller as? Token, !token.hasAllQueues else { return nil }
        return token
    }

    /// False under `tribe dev`, which keeps jobs in memory.
    var hasDisk: Bool { jobs.begin.dataDirectory != nil }

    // MARK: Access

    var isBound: Bool { bound != nil }

    func permits(_ queue: String) -> Bool { bound?.permits(queue: queue.utf8.span) ?? true }

    /// Checks that the caller may use all these queues. Otherwise responds with 403 and returns false.
    func admits(_ queues: [String]) -> Bool {
        guard let bound, let refused = queues.first(where: { !permits($0) }) else { return true }
        exchange.respond(.forbidden, "The token '\(bound.name)' is not bound to the queue '\(refused)'.")
        return false
    }

    /// Calls `body` if the caller may use the job's queue. The job is looked up only if the token is bound to queues.
    func admit(_ id: JobID, _ body: @escaping @Sendable () -> Void) {
        guard isBound else { return body() }
        ask(.job(id), in: jobPartition(of: id)) { answer in
            guard case .job(let details) = answer else { return unexpected(answer) }
            if admits([details.summary.queue]) { body() }
        }
    }

    // MARK: The job plane

    /// A made-up id may name a partition that does not exist. Any partition can answer that it has no such job.
    func jobPartition(of id: JobID) -> JobPartitionID {
        JobPartitionID(rawValue: UInt16(id.partition) % UInt16(node.settings.jobPartitions))
    }

    /// Runs a command and calls `body` with the answer. Refusals and failures go straight to the client instead.
    func run(_ command: JobCommand, in partition: JobPartitionID, _ body: @escaping @Sendable (JobAnswer) -> Void) {
        jobs.run(command, in: partition, on: exchange.loop, time: time) { unwrapReply($0, body) }
    }

    /// Like `run`, but for a query.
    func ask(_ query: JobQuery, in partition: JobPartitionID, _ body: @escaping @Sendable (JobAnswer) -> Void) {
        jobs.ask(query, in: partition, on: exchange.loop, time: time) { unwrapReply($0, body) }
    }

    func unwrapReply(_ reply: JobReply, _ body: (JobAnswer) -> Void) {
        guard exchange.isAnswerable else { return }
        if let problem = Problem(reply) { return exchange.respond(problem) }
        if case .answer(let answer) = reply { body(answer) }
    }

    /// Reports an answer that does not match the request, which a peer running another version may send.
    func unexpected(_ answer: JobAnswer) { exchange.respond(.unexpectedAnswer) }

    // MARK: Answers

    func answer(_ status: HTTPStatus = .ok, _ members: (inout JSONWriter) -> Void) { exchange.answer(status, members) }
}

// MARK: - Path parameters

extension JobExchange {
    /// Returns the queue named in the path. If it is invalid or forbidden, responds with an error and returns nil.
    func queueInPath() -> String? {
        guard let bytes = exchange.withKey({ [UInt8](copying: $0) }) else { return nil }
        guard let name = String(validating: bytes, as: UTF8.self), JobName.isQueue(name) else {
            exchange.respond(.invalidKey, "A queue's name has \(JobName.phrase).")
            return nil
        }
        return admits([name]) ? name : nil
    }

    /// The path's second parameter, or nil if it is not percent-encoded text.
    var secondInPath: String? {
        guard let match = exchange.match else { return nil }
        let head = exchange.head
        var bytes: [UInt8] = []
        let raw = head.path.extracting(match.parameters[1])
        guard (try? PercentCoding.decode(segment: raw, appendingTo: &bytes)) != nil else { return nil }
        return String(validating: bytes, as: UTF8.self)
    }

    /// Returns the job id in the path. If it is malformed, responds with 404 and returns nil.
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
