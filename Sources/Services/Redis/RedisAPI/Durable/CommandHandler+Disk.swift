import CacheEngine
import Reactor
import RedisCommands

extension CommandHandler {
    /// Makes the handler refuse a durable database whose disk is short. All keys of a command are in one database.
    func checkingDisk(ofKeyAt index: Int) -> CommandHandler {
        precondition(index > 0, "a command that adds data names a key")
        return wrappingWrite { handler in
            { keys, arguments throws(CommandError) in
                try keys.requireDiskRoom(for: arguments[index])
                return try handler(keys, arguments)
            }
        }
    }
}

extension Keyspace {
    func requireDiskRoom(for key: Span<UInt8>) throws(CommandError) {
        do { try checkDisk(for: key) } catch { throw CommandError(error) }
    }
}
