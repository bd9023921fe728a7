import CacheEngine
import Cluster
import Host
import Reactor
import RedisCommands
import Settings
import Web

/// The Upstash-compatible REST interface on one loop: the commands of the table over HTTP, as Upstash's clients send
/// them.
///
/// This front differs from the API under `/v1`: its requests are commands, given in the path or as JSON; a GET may
/// write; and every error is `{"error":"…"}`. So `APIService` calls it before applying the rules of the other routes,
/// for every request that the route table assigns to it or does not know.
///
/// A command whose keys are on this loop is answered synchronously, using reusable buffers. The executor runs all
/// others, while the exchange stays on its loop.
final class UpstashFront: HTTPFallback, @unchecked Sendable {
    // Used on its loop only; other threads at most carry the reference back to it.

    let executor: CommandExecutor
    let access: LoopAccess
    /// Whether this front offers each command, by table index.
    let isOffered: [Bool]
    var reader: UpstashReader
    private let binder = KeyBinder()
    /// Reused for every response.
    var writer = JSONWriter()
    /// The open event streams, and the timer that keeps their connections from looking idle.
    var streams: [SubscriberID: UpstashEvents] = [:]
    var heartbeat: LoopTimer?
    /// The prefix of this node's sync tokens.
    let syncTokenPrefix: [UInt8]

    init(executor: CommandExecutor, access: LoopAccess) {
        self.executor = executor
        self.access = access
        isOffered = executor.table.commands.map(Self.isOffered)
        reader = UpstashReader(
            bodyMax: UpstashLimits.bodyMaxCeiling, budget: executor.cache.account)
        syncTokenPrefix = Array(executor.node.identity.uid.text.utf8.prefix(8))
    }

    var node: NodeContext { executor.node }

    /// The size limit of a response's strings: a Redis client's limit on unread output, or one value if that is larger.
    var answerMax: Int { max(node.live.outputMax, executor.cache.account.valueMax) + UpstashLimits.uncharged }
}

/// The forms of a request. Event streams use `path`.
enum UpstashForm: Sendable {
    /// `POST /` with one command as a JSON array.
    case command
    /// `/pipeline` with an array of commands, which run in order.
    case pipeline
    /// `/multi-exec` with an array of commands, which run as a transaction.
    case transaction
    /// `/{command}/{argument}/…`
    case path
}

enum UpstashLimits {
    /// Commands of a pipeline or transaction.
    static let commandsMax = 100_000
    /// A pipeline yields the loop after this many commands.
    static let commandsPerTurnMax = 1_000
    /// A pipeline also yields after this many nanoseconds.
    static let turnMax: UInt64 = 1_000_000
    /// The maximum number of a pipeline's commands in flight at other loops and nodes.
    static let commandsInFlightMax = 128
    /// A word from this size on is stored without another copy.
    static let blobMin = 16 << 10
    /// An answer from this size on is charged to the memory budget until it is sent.
    static let uncharged = 64 << 10
    /// A rendering buffer larger than this is not kept for the next answer.
    static let reusedBufferMax = 256 << 10
    /// The time between the keepalive comments of an event stream.
    static let heartbeatInterval = Interval.seconds(15)
    /// The highest allowed `upstashBodyMax`, which is the size of the largest possible value.
    static let bodyMaxCeiling = NodeSettings.valueMaxCeiling
}

// MARK: - Requests for this front

extension UpstashFront {
    var bodyMax: Int { node.live.upstashBodyMax }

    func claims(path: Span<UInt8>) -> Bool { form(ofPath: path) != nil }

    /// Classifies a request for this front. Its only path without a first segment is `POST /`.
    private func form(of head: HTTPRequestHead) -> UpstashForm { form(ofPath: head.path) ?? .command }

    /// Classifies a path that no other route matches. Returns nil if it does not belong to this front.
    private func form(ofPath path: Span<UInt8>) -> UpstashForm? {
        let start = UpstashPath.prefixCount(of: path)
        guard start > 0 else { return form(ofCommandPath: path) }
        return path.count <= start + 1 ? .command : form(ofCommandPath: path.extracting(start..<path.count)) ?? .path
    }

    private func form(ofCommandPath path: Span<UInt8>) -> UpstashForm? {
        guard path.count > 1, path[0] == UInt8(ascii: "/") else { return nil }
        let end = path.firstIndex(of: UInt8(ascii: "/"), from: 1)
        let first = path.extracting(1..<(end ?? path.count))
        if end == nil {
            if first.isEqual(to: "pipeline") { return .pipeline }
            if first.isEqual(to: "multi-exec") { return .transaction }
        }
        return executor.table.index(of: first) == nil ? nil : .path
    }

    /// Checks the request's method, origin and token. Responds with an error and returns false if it is not allowed.
    func admits(_ exchange: HTTPExchange, hosts: [String]) -> Bool {
        let head = exchange.head
        guard head.method != .options else { return refuseMethod(exchange) }
        let isChange = form(of: head) != .path || !head.method.isSafe || !isReadOnly(head)
        if let refusal = BrowserRules.refusal(of: head, hosts: hosts, isChange: isChange) {
            answerError(exchange, HTTPStatus(refusal.code.entry.status), "ERR \(refusal.detail)")
            return false
        }
        guard isAuthorized(exchange) else { return false }
        guard head.isWhole else {
            answerError(exchange, HTTPStatus(400), "ERR Content-Range: a part of a value cannot be stored alone")
            return false
        }
        switch head.method {
        case .get, .head, .post, .put: return true
        case .delete, .patch, .options: return refuseMethod(exchange)
        }
    }

    private func refuseMethod(_ exchange: HTTPExchange) -> Bool {
        answerError(exchange, HTTPStatus(405), "ERR method not allowed: use GET, HEAD, POST or PUT") {
            $0.headers("Allow: GET, HEAD, POST, PUT\r\n")
        }
        return false
    }

    /// Whether the command that was read may change anything. One that is unknown gets its own error.
    private var isChange: Bool {
        let list = reader.words
        return (try? executor.table.resolve(list.arguments))?.mayChangeNode ?? false
    }

    /// Whether the path's command is read-only. Scripts never count, because they may run for long.
    private func isReadOnly(_ head: HTTPRequestHead) -> Bool {
        guard let index = executor.table.index(of: head.firstSegment) else { return false }
        return executor.table.plans[index].has(.readonly) && !executor.table.commands[index].isScript
    }
}

// MARK: - Requests

extension UpstashFront {
    func respond(to exchange: HTTPExchange, body: Span<UInt8>) {
        do throws(CommandError) {
            let format = try UpstashFormat(exchange.head)
            let database = try database(of: exchange)
            let form = form(of: exchange.head)
            if form != .path, refusesAsLink(exchange) { return }
            switch form {
            case .command:
                try reader.readCommand(body)
                run(exchange, format, in: database)
            case .path:
                if try openEvents(exchange) { return }
                let head = exchange.head
                try reader.readPath(head.commandPath, query: head.query, body: body, blob: exchange.body)
                if exchange.head.method.isSafe, !isReadOnly(exchange.head), isChange, refusesAsLink(exchange) { return }
                run(exchange, format, in: database)
            case .pipeline:
                guard !executor.cache.account.owesTooMuch else { throw .outOfMemory }
                let batch = try reader.readBatch(body)
                countCalls(batch, of: exchange, in: database)
                UpstashPipeline(batch, exchange, format, in: database, front: self).runCommands()
            case .transaction:
                let batch = try reader.readTransaction(body)
                countCalls(batch, of: exchange, in: database)
                runTransaction(batch, exchange, format, in: database)
            }
        } catch {
            answerError(exchange, error)
        }
    }

    /// The database that the URL names, or else the default of the caller's token.
    private func database(of exchange: HTTPExchange) throws(CommandError) -> DatabaseID {
        guard !executor.node.live.hasOldData else { throw .loading }
        let head = exchange.head
        let number = try UpstashPath.database(in: head.path) ?? caller(of: exchange).database
        guard !node.live.awaitsMove(number.database) else { throw .moving }
        return number.database
    }

    /// Runs the command whose words were read.
    private func run(_ exchange: HTTPExchange, _ format: UpstashFormat, in database: DatabaseID) {
        let list = reader.words
        let arguments = list.arguments
        if isCounted(exchange) { countCall(arguments, in: database) }
        if arguments.count == 2, !database.hasOnePartition, let index = executor.table.index(of: arguments[0]),
            executor.table.plans[index].kind == .get, format != .resp2, !executor.redis.pubsub.hasMonitors,
            isHere(arguments[1]),
            access.isUnguarded
                || caller(of: exchange).refusal(of: executor.table.commands[index], arguments, in: database) == nil
        {
            return binder.withWords(arguments, keyAt: 1, in: database) { answerValue(of: $0[1], exchange, format) }
        }

        let requester = Requester(requestContext(takingOver: exchange), database: database)
        switch tryAtOnce(arguments, exchange, requester) {
        case .reply(let reply, let mayWrite):
            answer(exchange, reply.atUpstash(to: arguments), format, mayWrite: mayWrite)
        case .later(let command):
            let mustStore = arguments.isPlainDocumentSet
            executor.run(command, list, requester) { [self] reply in
                let reply = mustStore ? reply.orMissingParent : reply
                noteDone(command, reply, in: database)
                if case .error(let error) = reply {
                    return answerError(exchange, error, under: requester.requestContext)
                }
                answer(exchange, reply, format, mayWrite: command.mayWrite)
            }
        }
    }

    /// Runs `batch` as a transaction.
    private func runTransaction(
        _ batch: ArgumentBatch, _ exchange: HTTPExchange, _ format: UpstashFormat, in database: DatabaseID
    ) {
        let requestContext = requestContext(takingOver: exchange)
        let caller = requestContext.caller
        var commands: [QueuedCommand] = []
        commands.reserveCapacity(batch.count)
        for index in 0..<batch.count {
            do throws(CommandError) {
                let arguments = batch[index]
                let command = try resolve(arguments, in: database)
                if let refusal = caller.refusal(of: command, arguments, in: database) { throw refusal }
                if index > 0, let refusal = charge(caller) { throw refusal }
                _ = try executor.place(of: command.keys.indexes(in: arguments), in: arguments)
                commands.append(QueuedCommand(command: command, list: ArgumentList(arguments), database: database))
            } catch {
                return answerError(exchange, error.isRefusalOfAccess ? error : .aborted(because: error))
            }
        }

        let queued = commands
        let mayWrite = queued.contains(where: \.command.mayWrite)
        if let refusal = requestContext.refusal(mayWrite: mayWrite, at: executor) {
            return answerError(exchange, refusal)
        }
        var requester = Requester(requestContext, database: database)
        requester.weightMax = answerMax
        executor.transact(queued, [], requester) { [self] outcome, _ in
            switch outcome {
            case .done(let replies, let charge):
                // The answer is charged by itself.
                charge.lower(to: 0)
                for queued in queued { showToMonitors(queued.command, queued.list.arguments, exchange, in: database) }
                for (queued, reply) in zip(queued, replies) { noteDone(queued.command, reply, in: database) }
                for case .error in replies where requestContext.isExpired(at: executor) { return expire(exchange) }
                // Upstash's documentation says that transactions are answered in JSON, whatever the requested format.
                let shown = zip(queued, replies).map { $1.atUpstash(to: $0.list.arguments) }
                answer(exchange, list: shown, format == .resp2 ? .text : format, mayWrite: mayWrite)
            case .refused(let error): answerError(exchange, error, under: requestContext)
            case .watchedKeyChanged: preconditionFailure("no key was watched")
            }
        }
    }
}

// MARK: - Errors raised by the server

extension UpstashFront {
    func refuseTimeout(of exchange: HTTPExchange) {
        answerError(exchange, HTTPStatus(422), "ERR X-Request-Timeout must be a duration such as 2s or 500ms")
    }

    func expire(_ exchange: HTTPExchange) { answerTimeout(exchange, .outcomeUnknown) }

    /// A request that fails after its deadline gets 503, whether its command or its exchange notices first.
    private func answerError(_ exchange: HTTPExchange, _ error: CommandError, under requestContext: RequestContext) {
        guard requestContext.isExpired(at: executor) else { return answerError(exchange, error) }
        answerTimeout(exchange, error)
    }

    private func answerTimeout(_ exchange: HTTPExchange, _ error: CommandError) {
        countError(error, of: exchange)
        answerError(exchange, HTTPStatus(503), error.text) { $0.headers("Retry-After: 1\r\n") }
    }

    func refuse(_ exchange: HTTPExchange, _ refusal: HTTPRefusal) {
        switch refusal {
        case .bodyTooLarge:
            answerError(exchange, .bodyTooLarge)
        case .beyondMemory:
            answerError(exchange, HTTPStatus(503), CommandError.outOfMemory.text) { $0.headers("Retry-After: 1\r\n") }
        case .overloaded, .tooManyConnections:
            answerError(exchange, HTTPStatus(503), CommandError.outOfMemory.text) { $0.headers("Retry-After: 1\r\n") }
        case .plainText:
            answerError(exchange, HTTPStatus(400), "ERR TLS is required on this port: use https://")
        case .publicAddress:
            answerError(exchange, HTTPStatus(400), "ERR " + HTTPRefusal.publicAddressText)
        case .headerTooSlow, .bodyTooSlow:
            answerError(exchange, HTTPStatus(408), "ERR the request arrived too slowly")
        case .fault(let failure):
            answerError(exchange, HTTPStatus(UInt16(failure.status)), "ERR \(failure.detail)")
        }
    }
}
