import CacheAPI
import CacheEngine
import Cluster
import Host
import Reactor
import RedisCommands
import Web

// Which commands this front offers, and how one is begun.

extension UpstashFront {
    /// The result of starting a command.
    enum Step {
        case reply(Reply, mayWrite: Bool = false)
        /// It has to ask another loop, or to wait: the executor runs it.
        case later(Command)
    }

    /// Runs a command if this loop can do so at once. `isBehindWrites` means that earlier writes of the same request
    /// are in flight, and may change its keys.
    func tryAtOnce(
        _ arguments: Arguments, _ exchange: HTTPExchange, _ requester: Requester, isBehindWrites: Bool = false
    )
        -> Step
    {
        do throws(CommandError) {
            let database = requester.database
            let command = try resolve(arguments, in: database)
            if let refusal = requester.caller.refusal(of: command, arguments, in: database) { throw refusal }
            if let refusal = requester.requestContext.refusal(mayWrite: command.mayWrite, at: executor) {
                throw refusal
            }
            showToMonitors(command, arguments, exchange, in: database)
            guard let reply = executor.replyAtOnce(command, arguments, requester, mayUseKeys: !isBehindWrites) else {
                return .later(command)
            }
            if command.isMeasured { executor.loop.refreshTime() }
            noteDone(command, reply, in: database)
            return .reply(reply, mayWrite: command.mayWrite)
        } catch {
            return .reply(.error(error))
        }
    }

    /// Shows a command to all monitors.
    func showToMonitors(_ command: Command, _ arguments: Arguments, _ exchange: HTTPExchange, in database: DatabaseID) {
        guard executor.redis.pubsub.hasMonitors else { return }
        let address = exchange.peerAddress?.description ?? ""
        PubSubHub.of(executor.loop).showToMonitors(command, arguments, from: address, in: database)
    }

    /// Whether this loop may read `key` now, in any database that is a cache.
    func isHere(_ key: Span<UInt8>) -> Bool {
        guard key.count <= CacheKey.lengthMax, !DatabaseID.isReserved(key), !executor.keyspace.isReserved(key) else {
            return false
        }
        guard executor.hasOneLoop || executor.cache.loopIndex(of: key) == executor.loop.index else { return false }
        return executor.coordinator.mayRead(executor.shard.partition(of: key))
    }

    /// Returns the command that `arguments` call. Throws if this front does not offer it, or the call is invalid.
    func resolve(_ arguments: Arguments, in database: DatabaseID) throws(CommandError) -> Command {
        guard arguments.count > 0 else { throw .emptyCommand }
        guard let index = executor.table.index(of: arguments[0]), isOffered[index] else {
            throw .notAvailable(arguments[0])
        }
        let command = try CommandTable.resolve(executor.table.commands[index], arguments)
        guard Self.isOffered(command) else { throw .notAvailable(arguments[0]) }
        let wordMax = executor.cache.account.valueMax
        if arguments.byteCount > wordMax, (0..<arguments.count).contains(where: { arguments[$0].count > wordMax }) {
            throw .stringTooLong
        }

        guard command.target(of: arguments)?.database ?? database == database else {
            throw .noSuchDatabase
        }
        if let refusal = executor.refusal(of: command, arguments, in: database) { throw refusal }
        executor.noteIfClusterWouldRefuse(command, arguments, in: database)
        return command
    }

    /// Connection commands are not offered, since no session outlives its request. A blocking command gets one try.
    static func isOffered(_ command: Command) -> Bool {
        if case .control = command.handler { return false }
        return command.flags.isDisjoint(with: [.connection, .noREST])
    }

    /// Records a command's refusal, if any, and advances the sync token after a write.
    @inline(__always)
    func noteDone(_ command: Command, _ reply: Reply, in database: DatabaseID) {
        if case .error(let error) = reply { executor.noteRefusal(error, of: command, in: database) }
        if command.mayWrite { executor.redis.countUpstashWrite() }
    }
}

// MARK: - Statistics

extension UpstashFront {
    /// The dashboard's own commands are no traffic of an application. Only its page may send an `Origin`.
    func isCounted(_ exchange: HTTPExchange) -> Bool { exchange.head.count(of: .origin) == 0 }

    /// Counts a command where it arrives, together with those of the Redis protocol.
    func countCall(_ arguments: Arguments, in database: DatabaseID) {
        guard arguments.count > 0, let command = try? executor.table.resolve(arguments) else {
            return executor.noteUnknown(arguments, in: database)
        }
        executor.part.resp.count(executor.table.row(of: command))
    }

    /// Counts an error by its code when it is answered. By then its command is not known.
    func countError(_ error: CommandError, of exchange: HTTPExchange) {
        if exchange.isAnswerable, isCounted(exchange) { executor.statistics.countRejection(error, of: nil) }
    }

    func countCalls(_ batch: ArgumentBatch, of exchange: HTTPExchange, in database: DatabaseID) {
        guard isCounted(exchange) else { return }
        for index in 0..<batch.count { countCall(batch[index], in: database) }
    }
}

/// The errors that only this front has, in Upstash's words.
extension CommandError {
    static let emptyCommand = CommandError("ERR empty command")
    static let unreadableCommand = CommandError("ERR failed to parse command")
    static let unreadablePipeline = CommandError("ERR failed to parse pipeline request")
    static let badArgument = CommandError(
        "ERR an argument is null, an array or an object. JavaScript sends undefined and NaN as null")
    static let emptyPipeline = CommandError("ERR empty pipeline request")
    static let bodyTooLarge = CommandError("ERR max request size exceeded")
    static let answerTooLarge = CommandError("ERR max response size exceeded")
    static let tooManyCommands = CommandError(
        "ERR max pipeline size exceeded: a request has at most \(UpstashLimits.commandsMax) commands")

    /// `name` as it was sent, up to 128 bytes.
    static func notAvailable(_ name: Span<UInt8>) -> CommandError {
        CommandError("ERR Command is not available: '\(String(copying: name.extracting(first: min(name.count, 128))))'")
    }

    static func aborted(because error: CommandError) -> CommandError {
        CommandError("EXECABORT Transaction discarded because of: \(error.text)")
    }
}
