import CacheEngine
import RedisCommands

extension CommandTable {
    static let expiryCommands: [Command] = [
        Command(
            "expire", arity: -3, [.write, .fast], keys: .one, .generic, since: "1.0.0",
            "Sets a TTL in seconds.",
            .keyed { keys, arguments throws(CommandError) in
                try ExpiryCommands.expire(keys, arguments, .seconds, after: keys.now, name: "expire")
            }),
        Command(
            "pexpire", arity: -3, [.write, .fast], keys: .one, .generic, since: "2.6.0",
            "Sets a TTL in milliseconds.",
            .keyed { keys, arguments throws(CommandError) in
                try ExpiryCommands.expire(keys, arguments, .milliseconds, after: keys.now, name: "pexpire")
            }),
        Command(
            "expireat", arity: -3, [.write, .fast], keys: .one, .generic, since: "1.2.0",
            "Sets an expiry, as Unix time in seconds.",
            .keyed { keys, arguments throws(CommandError) in
                try ExpiryCommands.expire(keys, arguments, .seconds, after: 0, name: "expireat")
            }),
        Command(
            "pexpireat", arity: -3, [.write, .fast], keys: .one, .generic, since: "2.6.0",
            "Sets an expiry, as Unix time in milliseconds.",
            .keyed { keys, arguments throws(CommandError) in
                try ExpiryCommands.expire(keys, arguments, .milliseconds, after: 0, name: "pexpireat")
            }),
        Command(
            "expiretime", arity: 2, [.readonly, .fast], keys: .one, .generic, since: "7.0.0",
            "When a key expires, in seconds since 1970.",
            .keyed { keys, arguments throws(CommandError) in
                ExpiryCommands.time(keys, arguments) { ExpiryCommands.seconds($0) }
            }),
        Command(
            "pexpiretime", arity: 2, [.readonly, .fast], keys: .one, .generic, since: "7.0.0",
            "When a key expires, in milliseconds since 1970.",
            .keyed { keys, arguments throws(CommandError) in ExpiryCommands.time(keys, arguments) { $0 } }),
        Command(
            "ttl", arity: 2, [.readonly, .fast], keys: .one, .generic, since: "1.0.0",
            "Seconds until a key expires; -1 if never, -2 if missing.",
            .keyed { keys, arguments throws(CommandError) in
                ExpiryCommands.time(keys, arguments) { ExpiryCommands.seconds($0 - min($0, keys.now)) }
            }),
        Command(
            "pttl", arity: 2, [.readonly, .fast], keys: .one, .generic, since: "2.6.0",
            "Milliseconds until a key expires; -1 if never, -2 if missing.",
            .keyed { keys, arguments throws(CommandError) in
                ExpiryCommands.time(keys, arguments) { $0 - min($0, keys.now) }
            }),
        Command(
            "persist", arity: 2, [.write, .fast], keys: .one, .generic, since: "2.2.0",
            "Removes a key's TTL.", .keyed(ExpiryCommands.persist)),
    ]
}
