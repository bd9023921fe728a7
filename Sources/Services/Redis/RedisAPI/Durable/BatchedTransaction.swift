import CacheEngine
import Cluster
import Reactor
import RedisCommands

/// A transaction without WATCH, as one item of a `DurableBatch`. Clients such as ioredis send all of a process's
/// transactions over one connection, and each would otherwise wait for a sync of its own.
///
/// A hidden *marker* command takes the item's place, with the database's empty name as its key. Its flags tell the
/// batch whether the transaction writes. Between nodes, the commands follow the marker's words.
enum BatchedTransaction {
    static let markers = [reading, writing]

    private static let reading = marker("durable-exec_ro", .readonly)
    /// Its reply may be long, and must not be dropped.
    private static let writing = marker("durable-exec", [.write, .copiesData])

    static func marker(for commands: [QueuedCommand]) -> Command {
        commands.allSatisfy { $0.command.flags.contains(.readonly) } ? reading : writing
    }

    static func isMarker(_ command: Command) -> Bool { command === writing || command === reading }

    private static func marker(_ name: String, _ flags: CommandFlags) -> Command {
        .hidden(name, arity: 2, flags, keys: .one, .keyed { _, _ throws(CommandError) in throw .syntax })
    }
}

extension CommandExecutor {
    /// The size of a transaction that may be an item of a `DurableBatch`, and otherwise nil.
    func batchedByteCount(of sent: [QueuedCommand]) -> Int? {
        var byteCount = 0
        for queued in sent {
            let list = queued.list
            byteCount += list.arguments.byteCount + DatabaseID.prefixBytes
            guard byteCount <= DurableBatch.bytesMax, BatchCandidate(queued.command, list.arguments, by: self) != nil
            else { return nil }
        }
        return sent.isEmpty || sent.areHeavy ? nil : byteCount
    }
}
