import RedisCommands

extension CommandTable {
    static let listCommands: [Command] = [
        Command(
            "lpush", arity: -3, [.write, .denyOOM, .fast], keys: .one, .list, since: "1.0.0", complexity: "O(log N)",
            "Adds items at the head of a list.", .keyed(ListCommands.push(atEnd: false))),
        Command(
            "rpush", arity: -3, [.write, .denyOOM, .fast], keys: .one, .list, since: "1.0.0", complexity: "O(log N)",
            "Adds items at the end of a list.", .keyed(ListCommands.push(atEnd: true))),
        Command(
            "lpushx", arity: -3, [.write, .denyOOM, .fast], keys: .one, .list, since: "2.2.0", complexity: "O(log N)",
            "Adds items at the head of a list that exists.", .keyed(ListCommands.push(atEnd: false, mustExist: true))),
        Command(
            "rpushx", arity: -3, [.write, .denyOOM, .fast], keys: .one, .list, since: "2.2.0", complexity: "O(log N)",
            "Adds items at the end of a list that exists.", .keyed(ListCommands.push(atEnd: true, mustExist: true))),
        Command(
            "lpop", arity: -2, [.write, .fast], keys: .one, .list, since: "1.0.0", complexity: "O(log N + M)",
            "Removes and returns the first items.", .keyed(ListCommands.pop(fromEnd: false))),
        Command(
            "rpop", arity: -2, [.write, .fast], keys: .one, .list, since: "1.0.0", complexity: "O(log N + M)",
            "Removes and returns the last items.", .keyed(ListCommands.pop(fromEnd: true))),
        Command(
            "lmpop", arity: -4, [.write], spread: .survey, keys: .counted(at: 1), .list, since: "7.0.0",
            complexity: "O(K + M)",
            "Pops items from the first list that has any.", .keyed(ListCommands.popFirstOfMany)),
        Command(
            "lmove", arity: 5, [.write, .denyOOM, .movesItem], keys: .two, .list, since: "6.2.0",
            complexity: "O(log N)", "Moves an item from one list to another.", .keyed(ListCommands.move)),
        Command(
            "rpoplpush", arity: 3, [.write, .denyOOM, .movesItem], keys: .two, .list, since: "1.2.0",
            complexity: "O(log N)", "Moves the last item of a list to the head of another.",
            .keyed(ListCommands.moveEndToHead)),
        Command(
            "llen", arity: 2, [.readonly, .fast], keys: .one, .list, since: "1.0.0", "Returns the length of a list.",
            .keyed(ListCommands.length)),
        Command(
            "lindex", arity: 3, [.readonly], keys: .one, .list, since: "1.0.0", complexity: "O(log N)",
            "Returns the item at an index.", .keyed(ListCommands.item)),
        Command(
            "lrange", arity: 4, [.readonly], keys: .one, .list, since: "1.0.0", complexity: "O(log N + M)",
            "Returns a range of items.", .keyed(ListCommands.range)),
        Command(
            "lpos", arity: -3, [.readonly, .readsWholeValue], keys: .one, .list, since: "6.0.6", complexity: "O(N)",
            "Returns the indexes of matching items.", .keyed(ListCommands.positions)),
        Command(
            "lset", arity: 4, [.write, .denyOOM], keys: .one, .list, since: "1.0.0", complexity: "O(log N)",
            "Overwrites the item at an index.", .keyed(ListCommands.set)),
        Command(
            "linsert", arity: 5, [.write, .denyOOM, .readsWholeValue], keys: .one, .list, since: "2.2.0",
            complexity: "O(N)",
            "Inserts an item before or after another.", .keyed(ListCommands.insert)),
        Command(
            "ltrim", arity: 4, [.write], keys: .one, .list, since: "1.0.0", complexity: "O(log N + M)",
            "Removes the items outside a range.", .keyed(ListCommands.trim)),
        Command(
            "lrem", arity: 4, [.write, .readsWholeValue], keys: .one, .list, since: "1.0.0", complexity: "O(N)",
            "Removes matching items.", .keyed(ListCommands.remove)),
    ]
}
