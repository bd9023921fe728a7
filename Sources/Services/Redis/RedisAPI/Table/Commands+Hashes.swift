import RedisCommands

extension CommandTable {
    static let hashCommands = fieldCommands + deadlineCommands + timeCommands

    /// `FieldSweeper` sends it.
    static let hashSweep = Command.hidden(
        "hash-sweep", arity: 2, [.write], keys: .one, .keyed(FieldExpiryCommands.sweep))

    private static let fieldCommands: [Command] = [
        Command(
            "hset", arity: -4, [.write, .denyOOM, .fast], keys: .one, .hash, since: "2.0.0", complexity: "O(log N)",
            "Sets fields and returns how many are new.", .keyed(HashCommands.set)),
        Command(
            "hmset", arity: -4, [.write, .denyOOM, .fast], keys: .one, .hash, since: "2.0.0", complexity: "O(log N)",
            "Sets fields.", .keyed(HashCommands.setMany)),
        Command(
            "hsetnx", arity: 4, [.write, .denyOOM, .fast], keys: .one, .hash, since: "2.0.0", complexity: "O(log N)",
            "Sets a field unless it exists.", .keyed(HashCommands.setIfAbsent)),
        Command(
            "hgetdel", arity: -5, [.write, .fast], keys: .one, .hash, since: "8.0.0", complexity: "O(log N)",
            "Returns the values of fields and removes them.", .keyed(HashCommands.getAndRemove)),
        Command(
            "hdel", arity: -3, [.write, .fast], keys: .one, .hash, since: "2.0.0", complexity: "O(log N)",
            "Removes fields.", .keyed(HashCommands.remove)),
        Command(
            "hincrby", arity: 4, [.write, .denyOOM, .fast], keys: .one, .hash, since: "2.0.0", complexity: "O(log N)",
            "Adds to the integer in a field.", .keyed(HashCommands.incrementBy)),
        Command(
            "hincrbyfloat", arity: 4, [.write, .denyOOM, .fast], keys: .one, .hash, since: "2.6.0",
            complexity: "O(log N)", "Adds to the floating-point number in a field.",
            .keyed(HashCommands.incrementByFloat)),
        Command(
            "hget", arity: 3, [.readonly, .fast], keys: .one, .hash, since: "2.0.0", complexity: "O(log N)",
            "Returns the value of a field.", .keyed(HashCommands.get)),
        Command(
            "hmget", arity: -3, [.readonly, .fast], keys: .one, .hash, since: "2.0.0", complexity: "O(log N)",
            "Returns the values of several fields.", .keyed(HashCommands.getMany)),
        Command(
            "hgetall", arity: 2, [.readonly], keys: .one, .hash, since: "2.0.0", complexity: "O(N)",
            "Returns all fields and values.", .keyed(HashCommands.all(fields: true, values: true))),
        Command(
            "hkeys", arity: 2, [.readonly], keys: .one, .hash, since: "2.0.0", complexity: "O(N)",
            "Returns all fields.", .keyed(HashCommands.all(fields: true, values: false))),
        Command(
            "hvals", arity: 2, [.readonly], keys: .one, .hash, since: "2.0.0", complexity: "O(N)",
            "Returns all values.", .keyed(HashCommands.all(fields: false, values: true))),
        Command(
            "hlen", arity: 2, [.readonly, .fast], keys: .one, .hash, since: "2.0.0", "Counts the fields.",
            .keyed(HashCommands.length)),
        Command(
            "hexists", arity: 3, [.readonly, .fast], keys: .one, .hash, since: "2.0.0", complexity: "O(log N)",
            "Checks whether a field exists.", .keyed(HashCommands.exists)),
        Command(
            "hstrlen", arity: 3, [.readonly, .fast], keys: .one, .hash, since: "3.2.0", complexity: "O(log N)",
            "Returns the length of a field's value.", .keyed(HashCommands.valueLength)),
        Command(
            "hrandfield", arity: -2, [.readonly], keys: .one, .hash, since: "6.2.0", complexity: "O(M log N)",
            "Returns random fields.", .keyed(HashCommands.random)),
        Command(
            "hscan", arity: -3, [.readonly], keys: .one, .hash, since: "2.8.0", complexity: "O(log N + M)",
            "Iterates over fields and values.", .keyed(HashCommands.scan)),
    ]

    private static let deadlineCommands: [Command] = [
        expire("hexpire", .seconds, isRelative: true, "Has fields expire after so many seconds."),
        expire("hpexpire", .milliseconds, isRelative: true, "Has fields expire after so many milliseconds."),
        expire("hexpireat", .seconds, isRelative: false, "Has fields expire at a Unix time in seconds."),
        expire("hpexpireat", .milliseconds, isRelative: false, "Has fields expire at a Unix time in milliseconds."),
        Command(
            "hpersist", arity: -5, [.write, .fast], keys: .one, .hash, since: "7.4.0", complexity: "O(log N)",
            "Removes the deadlines of fields.", .keyed(FieldExpiryCommands.persist)),
        Command(
            "hgetex", arity: -5, [.write, .fast], keys: .one, .hash, since: "8.0.0", complexity: "O(log N)",
            "Returns the values of fields, and sets or removes their deadlines.",
            .keyed(FieldExpiryCommands.getAndExpire)),
        Command(
            "hsetex", arity: -6, [.write, .denyOOM, .fast], keys: .one, .hash, since: "8.0.0", complexity: "O(log N)",
            "Sets fields and their deadlines.", .keyed(FieldExpiryCommands.setAndExpire)),
    ]

    private static let timeCommands: [Command] = [
        time("httl", .seconds, isRelative: true, "Returns the seconds that fields have left."),
        time("hpttl", .milliseconds, isRelative: true, "Returns the milliseconds that fields have left."),
        time("hexpiretime", .seconds, isRelative: false, "Returns when fields expire, as a Unix time in seconds."),
        time(
            "hpexpiretime", .milliseconds, isRelative: false,
            "Returns when fields expire, as a Unix time in milliseconds."),
    ]

    private static func expire(_ name: String, _ unit: ExpireTime.Unit, isRelative: Bool, _ text: String) -> Command {
        Command(
            name, arity: -6, [.write, .fast], keys: .one, .hash, since: "7.4.0", complexity: "O(log N)", text,
            .keyed(FieldExpiryCommands.expire(unit, isRelative: isRelative, name: name)))
    }

    private static func time(_ name: String, _ unit: ExpireTime.Unit, isRelative: Bool, _ text: String) -> Command {
        Command(
            name, arity: -5, [.readonly, .fast], keys: .one, .hash, since: "7.4.0", complexity: "O(log N)", text,
            .keyed(FieldExpiryCommands.time(unit, isRelative: isRelative)))
    }
}
