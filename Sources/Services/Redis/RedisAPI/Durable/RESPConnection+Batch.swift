import CacheAPI
import Cluster
import Reactor
import RedisCommands
import Replication

// A connection's side of a `DurableBatch`.
extension RESPConnection {
    /// A command of the batch, with its words as the client sent them and the number of its reply.
    struct BatchedCall {
        let call: CommandCall
        let sent: ArgumentList
        let number: Int
    }

    /// Whether a single-key command of a durable database may be submitted by itself, behind those in flight.
    func admitsToPipeline(_ plan: CommandPlan, _ arguments: Arguments) -> Bool {
        durableBatch == nil && durableWindow.admits(plan, arguments[1], firstUnanswered: hasOrder ? order.first : nil)
    }

    /// Notes a command that is submitted by itself. `bound` has its key in place of its name.
    func noteInWindow(_ plan: CommandPlan, _ bound: Arguments, number: Int) {
        let name = DatabaseID.name(of: bound[Int(plan.keyFirst)])
        durableWindow.note(plan, name, number: number, firstUnanswered: order.first)
    }

    /// Adds the command to the open batch, or begins one. Returns false if it has to wait, or to run by itself.
    func joinBatch(_ call: CommandCall, _ arguments: Arguments, isPlainCommand: Bool = false) -> Bool {
        guard database.isDurable, isPlain, !server.isSpecial,
            durableBatch?.hasRoom(forBytes: arguments.byteCount, isPlain: isPlainCommand) ?? !hasOrder,
            executor.mayBatch(call.command, arguments),
            let batch = durableBatch ?? DurableBatch(in: database, executor: executor, under: session.mandate)
        else { return false }
        let sent = ArgumentList(arguments)
        batch.append(QueuedCommand(command: call.command, list: sent, database: database), isPlain: isPlainCommand)
        batchedCalls.append(BatchedCall(call: call, sent: sent, number: order.appendWaiting()))
        durableBatch = batch
        hasOrder = true
        hasBatches = true
        return true
    }

    /// Sends the next part, unless the client has too much to read. After a close the rest is dropped, like
    /// undecoded input: late writes would overwrite those that the client has made since, on a new connection.
    func continueBatch() {
        guard let batch = durableBatch, batch.isReady, connection.isOpen, !connection.isCongested
        else { return }
        batch.sendPart { [self] in answerBatch(from: $0, $1) }
    }

    private func answerBatch(from start: Int, _ replies: [TimedReply]) {
        for (batched, timed) in zip(batchedCalls[start...], replies) where connection.isOpen {
            let call = batched.call
            let sent = batched.sent
            let reply = charged(timed.reply, of: call.command)
            if let microseconds = timed.microseconds {
                if case .error(let error) = reply { noteFailure(error, of: call.row) }
                if call.startedAt != 0 { noteTime(call.row, nanoseconds: UInt64(microseconds) * 1_000, sent.arguments) }
            } else {
                note(call, reply, sent.arguments)
            }
            guard connection.isOpen else { break }
            if order.takesNext(batched.number) {
                RESPWriter(connection.output, version).write(reply)
            } else {
                hold(batched.number) { RESPWriter($0, version).write(reply) }
            }
        }

        if durableBatch?.isDone == true {
            durableBatch = nil
            batchedCalls = []
        }
        if connection.isOpen { releaseReplies() }
        continueBatch()
    }
}
