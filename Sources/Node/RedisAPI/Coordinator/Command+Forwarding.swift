import CacheEngine
import Reactor
import RedisCommands

// The forwarder's questions about a command. It asks only after a fault, so comparing names is cheap enough.
extension Command {
    /// Writes to strings whose new value does not depend on the old one.
    private static let overwriting: Set<String> = ["set", "setex", "psetex", "mset", "getex", "getdel", "getset"]
    /// Commands outside the structures' groups that read structures.
    private static let readingStructures: Set<String> = ["sort_ro", "borrow", "borrowing-read", "stream-last-id"]
    private static let heavy: Set<String> = [
        "sort", "sort_ro", "sunion", "sinter", "sdiff", "sunionstore", "sinterstore", "sdiffstore", "sintercard",
        "zunion", "zinter", "zdiff", "zunionstore", "zinterstore", "zdiffstore", "zintercard", "borrowing-read",
        "borrowing-write",
    ]

    /// See `Work.isHeavy`.
    var isHeavy: Bool { Self.heavy.contains(name) }

    /// See `Work.needsContents`. Changes of structures are left to `StructureGate`, which always demands the lease.
    func needsContents(_ arguments: Arguments, in keyspace: ShardKeyspace, hasBase: Bool) -> Bool {
        guard !isScript, name != "borrowing-write" else { return true }
        switch group {
        case .string, .bitmap, .hyperloglog:
            if name == "set" {
                let options = try? StringOptions(set: arguments)
                return options?.presence == .absent || options?.comparison != nil
            }
            return flags.contains(.write) && !Self.overwriting.contains(name)
        case .list, .hash, .set, .sortedSet, .stream, .geo:
            guard flags.contains(.readonly) else { return false }
        case .generic, .connection, .server, .pubsub, .transactions, .scripting, .cluster:
            guard Self.readingStructures.contains(name) else { return false }
        }
        return !hasBase || keys.places(in: arguments).contains { keyspace.facts(of: arguments[$0]) == nil }
    }
}
