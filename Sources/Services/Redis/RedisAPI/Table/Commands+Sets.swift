import RedisCommands

extension CommandTable {
    static let setCommands: [Command] = [
        Command(
            "sadd", arity: -3, [.write, .denyOOM, .fast], keys: .one, .set, since: "1.0.0", complexity: "O(log N)",
            "Adds members to a set.", .keyed(SetCommands.add)),
        Command(
            "srem", arity: -3, [.write, .fast], keys: .one, .set, since: "1.0.0", complexity: "O(log N)",
            "Removes members.", .keyed(SetCommands.remove)),
        Command(
            "smove", arity: 4, [.write, .fast], keys: .two, .set, since: "1.0.0", complexity: "O(log N)",
            "Moves a member from one set to another.", .keyed(SetCommands.move)),
        Command(
            "spop", arity: -2, [.write, .fast], keys: .one, .set, since: "1.0.0", complexity: "O(M log N)",
            "Removes and returns random members.", .keyed(SetCommands.pop)),
        Command(
            "srandmember", arity: -2, [.readonly], keys: .one, .set, since: "1.0.0", complexity: "O(M log N)",
            "Returns random members.", .keyed(SetCommands.random)),
        Command(
            "scard", arity: 2, [.readonly, .fast], keys: .one, .set, since: "1.0.0", "Counts the members.",
            .keyed(SetCommands.count)),
        Command(
            "sismember", arity: 3, [.readonly, .fast], keys: .one, .set, since: "1.0.0", complexity: "O(log N)",
            "Checks for a member.", .keyed(SetCommands.contains)),
        Command(
            "smismember", arity: -3, [.readonly, .fast], keys: .one, .set, since: "6.2.0", complexity: "O(log N)",
            "Checks for several members.", .keyed(SetCommands.containsEach)),
        Command(
            "smembers", arity: 2, [.readonly], keys: .one, .set, since: "1.0.0", complexity: "O(N)",
            "Returns all members.", .keyed(SetCommands.all)),
        Command(
            "sscan", arity: -3, [.readonly], keys: .one, .set, since: "2.8.0", complexity: "O(log N + M)",
            "Iterates over the members.", .keyed(SetCommands.scan)),
        Command(
            "sunion", arity: -2, [.readonly, .heavy], spread: .borrow, keys: .all, .set, since: "1.0.0",
            complexity: "O(N log N)",
            "Returns the union of sets.", .keyed(SetCommands.combine(.union))),
        Command(
            "sinter", arity: -2, [.readonly, .heavy], spread: .borrow, keys: .all, .set, since: "1.0.0",
            complexity: "O(K N log N)",
            "Returns the intersection of sets.", .keyed(SetCommands.combine(.intersection))),
        Command(
            "sdiff", arity: -2, [.readonly, .heavy], spread: .borrow, keys: .all, .set, since: "1.0.0",
            complexity: "O(K N log N)",
            "Returns the members of a set that the others lack.", .keyed(SetCommands.combine(.difference))),
        Command(
            "sunionstore", arity: -3, [.write, .denyOOM, .heavy], spread: .borrow, keys: .all, .set, since: "1.0.0",
            complexity: "O(N log N)",
            "Stores the union of sets.", .keyed(SetCommands.store(.union))),
        Command(
            "sinterstore", arity: -3, [.write, .denyOOM, .heavy], spread: .borrow, keys: .all, .set, since: "1.0.0",
            complexity: "O(K N log N)", "Stores the intersection of sets.", .keyed(SetCommands.store(.intersection))),
        Command(
            "sdiffstore", arity: -3, [.write, .denyOOM, .heavy], spread: .borrow, keys: .all, .set, since: "1.0.0",
            complexity: "O(K N log N)",
            "Stores the members of a set that the others lack.", .keyed(SetCommands.store(.difference))),
        Command(
            "sintercard", arity: -3, [.readonly, .heavy], spread: .borrow, keys: .counted(at: 1), .set, since: "7.0.0",
            complexity: "O(K N log N)", "Counts the members that sets share.", .keyed(SetCommands.countIntersection)),
    ]
}
