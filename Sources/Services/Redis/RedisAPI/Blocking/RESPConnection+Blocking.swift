import CacheEngine
import Cluster
import Host
import Reactor
import RedisCommands
import Web

extension RESPConnection {
    /// Runs a command that may block, as `runAlone` does others. The time that it waits is not measured.
    func runBlocking(_ call: CommandCall, _ arguments: Arguments) -> Bool {
        guard !order.isPending else { return false }
        let command = call.command
        // The handler reports a malformed call.
        guard let blocking = try? BlockingCall(command.name, arguments), blocking.timeout != nil,
            (try? executor.place(of: command.keys.indexes(in: arguments), in: arguments)) != nil
        else { return runAlone(call, arguments) }
        let queued = QueuedCommand(command: command, list: ArgumentList(arguments), database: mode.database)
        let bound = executor.bind(queued, session.caller)
        guard !popsApart(blocking, arguments) else {
            noteFailure(.crossSlot, of: call.row)
            replyInTurn { $0.error(CommandError.crossSlot.text) }
            return true
        }
        let context = RequestContext(caller: .anybody, client: presence)
        let started = BlockedCommand(bound, blocking, client: self, executor: executor, under: context) {
            [self] found in
            blocked = nil
            session.latestAt = connection.loop.monotonicNow
            let reply = charged(found, of: command)
            if case .error(let error) = reply { noteFailure(error, of: call.row) }
            answerAwaited(with: reply, hasEffects: command.hasEffects)
        }
        blocked = (started, queued)
        wait { _ in started.start() }
        if call.startedAt != 0 { noteOwnTime(call.row, since: call.startedAt, arguments) }
        return true
    }

    /// Whether it pops from several partitions of a cache in a cluster. A worker's next transaction would be refused
    /// there, after the pop had taken its job.
    private func popsApart(_ call: BlockingCall, _ arguments: Arguments) -> Bool {
        guard mode.database.isCache, executor.hasOthers, !call.readsStreams else { return false }
        return Set(call.indexes.map { executor.shard.partition(of: arguments[$0]) }).count > 1
    }

    var isBlocked: Bool { blocked?.run.isBlocked ?? false }

    /// Ends a blocking command as if its timeout had passed.
    func endBlocking() { blocked?.run.interrupt(with: .nullArray) }

    /// A client may block for longer than its token is valid.
    func reconcileBlocking() {
        guard let (run, sent) = blocked else { return }
        let list = sent.list
        if let refusal = session.caller.refusal(of: sent.command, list.arguments, in: sent.database) {
            run.interrupt(with: .error(refusal))
        }
    }
}

extension ClientCommands {
    /// `CLIENT UNBLOCK id [TIMEOUT|ERROR]`
    static let unblock: StepsHandler = { context, list in
        let (id, reply) = try readUnblock(list.arguments)
        let found = await context.node.loopSet.gather { loop in
            guard let client = LoopRedis.of(loop).resp.clients[UInt64(bitPattern: id)], client.isBlocked else {
                return false
            }
            client.blocked?.run.interrupt(with: reply)
            return true
        }
        return .flag(found.contains(true))
    }

    private static func readUnblock(_ arguments: Arguments) throws(CommandError) -> (id: Int64, reply: Reply) {
        guard arguments.count <= 4 else { throw .wrongWords(arguments, of: "CLIENT") }
        var reply = Reply.nullArray
        if arguments.count == 4, !arguments.has("timeout", at: 3) {
            guard arguments.has("error", at: 3) else {
                throw CommandError("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR")
            }
            reply = .error(CommandError("UNBLOCKED client unblocked via CLIENT UNBLOCK"))
        }
        return (try arguments.integer(2), reply)
    }
}
