import CacheEngine
import Cluster
import Host
import Reactor
import RedisCommands
import Web

// Transactions, and the dispatch of other commands that change the connection's state.

extension RESPConnection {
    func breakTransaction() {
        session.transaction?.isBroken = true
    }

    /// Rejects a command with invalid arguments. An invalid EXEC also discards the transaction.
    func refuse(_ command: Command, _ error: CommandError) {
        guard command.name == "exec" else {
            return reject(error, executor.table.row(of: command))
        }
        session.transaction = nil
        session.watched = WatchedKeys()
        let reason = error.text.hasPrefix("ERR ") ? String(error.text.dropFirst(4)) : error.text
        let aborted = CommandError("EXECABORT Transaction discarded because of: \(reason)")
        reject(aborted, executor.table.row(of: command))
        updateMode()
    }

    func queue(_ command: Command, _ row: Int, _ arguments: Arguments) -> Bool {
        let queued = QueuedCommand(command: command, list: ArgumentList(arguments), database: session.nextDatabase)
        do throws(CommandError) {
            // The caller must not change during a transaction. With a tokens file, a queued AUTH would change it.
            let mayChangeCaller = command.flags.contains(.noAuth) && !server.access.isUnguarded
            guard !command.flags.contains(.noMulti), !mayChangeCaller else {
                throw CommandError("ERR Command not allowed inside a transaction")
            }
            _ = try executor.place(of: command.keys.indexes(in: arguments), in: arguments)
            try executor.checkQueueing(executor.bind(queued, session.caller), watched: session.watched.keys.first)
            if command.name == "select" { try select(arguments) }
            try session.transaction?.append(queued)
            replyInTurn { $0.simple("QUEUED") }
        } catch {
            if session.watched.keys.isEmpty {
                executor.noteRefusal(error, of: command, in: queued.database)
            } else if session.transaction?.isBroken == false {
                executor.noteRefusal(error, afterWatchIn: queued.database)
            }
            reject(error, row)
        }
        return true
    }

    /// While an EXEC is under way, the OK and QUEUED before it are of no use, and can share a write with its reply.
    /// Output of any other length has earlier replies, which should not wait.
    func keepAcknowledgements(of queuedCount: Int) {
        let byteCount = "+OK\r\n".utf8.count + queuedCount * "+QUEUED\r\n".utf8.count
        if order.isPending || flow.isWaiting, connection.output.remaining == byteCount {
            connection.skipFlushAfterInput()
        }
    }

    func runControlCommand(_ control: ControlCommand, _ call: CommandCall, _ arguments: Arguments) {
        do throws(CommandError) {
            switch control {
            case .multi: try begin()
            case .exec: try execute(arguments, row: call.row)
            case .discard: try discard()
            case .watch: try watch(arguments)
            case .quit:
                replyInTurn { $0.ok() }
                end()
            case .subscribe: try subscribe(arguments, as: .channel)
            case .psubscribe: try subscribe(arguments, as: .pattern)
            case .unsubscribe: try unsubscribe(arguments, from: .channel)
            case .punsubscribe: try unsubscribe(arguments, from: .pattern)
            case .ssubscribe: try subscribe(arguments, as: .shardChannel)
            case .sunsubscribe: try unsubscribe(arguments, from: .shardChannel)
            case .monitor: try monitor()
            case .hello: try hello(arguments)
            case .reset: reset()
            case .clientReply: try setReplyMode(arguments)
            }
        } catch {
            server.statistics.countFailure(error, of: call.row)
            replyInTurn { $0.error(error.text) }
        }

        if call.startedAt != 0 { noteTime(call.row, nanoseconds: EventLoop.nanoseconds - call.startedAt, arguments) }
        updateMode()
    }

    func updateMode() { mode = SessionMode(of: session, awaitsMove: server.node.live.awaitsMove(session.database)) }

    private func begin() throws(CommandError) {
        guard session.transaction == nil else { throw CommandError("ERR MULTI calls can not be nested") }
        session.transaction = OpenTransaction(budget: server.budget)
        replyInTurn { $0.ok() }
    }

    private func discard() throws(CommandError) {
        guard session.transaction != nil else { throw CommandError("ERR DISCARD without MULTI") }
        session.transaction = nil
        session.watched = WatchedKeys()
        replyInTurn { $0.ok() }
    }

    private func execute(_ arguments: Arguments, row: Int) throws(CommandError) {
        guard let transaction = session.transaction else { throw CommandError("ERR EXEC without MULTI") }
        let watched = session.watched.keys
        let isBroken = transaction.isBroken || session.watched.isIncomplete
        session.transaction = nil
        session.watched = WatchedKeys()
        let exec = server.executor.redis.pubsub.hasMonitors ? ArgumentList(arguments) : nil
        // The client's permissions may have changed since it queued the commands.
        guard !isBroken, session.caller.mayRun(transaction.commands) else {
            showToMonitors([], exec: exec, isDone: false)
            throw .execAborted
        }
        let hasEffects = transaction.commands.haveEffects
        guard !refusesForAge(mayWrite: transaction.commands.contains(where: \.command.mayWrite), row: row),
            !refusesAfterLoading(hasEffects: hasEffects, row: row)
        else { return showToMonitors([], exec: exec, isDone: false) }

        if hasEffects { burst.noteWrite() }
        wait { connection in
            connection.executor.transact(transaction.commands, watched, Requester(connection.session)) {
                outcome, times in
                let isDone = if case .done = outcome { true } else { false }
                connection.showToMonitors(transaction.commands, exec: exec, isDone: isDone)
                switch outcome {
                case .done(let replies, let charge):
                    connection.recordTransaction(transaction.commands, replies, times: times)
                    connection.answerAwaited { writer in
                        connection.replyCharge.takeOver(charge)
                        writer.write(.array(replies))
                    }
                case .watchedKeyChanged: connection.answerAwaited { $0.nullArray() }
                case .refused(let error):
                    connection.leaveIfOutage(error)
                    connection.answerAwaited(with: .error(error), hasEffects: hasEffects)
                }
            }
        }
    }

    /// Notes the versions that the keys have now, each on its loop.
    private func watch(_ arguments: Arguments) throws(CommandError) {
        guard session.transaction == nil else { throw CommandError("ERR WATCH inside MULTI is not allowed") }
        let keys = (1..<arguments.count).map { session.database.key(for: arguments[$0]) }
        guard keys.allSatisfy({ CacheKey.fits($0.span) }) else { throw .keyTooLong }
        wait { connection in
            connection.executor.watch(keys, watched: connection.session.watched.keys.first) { found in
                let outcome = found.flatMap { keys in
                    Result { () throws(CommandError) in
                        try connection.session.watched.add(keys, budget: connection.server.budget)
                    }
                }
                guard case .failure(let error) = outcome else { return connection.answerAwaited { $0.ok() } }
                // Deferred, because the input behind the command cannot be told while it is being decoded.
                connection.connection.loop.execute { connection.refuseWatch(error) }
            }
        }
    }

    /// A transaction that was sent without awaiting this reply must not run unguarded. A client that reads the error
    /// and repeats WATCH starts afresh.
    private func refuseWatch(_ error: CommandError) {
        if error.isClusterError, hasInputWaiting { session.watched.isIncomplete = true }
        executor.noteRefusal(error, afterWatchIn: session.database)
        leaveIfOutage(error)
        answerAwaited(with: .error(error), hasEffects: false)
    }
}

extension Caller {
    func mayRun(_ sent: [QueuedCommand]) -> Bool {
        sent.allSatisfy { refusal(of: $0.command, $0.list.arguments, in: $0.database) == nil }
    }
}

extension OpenTransaction {
    mutating func append(_ queued: QueuedCommand) throws(CommandError) {
        byteCount += queued.list.footprint
        guard commands.count < Self.commandsMax, byteCount <= Self.bytesMax else {
            throw CommandError("ERR a transaction has at most \(Self.commandsMax) commands of \(Self.bytesMax) bytes")
        }
        guard memory.grow(to: byteCount) else { throw .outOfMemory }
        commands.append(queued)
    }
}
