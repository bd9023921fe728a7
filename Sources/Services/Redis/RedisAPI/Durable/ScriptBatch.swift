import CacheEngine
import Cluster
import Reactor
import RedisCommands

/// Scripts for a durable database that arrived together. Run one by one, each would wait for its own disk sync.
struct ScriptBatch {
    fileprivate var items: [(call: CommandCall, sent: ArgumentList, number: Int)] = []
    fileprivate var byteCount = 0
    fileprivate var isSent = false

    fileprivate var hasRoom: Bool { !isSent && items.count < Self.countMax && byteCount < Self.bytesMax }

    static let countMax = 64
    private static let bytesMax = 1 << 20

    /// Whether the keys of a script are well formed. If not, a peer would refuse the whole batch.
    static func takes(_ arguments: Arguments) -> Bool {
        (try? ScriptRunner.keyPlaces(arguments))?.allSatisfy { CacheKey.fits(arguments[$0]) } ?? false
    }
}

// Other commands wait while a connection has a batch of scripts.
extension RESPConnection {
    /// Returns false if the script has to run by itself.
    func batchScript(_ call: CommandCall, _ arguments: Arguments) -> Bool {
        guard database.isDurable, isPlain, !server.isSpecial, scriptBatch?.hasRoom ?? !hasOrder,
            ScriptBatch.takes(arguments)
        else { return false }
        var batch = scriptBatch.take() ?? ScriptBatch()
        batch.items.append((call, ArgumentList(arguments), order.appendWaiting()))
        batch.byteCount += arguments.byteCount
        scriptBatch = batch
        hasOrder = true
        hasBatches = true
        return true
    }

    func sendScriptBatch() {
        guard let batch = scriptBatch, !batch.isSent, let partition = database.partition else { return }
        scriptBatch?.isSent = true
        let commands = batch.items.map {
            executor.bind(QueuedCommand(command: $0.call.command, list: $0.sent, database: database), session.caller)
        }
        executor.runScripts(commands, in: partition) { [self] in answerScripts($0) }
    }

    private func answerScripts(_ replies: [Reply]) {
        guard let batch = scriptBatch.take(), connection.isOpen else { return }
        for ((call, sent, number), found) in zip(batch.items, replies) {
            let reply = charged(found, of: call.command)
            note(call, reply, sent.arguments)
            guard connection.isOpen else { return }
            hold(number) { RESPWriter($0, version).write(reply) }
        }
        releaseReplies()
    }
}
