import RedisCommands
import Web

extension CommandTable {
    static let blockingCommands: [Command] = [
        Command(
            "blpop", arity: -3, [.write, .blocking], spread: .survey, keys: .allButLast, .list, since: "2.0.0",
            complexity: "O(K)",
            "Pops the first item of a list, and waits for one if need be.",
            .keyed(BlockingCommands.popItem(fromEnd: false))),
        Command(
            "brpop", arity: -3, [.write, .blocking], spread: .survey, keys: .allButLast, .list, since: "2.0.0",
            complexity: "O(K)",
            "Pops the last item of a list, and waits for one if need be.",
            .keyed(BlockingCommands.popItem(fromEnd: true))),
        Command(
            "blmove", arity: 6, [.write, .denyOOM, .movesItem, .blocking], keys: .two, .list, since: "6.2.0",
            complexity: "O(log N)", "Moves an item between lists, and waits for one if need be.",
            .keyed(BlockingCommands.move)),
        Command(
            "brpoplpush", arity: 4, [.write, .denyOOM, .movesItem, .blocking], keys: .two, .list, since: "2.2.0",
            complexity: "O(log N)", "Moves a list's last item to the head of another, and waits for one if need be.",
            .keyed(BlockingCommands.moveEndToHead)),
        Command(
            "blmpop", arity: -5, [.write, .blocking], spread: .survey, keys: .counted(at: 2), .list, since: "7.0.0",
            complexity: "O(K + M)", "Pops items from the first list that has any, and waits if none has.",
            .keyed(BlockingCommands.popItems)),
        Command(
            "bzpopmin", arity: -3, [.write, .blocking, .fast], spread: .survey, keys: .allButLast, .sortedSet,
            since: "5.0.0",
            complexity: "O(K + log N)", "Pops the member with the lowest score, and waits for one if need be.",
            .keyed(BlockingCommands.popMember(highest: false))),
        Command(
            "bzpopmax", arity: -3, [.write, .blocking, .fast], spread: .survey, keys: .allButLast, .sortedSet,
            since: "5.0.0",
            complexity: "O(K + log N)", "Pops the member with the highest score, and waits for one if need be.",
            .keyed(BlockingCommands.popMember(highest: true))),
        Command(
            "bzmpop", arity: -5, [.write, .blocking], spread: .survey, keys: .counted(at: 2), .sortedSet,
            since: "7.0.0",
            complexity: "O(K + M log N)", "Pops members from the first sorted set that has any, and waits if none has.",
            .keyed(BlockingCommands.popMembers)),
        Command(
            "wait", arity: 3, [.noScript, .connection], roles: .authenticated, .connection, since: "3.0.0",
            "Returns 1 if a second node is known to have this connection's writes, else 0.",
            .steps(WriteConfirmation.wait)),
    ]
}
