import RedisCommands

/// Commands on keys of any type. See `Commands+KeysExpiry` for expiry, `Commands+KeysInspection` for OBJECT and MEMORY,
/// and `Commands+Keyspace` for commands on all keys.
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
