import RedisCommands

extension CommandTable {
    static let stringCommands = stringReadCommands + stringWriteCommands + stringChangeCommands

    private static let stringReadCommands: [Command] = [
        Command(
            "get", arity: 2, [.readonly, .fast], keys: .one, .string, since: "1.0.0",
            "Returns a value, or null.", .get),
        Command(
            "mget", arity: -2, [.readonly, .fast], spread: .split(.list), keys: .all, .string, since: "1.0.0",
            complexity: "O(N)",
            "Returns several values.", .keyed(StringCommands.getMany)),
        Command(
            "strlen", arity: 2, [.readonly, .fast], keys: .one, .string, since: "2.2.0",
            "Returns a value's size in bytes.", .keyed(StringCommands.length)),
        Command(
            "getrange", arity: 4, [.readonly], keys: .one, .string, since: "2.4.0", complexity: "O(N)",
            "Returns a byte range of a value.", .keyed(StringCommands.range)),
        Command(
            "substr", arity: 4, [.readonly], keys: .one, .string, since: "1.0.0", complexity: "O(N)",
            "The old name of GETRANGE.",
            .keyed(StringCommands.range)),
        Command(
            "lcs", arity: -3, [.readonly], keys: .two, .string, since: "7.0.0", complexity: "O(N*M)",
            "Returns the longest common subsequence of two values, its length or its positions.",
            .keyed(StringCommands.commonSubsequence)),
        Command(
            "delex", arity: -2, [.write, .fast], keys: .one, .string, since: "8.4.0",
            "Deletes a key, with an optional condition on its value.", .keyed(StringCommands.deleteIf)),
        Command(
            "getdel", arity: 2, [.write, .fast, .overwrites], keys: .one, .string, since: "6.2.0",
            "Returns a value and deletes it.", .keyed(StringCommands.getAndDelete)),
        Command(
            "getex", arity: -2, [.write, .fast, .overwrites], keys: .one, .string, since: "6.2.0",
            "Returns a value and changes its expiry.",
            .keyed(StringCommands.getAndExpire)),
    ]

    private static let stringWriteCommands: [Command] = [
        Command(
            "set", arity: -3, [.write, .denyOOM], keys: .one, .string, since: "1.0.0",
            "Stores a value, with an optional expiry and condition.",
            .set(StringCommands.set)),
        Command(
            "setnx", arity: 3, [.write, .denyOOM, .fast], keys: .one, .string, since: "1.0.0",
            "Stores a value unless the key exists.", .keyed(StringCommands.setIfAbsent)),
        Command(
            "setex", arity: 4, [.write, .denyOOM, .overwrites], keys: .one, .string, since: "2.0.0",
            "Stores a value with a TTL in seconds.",
            .keyed(StringCommands.setExpiring(.seconds, "setex"))),
        Command(
            "psetex", arity: 4, [.write, .denyOOM, .overwrites], keys: .one, .string, since: "2.6.0",
            "Stores a value with a TTL in milliseconds.",
            .keyed(StringCommands.setExpiring(.milliseconds, "psetex"))),
        Command(
            "getset", arity: 3, [.write, .denyOOM, .fast, .overwrites], keys: .one, .string, since: "1.0.0",
            "Stores a value and returns the old one.",
            .keyed(StringCommands.getAndSet)),
        Command(
            "mset", arity: -3, [.write, .denyOOM, .overwrites], spread: .split(.allDone), keys: .everySecond, .string,
            since: "1.0.1", complexity: "O(N)",
            "Stores several values.", .keyed(StringCommands.setMany)),
        Command(
            "msetnx", arity: -3, [.write, .denyOOM], keys: .everySecond, .string, since: "1.0.1", complexity: "O(N)",
            "Stores several values unless any key exists.",
            .keyed(StringCommands.setManyIfAbsent)),
    ]

    private static let stringChangeCommands: [Command] = [
        Command(
            "append", arity: 3, [.write, .denyOOM, .fast], keys: .one, .string, since: "2.0.0",
            "Appends to a value and returns its length.",
            .keyed(StringCommands.append)),
        Command(
            "setrange", arity: 4, [.write, .denyOOM], keys: .one, .string, since: "2.2.0",
            "Writes at an offset and returns the value's length.",
            .keyed(StringCommands.setRange)),
        Command(
            "incr", arity: 2, [.write, .denyOOM, .fast], keys: .one, .string, since: "1.0.0",
            "Adds 1 to an integer.",
            .keyed(StringCommands.increment(by: 1))),
        Command(
            "decr", arity: 2, [.write, .denyOOM, .fast], keys: .one, .string, since: "1.0.0",
            "Subtracts 1 from an integer.",
            .keyed(StringCommands.increment(by: -1))),
        Command(
            "incrby", arity: 3, [.write, .denyOOM, .fast], keys: .one, .string, since: "1.0.0",
            "Adds to an integer.",
            .keyed(StringCommands.incrementBy)),
        Command(
            "decrby", arity: 3, [.write, .denyOOM, .fast], keys: .one, .string, since: "1.0.0",
            "Subtracts from an integer.",
            .keyed(StringCommands.decrementBy)),
        Command(
            "incrbyfloat", arity: 3, [.write, .denyOOM, .fast], keys: .one, .string, since: "2.6.0",
            "Adds to a floating-point number.",
            .keyed(StringCommands.incrementByFloat)),
    ]
}
