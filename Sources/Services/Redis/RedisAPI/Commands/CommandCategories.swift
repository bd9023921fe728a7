import Reactor
import RedisCommands

// The description that COMMAND returns, in Redis terms, derived from the command's row in the table.

extension CommandFlags {
    /// The flags that Redis reports, in Redis' order.
    private static let shown: [(flag: CommandFlags, name: StaticString)] = [
        (.write, "write"), (.readonly, "readonly"), (.denyOOM, "denyoom"), (.admin, "admin"), (.pubsub, "pubsub"),
        (.noScript, "noscript"), (.blocking, "blocking"), (.loading, "loading"), (.stale, "stale"),
        (.skipMonitor, "skip_monitor"), (.skipSlowLog, "skip_slowlog"), (.fast, "fast"), (.noAuth, "no_auth"),
        (.allowBusy, "allow_busy"),
    ]

    var names: [StaticString] { Self.shown.filter { contains($0.flag) }.map(\.name) }
}

extension Command {
    /// The ACL categories, in Redis' order. A container has only its speed; the rest belong to its subcommands.
    var categories: [StaticString] {
        let isContainer = if case .container = handler { true } else { false }
        var categories: [StaticString] = []
        func add(_ name: StaticString, if condition: Bool) {
            if condition { categories.append(name) }
        }
        let sorts = keys == .sortStore
        add(
            "@keyspace",
            if: !isContainer && !sorts && ((group == .generic && !keys.isNone) || flags.contains(.keyspace)))
        add("@read", if: flags.contains(.readonly))
        add("@write", if: flags.contains(.write))
        add("@set", if: group == .set || sorts)
        add("@sortedset", if: group == .sortedSet || sorts)
        add("@list", if: group == .list || sorts)
        add("@hash", if: group == .hash)
        add("@string", if: group == .string)
        add("@bitmap", if: group == .bitmap)
        add("@hyperloglog", if: group == .hyperloglog)
        add("@geo", if: group == .geo)
        add("@stream", if: group == .stream && !isContainer)
        add("@json", if: group == .json && !isContainer)
        add("@pubsub", if: flags.contains(.pubsub))
        add("@admin", if: flags.contains(.admin))
        add("@fast", if: flags.contains(.fast))
        add("@slow", if: !flags.contains(.fast))
        add("@blocking", if: flags.contains(.blocking))
        add("@dangerous", if: flags.contains(.admin) || flags.contains(.dangerous))
        add("@connection", if: group == .connection && !isContainer)
        add("@transaction", if: group == .transactions)
        add("@scripting", if: group == .scripting && !isContainer)
        return categories
    }
}

/// Some keys of a command, and what it does with them.
struct KeyUse {
    let keys: KeyPositions
    let flags: [StaticString]

    /// The key flags of commands for which the command flags would suggest the wrong ones.
    private static let uses: [String: [StaticString]] = [
        "set": ["RW", "access", "update", "variable_flags"], "setnx": ["OW", "insert"], "setex": ["OW", "update"],
        "psetex": ["OW", "update"], "getset": ["RW", "access", "update"], "getdel": ["RW", "access", "delete"],
        "getex": ["RW", "access", "update"], "mset": ["OW", "update"], "msetnx": ["OW", "insert"],
        "append": ["RW", "insert"], "strlen": ["RO"], "incr": ["RW", "access", "update"],
        "decr": ["RW", "access", "update"], "incrby": ["RW", "access", "update"], "decrby": ["RW", "access", "update"],
        "incrbyfloat": ["RW", "access", "update"], "setbit": ["RW", "access", "update"],
        "bitfield": ["RW", "access", "update", "variable_flags"], "del": ["RM", "delete"], "unlink": ["RM", "delete"],
        "delex": ["RW", "delete"], "hgetdel": ["RW", "access", "delete"],
        "exists": ["RO"], "touch": ["RO"], "type": ["RO"], "watch": ["RO"],
        "object|refcount": ["RO"],
        "eval": ["RW", "access", "update"], "evalsha": ["RW", "access", "update"], "move": ["RW", "access", "update"],
        "object|encoding": ["RO"], "object|freq": ["RO"], "object|idletime": ["RO"], "memory|usage": ["RO"],
    ]

    /// The commands whose keys have different flags.
    private static let mixed: [String: [KeyUse]] = [
        "rename": [KeyUse(.at(1), ["RW", "access", "delete"]), KeyUse(.at(2), ["OW", "update"])],
        "renamenx": [KeyUse(.at(1), ["RW", "access", "delete"]), KeyUse(.at(2), ["OW", "insert"])],
        "copy": [KeyUse(.at(1), ["RO", "access"]), KeyUse(.at(2), ["OW", "update"])],
        "sort_ro": [KeyUse(.at(1), ["RO", "access"])],
        "bitop": [
            KeyUse(.at(2), ["OW", "update"]), KeyUse(KeyPositions(first: 3, last: -1, step: 1), ["RO", "access"]),
        ],
    ]

    /// The commands for structures, by what they do with their keys.
    private static let families: [(names: String, uses: @Sendable (KeyPositions) -> [KeyUse])] = [
        (
            "lpop rpop lmpop spop zpopmin zpopmax zmpop blpop brpop blmpop bzpopmin bzpopmax bzmpop",
            { [KeyUse($0, ["RW", "access", "delete"])] }
        ),
        (
            "hdel lrem ltrim srem zrem zremrangebylex zremrangebyrank zremrangebyscore",
            { [KeyUse($0, ["RW", "delete"])] }
        ),
        ("hsetnx linsert lpush lpushx rpush rpushx sadd pfadd", { [KeyUse($0, ["RW", "insert"])] }),
        ("hexpire hpexpire hexpireat hpexpireat hpersist hsetex", { [KeyUse($0, ["RW", "update"])] }),
        ("hgetex hincrby hincrbyfloat zincrby", { [KeyUse($0, ["RW", "access", "update"])] }),
        ("hexists hlen hstrlen llen scard sismember zcard", { [KeyUse($0, ["RO"])] }),
        (
            "lmove rpoplpush smove blmove brpoplpush",
            { _ in [KeyUse(.at(1), ["RW", "access", "delete"]), KeyUse(.at(2), ["RW", "insert"])] }
        ),
        (
            "zrangestore geosearchstore",
            { _ in [KeyUse(.at(1), ["OW", "update"]), KeyUse(.at(2), ["RO", "access"])] }
        ),
        (
            "sunionstore sinterstore sdiffstore",
            { _ in [KeyUse(.at(1), ["OW", "update"]), KeyUse(.fromSecond, ["RO", "access"])] }
        ),
        ("pfmerge", { _ in [KeyUse(.at(1), ["RW", "access", "insert"]), KeyUse(.fromSecond, ["RO", "access"])] }),
    ]

    private init(_ keys: KeyPositions, _ flags: [StaticString]) {
        self.keys = keys
        self.flags = flags
    }

    static func of(_ command: Command) -> [KeyUse] {
        if let mixed = mixed[command.name] { return mixed }
        guard !command.keys.isNone else { return [] }
        if let family = families.first(where: { $0.names.split(separator: " ").contains(command.name[...]) }) {
            return family.uses(command.keys)
        }
        switch command.keys.search {
        case .destinationAndCounted:
            return [KeyUse(.at(1), ["OW", "update"]), KeyUse(.counted(at: 2), ["RO", "access"])]
        case .sortStore, .geoStore: return [KeyUse(.at(1), ["RO", "access"]), KeyUse(command.keys, ["OW", "update"])]
        case .fixed, .counted, .streams: break
        }
        let usual: [StaticString] = command.flags.contains(.write) ? ["RW", "update"] : ["RO", "access"]
        return [KeyUse(command.keys, uses[command.name] ?? usual)]
    }

    /// The key flags of this particular call. For example, SET reads the old value only with the GET option.
    func flagsOfCall(_ command: Command, _ arguments: Arguments) -> [StaticString] {
        guard flags.contains(where: { $0.description == "variable_flags" }) else { return flags }
        switch command.name {
        case "set":
            let reads = (3..<max(3, arguments.count)).contains { arguments.has("get", at: $0) }
            return reads ? ["RW", "access", "update"] : ["OW", "update"]
        default:
            let writes = (2..<max(2, arguments.count)).contains {
                arguments.has("set", at: $0) || arguments.has("incrby", at: $0)
            }
            return writes ? ["RW", "access", "update"] : ["RO", "access"]
        }
    }
}

extension KeyPositions {
    fileprivate static func at(_ index: Int) -> KeyPositions { KeyPositions(first: index, last: index, step: 1) }
}
