import CacheEngine
import Reactor
import RedisCommands
import Web

extension CommandTable {
    static let inspectionCommands: [Command] = [
        Command(
            "object", arity: -2, [], roles: .authenticated, .generic, since: "2.2.3",
            complexity: "Depends on subcommand.",
            "Inspects how values are stored.", subcommands: objectCommands, .container),
        Command(
            "memory", arity: -2, [], roles: .authenticated, .server, since: "4.0.0",
            complexity: "Depends on subcommand.",
            "Inspects memory use.", subcommands: memoryCommands, .container),
    ]

    private static let objectCommands: [Command] = [
        Command(
            "object|encoding", arity: 3, usage: "<key>", [.readonly], keys: .second, .generic, since: "2.2.3",
            "Returns how Redis would represent the value of a key.", .keyed(InspectionCommands.encoding)),
        Command(
            "object|freq", arity: 3, usage: "<key>", [.readonly], keys: .second, .generic, since: "4.0.0",
            "Returns how often a key was used recently, from 0 to 3.", .keyed(InspectionCommands.frequency)),
        Command(
            "object|help", arity: 2, [.loading, .stale], roles: .authenticated, .generic, since: "6.2.0",
            "Lists the subcommands.",
            .local(CommandHelp.handler)),
        Command(
            "object|idletime", arity: 3, usage: "<key>", [.readonly], keys: .second, .generic, since: "2.2.3",
            "Fails, as in Redis with an LFU policy: access times are not tracked.",
            .keyed(InspectionCommands.idleTime)),
        Command(
            "object|refcount", arity: 3, usage: "<key>", [.readonly], keys: .second, .generic, since: "2.2.3",
            "Always 1: no value is shared.",
            .keyed { keys, arguments throws(CommandError) in
                keys.facts(of: arguments[2], isCounted: true) == nil ? .null : .integer(1)
            }),
    ]

    private static let memoryCommands: [Command] = [
        Command(
            "memory|help", arity: 2, [.loading, .stale], roles: .authenticated, .server, since: "4.0.0",
            "Lists the subcommands.",
            .local(CommandHelp.handler)),
        Command(
            "memory|usage", arity: -3, usage: "<key> [SAMPLES <count>]", [.readonly], keys: .second, .server,
            since: "4.0.0",
            "Returns an entry's size in bytes, including overhead.",
            .keyed(InspectionCommands.memoryUsage)),
    ]
}

enum InspectionCommands {
    /// Redis keeps strings up to this length in one block with their header.
    private static let embeddedMax = 44

    /// How Redis would keep the value if it had just been SET.
    static let encoding: KeyedHandler = { keys, arguments throws(CommandError) in
        let key = arguments[2]
        guard let facts = keys.facts(of: key, isCounted: true) else { return .null }
        if let encoding = try keys.encoding(of: key, facts.kind) { return .text(encoding) }
        guard facts.length <= embeddedMax else { return .text("raw") }
        var isInteger = false
        keys.peek(at: key) { isInteger = DecimalText.parse($0) != nil }
        return .text(isInteger ? "int" : "embstr")
    }

    static let frequency: KeyedHandler = { keys, arguments throws(CommandError) in
        guard let facts = keys.facts(of: arguments[2], isCounted: true) else { return .null }
        return .integer(facts.frequency)
    }

    static let idleTime: KeyedHandler = { keys, arguments throws(CommandError) in
        guard keys.facts(of: arguments[2], isCounted: true) == nil else {
            throw CommandError(
                "ERR An LFU maxmemory policy is selected, idle time not tracked. Please note that when switching "
                    + "between policies at runtime LRU and LFU data will take some time to adjust.")
        }
        return .null
    }

    /// `SAMPLES` is read and makes no difference: the size of every value is known exactly.
    static let memoryUsage: KeyedHandler = { keys, arguments throws(CommandError) in
        var index = 3
        while index < arguments.count {
            guard arguments.has("samples", at: index), index + 1 < arguments.count else { throw .syntax }
            guard try arguments.integer(index + 1) >= 0 else { throw .syntax }
            index += 2
        }
        return keys.facts(of: arguments[2]).map { .integer($0.footprint) } ?? .null
    }
}
