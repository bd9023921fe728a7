import CacheAPI
import CacheEngine
import Cluster
import Reactor
import RedisCommands

/// The direct commands that one run of input has for one database.
struct DirectRun {
    let host: DurableHost
    let database: DatabaseID
    /// The hold that the host has yet to hear of.
    var hold: (number: Int, buffer: OutputBuffer)?
}

// On a single node, a connection runs the commands of a durable database as it runs those of a cache, and encodes their
// replies at once (durable rule: direct commands). From the first command that is not clean on, replies go into a
// *hold* of the `ReplyOrder`.
extension RESPConnection {
    /// Nil unless the connection's durable database takes direct commands on this loop.
    @inline(__always)
    func directHost() -> DurableHost? {
        guard let direct, direct.database.number == mode.database.number else { return beginDirectRun() }
        return direct.host.takesDirectCommands ? direct.host : nil
    }

    private func beginDirectRun() -> DurableHost? {
        guard mayRunCacheAtOnce, let host = mode.database.partition.flatMap(coordinator.directHost) else { return nil }
        endDirectRun()
        direct = DirectRun(host: host, database: mode.database)
        return host
    }

    /// Whether all earlier commands have run, and wait for no other log. A script's message waits only for its own.
    @inline(__always)
    var mayRunBehindReplies: Bool {
        order.hasOnlyHolds && (order.holdCount == 0 || heldDatabase.number == mode.database.number)
    }

    @inline(__always)
    func beginDirectCommand(at host: DurableHost) {
        // A reply of another kind has closed the last hold.
        if order.holdCount > 0, order.openHold == nil { submitHold() }
        host.beginRequest()
    }

    /// Keeps this command's reply, and those behind it, back until the log has all changes of this run.
    @inline(__always)
    func holdUnlessClean(_ host: DurableHost) { if !host.isClean, order.openHold == nil { beginHold() } }

    private func beginHold() {
        let buffer = connection.loop.takeOutput()
        let number = order.beginHold(in: buffer)
        direct?.hold = (number, buffer)
        heldDatabase = mode.database
    }

    func endDirectRun() {
        submitHold()
        direct = nil
    }

    private func submitHold() {
        guard let (number, buffer) = direct?.hold.take() else { return }
        order.closeHold()
        // Like its output, one buffer is the cost of any busy connection.
        let bytes = buffer.copiedBytes + (order.holdCount > 1 ? ReplyOrder.holdOverhead : 0)
        direct?.host.whenStored(bytes: bytes) { [self] isStored in
            // No reply could say which of the commands have lasted. Clients know this from a Redis that crashes.
            guard isStored, connection.isOpen else { return connection.close() }
            order.endHold(number, in: buffer)
            releaseReplies()
            if order.first > number { connection.loop.recycle(buffer) }
        }
    }

    /// Runs a script, a command with several keys or an EXEC. Returns false if it has to wait for earlier commands, and
    /// nil if it must take another way.
    func runDirectly(_ call: CommandCall, _ arguments: Arguments) -> Bool? {
        let command = call.command
        if case .control(.exec) = command.handler { return executeDirectly(call, arguments) }
        guard mode.isPlain, !server.isSpecial, let host = directHost(), executor.runsInOneStep(command, arguments)
        else { return nil }
        guard mayRunBehindReplies else { return false }

        beginDirectCommand(at: host)
        let reply = charged(host.write { replyInDatabase(command, arguments) }, of: command)
        recordCall(call, reply, arguments)
        holdUnlessClean(host)
        replyInTurn { $0.write(reply) }
        return true
    }

    private func replyInDatabase(_ command: Command, _ arguments: Arguments) -> Reply {
        let keyspace = executor.keyspace
        if command.countsKeys { return .integer(keyspace.entries(of: mode.database)) }
        guard command.isScript else {
            let words = command.words(arguments, in: mode.database)
            return command.reply(on: keyspace, words.arguments)
        }
        let scope = ScriptScope(of: command, in: mode.database, session.caller)
        return CommandExecutor.reply { () throws(CommandError) in
            try executor.scripts.evaluate(arguments, scope, on: keyspace)
        }
    }

    private func executeDirectly(_ call: CommandCall, _ arguments: Arguments) -> Bool? {
        guard let host = directHost(), let sent = plainTransaction, !executor.cache.account.owesTooMuch,
            sent.allSatisfy({ executor.runsInOneStep($0.command, $0.list.arguments) })
        else { return nil }
        guard mayRunBehindReplies else { return false }

        let bound = sent.map { WholeDatabase.bind(executor.bind($0, session.caller), session.caller) }
        let transaction = Transaction(bound, watched: [], Requester(session), executor: executor)
        beginDirectCommand(at: host)
        guard case .done(let replies, let charge) = host.write(transaction.runHere) else {
            preconditionFailure("no key was watched")
        }
        endPlainTransaction(sent)
        recordTransaction(sent, replies, times: transaction.times)
        recordCall(call, .ok, arguments)
        replyCharge.takeOver(charge)
        holdUnlessClean(host)
        replyInTurn { $0.write(.array(replies)) }
        return true
    }
}
