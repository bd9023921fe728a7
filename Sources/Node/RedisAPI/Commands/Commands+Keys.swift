import CacheEngine
import Cluster
import Reactor
import RedisCommands

/// Commands about keys whatever stands under them. What concerns their expiry is in `Commands+KeysExpiry`, what looks
/// inside in `Commands+KeysInspection`, and what concerns all keys at once in `Commands+Keyspace`.
extension CommandTable {
    static let keyCommands: [Command] = [
        Command(
            "del", arity: -2, [.write], spread: .split(.sum), keys: .all, .generic, since: "1.0.0", complexity: "O(N)",
            "Removes keys and returns how many existed.", .keyed(KeyCommands.delete)),
        Command(
            "unlink", arity: -2, [.write, .fast], spread: .split(.sum), keys: .all, .generic, since: "4.0.0",
            complexity: "O(N)",
            "Same as DEL: memory is freed at once.", .keyed(KeyCommands.delete)),
        Command(
            "exists", arity: -2, [.readonly, .fast], spread: .split(.sum), keys: .all, .generic, since: "1.0.0",
            complexity: "O(N)",
            "Counts the given keys that exist, including repeats.", .keyed(KeyCommands.exists)),
        Command(
            "touch", arity: -2, [.readonly, .fast], spread: .split(.sum), keys: .all, .generic, since: "3.2.1",
            complexity: "O(N)",
            "Marks keys as used and returns how many exist.", .keyed(KeyCommands.touch)),
        Command(
            "type", arity: 2, [.readonly, .fast], keys: .one, .generic, since: "1.0.0",
            "Returns a key's type, or none.", .keyed(KeyCommands.type)),
        Command(
            "rename", arity: 3, [.write], spread: .transfer(.moveOver), keys: .two, .generic, since: "1.0.0",
            "Renames a key, replacing any key of that name.",
            .keyed { keys, arguments throws(CommandError) in
                _ = try KeyCommands.rename(keys, arguments, overwrites: true)
                return .ok
            }),
        Command(
            "renamenx", arity: 3, [.write, .fast], spread: .transfer(.move), keys: .two, .generic, since: "1.0.0",
            "Renames a key unless the new name is taken.",
            .keyed { keys, arguments throws(CommandError) in
                .flag(try KeyCommands.rename(keys, arguments, overwrites: false))
            }),
        Command(
            "copy", arity: -3, [.write, .denyOOM, .crossesDatabases], spread: .transfer(.copy), keys: .two, .generic,
            since: "6.2.0",
            "Copies an entry, with its expiry and tags.", .keyed(KeyCommands.copy)),
    ]
}

enum KeyCommands {
    static let delete: KeyedHandler = { keys, arguments throws(CommandError) in
        var count = 0
        for index in 1..<arguments.count where keys.remove(arguments[index]) { count += 1 }
        return .integer(count)
    }

    static let exists: KeyedHandler = { keys, arguments throws(CommandError) in
        var count = 0
        for index in 1..<arguments.count where keys.facts(of: arguments[index], isCounted: true) != nil { count += 1 }
        return .integer(count)
    }

    static let touch: KeyedHandler = { keys, arguments throws(CommandError) in
        var count = 0
        for index in 1..<arguments.count where keys.use(arguments[index]) { count += 1 }
        return .integer(count)
    }

    static let type: KeyedHandler = { keys, arguments throws(CommandError) in
        .status(keys.facts(of: arguments[1], isCounted: true)?.kind.typeName ?? "none")
    }

    /// False: it is not to be overwritten, and there is an entry under the new name.
    static func rename(
        _ keys: any Keyspace, _ arguments: Arguments, overwrites: Bool
    ) throws(CommandError) -> Bool {
        let (old, new) = (arguments[1], arguments[2])
        guard let entry = keys.copy(of: old, isCounted: false) else { throw .noSuchKey }
        guard !isSame(old, new) else { return overwrites }
        guard overwrites || keys.facts(of: new) == nil else { return false }
        try keys.storeWhole(new, entry)
        keys.remove(old)
        return true
    }

    static let copy: KeyedHandler = { keys, arguments throws(CommandError) in
        let (source, destination) = (arguments[1], arguments[2])
        let overwrites = try copyOptions(arguments).overwrites
        guard !isSame(source, destination) else { throw .sameObjects }
        guard let entry = keys.copy(of: source), overwrites || keys.facts(of: destination) == nil else {
            return .integer(0)
        }
        try keys.storeWhole(destination, entry)
        return .integer(1)
    }

    static func copyOptions(_ arguments: Arguments) throws(CommandError) -> (overwrites: Bool, database: DatabaseID?) {
        var overwrites = false
        var database: DatabaseID?
        var index = 3
        while index < arguments.count {
            if arguments.has("replace", at: index) {
                overwrites = true
            } else if arguments.has("db", at: index), index + 1 < arguments.count {
                index += 1
                database = try arguments.database(index)
            } else {
                throw .syntax
            }
            index += 1
        }
        return (overwrites, database)
    }

    private static func isSame(_ one: Span<UInt8>, _ other: Span<UInt8>) -> Bool {
        one.count == other.count && one.indices.allSatisfy { one[$0] == other[$0] }
    }
}

extension Keyspace {
    /// Stores an entry with all that it has.
    func storeWhole(_ key: Span<UInt8>, _ entry: StoredEntry) throws(CommandError) {
        do throws(CacheFault) {
            try store(key, entry)
        } catch {
            throw CommandError(error)
        }
    }
}

extension ValueKind {
    /// The kind of this name, in any case.
    init?(typeName word: Int, of arguments: Arguments) {
        guard let kind = Self.allCases.first(where: { arguments.has($0.typeName, at: word) }) else { return nil }
        self = kind
    }
}
