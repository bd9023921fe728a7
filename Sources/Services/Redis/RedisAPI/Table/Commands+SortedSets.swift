import RedisCommands

extension CommandTable {
    static let sortedSetCommands: [Command] = [
        Command(
            "zadd", arity: -4, [.write, .denyOOM, .fast], keys: .one, .sortedSet, since: "1.2.0",
            complexity: "O(log N)", "Adds members to a sorted set or changes their scores.",
            .keyed(SortedSetCommands.add(increments: false))),
        Command(
            "zincrby", arity: 4, [.write, .denyOOM, .fast], keys: .one, .sortedSet, since: "1.2.0",
            complexity: "O(log N)", "Adds to a member's score.", .keyed(SortedSetCommands.add(increments: true))),
        Command(
            "zrem", arity: -3, [.write, .fast], keys: .one, .sortedSet, since: "1.2.0", complexity: "O(log N)",
            "Removes members.", .keyed(SortedSetCommands.remove)),
        Command(
            "zremrangebyrank", arity: 4, [.write], keys: .one, .sortedSet, since: "2.0.0", complexity: "O(M log N)",
            "Removes the members in a range of ranks.", .keyed(SortedSetCommands.removeRange(by: .rank))),
        Command(
            "zremrangebyscore", arity: 4, [.write], keys: .one, .sortedSet, since: "1.2.0", complexity: "O(M log N)",
            "Removes the members in a range of scores.", .keyed(SortedSetCommands.removeRange(by: .score))),
        Command(
            "zremrangebylex", arity: 4, [.write], keys: .one, .sortedSet, since: "2.8.9", complexity: "O(M log N)",
            "Removes the members in a range of names.", .keyed(SortedSetCommands.removeRange(by: .name))),
        Command(
            "zpopmin", arity: -2, [.write, .fast], keys: .one, .sortedSet, since: "5.0.0", complexity: "O(M log N)",
            "Removes and returns the members with the lowest scores.", .keyed(SortedSetCommands.pop(highest: false))),
        Command(
            "zpopmax", arity: -2, [.write, .fast], keys: .one, .sortedSet, since: "5.0.0", complexity: "O(M log N)",
            "Removes and returns the members with the highest scores.", .keyed(SortedSetCommands.pop(highest: true))),
        Command(
            "zmpop", arity: -4, [.write], spread: .survey, keys: .counted(at: 1), .sortedSet, since: "7.0.0",
            complexity: "O(K + M log N)", "Pops members from the first sorted set that has any.",
            .keyed(SortedSetCommands.popFirstOfMany)),
        Command(
            "zcard", arity: 2, [.readonly, .fast], keys: .one, .sortedSet, since: "1.2.0", "Counts the members.",
            .keyed(SortedSetCommands.count)),
        Command(
            "zcount", arity: 4, [.readonly, .fast], keys: .one, .sortedSet, since: "2.0.0", complexity: "O(log N)",
            "Counts the members in a range of scores.", .keyed(SortedSetCommands.countRange(by: .score))),
        Command(
            "zlexcount", arity: 4, [.readonly, .fast], keys: .one, .sortedSet, since: "2.8.9", complexity: "O(log N)",
            "Counts the members in a range of names.", .keyed(SortedSetCommands.countRange(by: .name))),
        Command(
            "zscore", arity: 3, [.readonly, .fast], keys: .one, .sortedSet, since: "1.2.0", complexity: "O(log N)",
            "Returns a member's score.", .keyed(SortedSetCommands.score)),
        Command(
            "zmscore", arity: -3, [.readonly, .fast], keys: .one, .sortedSet, since: "6.2.0", complexity: "O(log N)",
            "Returns the scores of several members.", .keyed(SortedSetCommands.scores)),
        Command(
            "zrank", arity: -3, [.readonly, .fast], keys: .one, .sortedSet, since: "2.0.0", complexity: "O(log N)",
            "Returns a member's rank, from the lowest score.", .keyed(SortedSetCommands.rank(reversed: false))),
        Command(
            "zrevrank", arity: -3, [.readonly, .fast], keys: .one, .sortedSet, since: "2.0.0", complexity: "O(log N)",
            "Returns a member's rank, from the highest score.", .keyed(SortedSetCommands.rank(reversed: true))),
        Command(
            "zrange", arity: -4, [.readonly], keys: .one, .sortedSet, since: "1.2.0", complexity: "O(log N + M)",
            "Returns a range of members by rank, score or name.", .keyed(SortedSetCommands.range())),
        Command(
            "zrevrange", arity: -4, [.readonly], keys: .one, .sortedSet, since: "1.2.0", complexity: "O(log N + M)",
            "Returns a range of ranks, from the highest score.",
            .keyed(SortedSetCommands.range(by: .rank, reversed: true))),
        Command(
            "zrangebyscore", arity: -4, [.readonly], keys: .one, .sortedSet, since: "1.0.5",
            complexity: "O(log N + M)", "Returns a range of scores.",
            .keyed(SortedSetCommands.range(by: .score, reversed: false))),
        Command(
            "zrevrangebyscore", arity: -4, [.readonly], keys: .one, .sortedSet, since: "2.2.0",
            complexity: "O(log N + M)", "Returns a range of scores in reverse.",
            .keyed(SortedSetCommands.range(by: .score, reversed: true))),
        Command(
            "zrangebylex", arity: -4, [.readonly], keys: .one, .sortedSet, since: "2.8.9", complexity: "O(log N + M)",
            "Returns a range of names.", .keyed(SortedSetCommands.range(by: .name, reversed: false))),
        Command(
            "zrevrangebylex", arity: -4, [.readonly], keys: .one, .sortedSet, since: "2.8.9",
            complexity: "O(log N + M)", "Returns a range of names in reverse.",
            .keyed(SortedSetCommands.range(by: .name, reversed: true))),
        Command(
            "zrangestore", arity: -5, [.write, .denyOOM], spread: .borrow, keys: .two, .sortedSet, since: "6.2.0",
            complexity: "O(M log N)", "Stores a range of members under another key.",
            .keyed(SortedSetCommands.storeRange)),
        Command(
            "zrandmember", arity: -2, [.readonly], keys: .one, .sortedSet, since: "6.2.0", complexity: "O(M log N)",
            "Returns random members.", .keyed(SortedSetCommands.random)),
        Command(
            "zscan", arity: -3, [.readonly], keys: .one, .sortedSet, since: "2.8.0", complexity: "O(log N + M)",
            "Iterates over members and scores.", .keyed(SortedSetCommands.scan)),
        Command(
            "zunion", arity: -3, [.readonly, .heavy], spread: .borrow, keys: .counted(at: 1), .sortedSet,
            since: "6.2.0",
            complexity: "O(N log N)", "Returns the union of sorted sets.", .keyed(SortedSetCommands.combine(.union))),
        Command(
            "zinter", arity: -3, [.readonly, .heavy], spread: .borrow, keys: .counted(at: 1), .sortedSet,
            since: "6.2.0",
            complexity: "O(K N log N)", "Returns the intersection of sorted sets.",
            .keyed(SortedSetCommands.combine(.intersection))),
        Command(
            "zdiff", arity: -3, [.readonly, .heavy], spread: .borrow, keys: .counted(at: 1), .sortedSet, since: "6.2.0",
            complexity: "O(K N log N)", "Returns the members of a sorted set that the others lack.",
            .keyed(SortedSetCommands.combine(.difference))),
        Command(
            "zunionstore", arity: -4, [.write, .denyOOM, .heavy], spread: .borrow, keys: .destinationAndCounted,
            .sortedSet, since: "2.0.0",
            complexity: "O(N log N)", "Stores the union of sorted sets.", .keyed(SortedSetCommands.store(.union))),
        Command(
            "zinterstore", arity: -4, [.write, .denyOOM, .heavy], spread: .borrow, keys: .destinationAndCounted,
            .sortedSet, since: "2.0.0",
            complexity: "O(K N log N)", "Stores the intersection of sorted sets.",
            .keyed(SortedSetCommands.store(.intersection))),
        Command(
            "zdiffstore", arity: -4, [.write, .denyOOM, .heavy], spread: .borrow, keys: .destinationAndCounted,
            .sortedSet, since: "6.2.0",
            complexity: "O(K N log N)", "Stores the members of a sorted set that the others lack.",
            .keyed(SortedSetCommands.store(.difference))),
        Command(
            "zintercard", arity: -3, [.readonly, .heavy], spread: .borrow, keys: .counted(at: 1), .sortedSet,
            since: "7.0.0",
            complexity: "O(K N log N)", "Counts the members that sorted sets share.",
            .keyed(SortedSetCommands.countIntersection)),
    ]
}
