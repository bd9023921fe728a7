import RedisCommands
import Web

extension CommandTable {
    static let jsonCommands: [Command] = singleDocumentCommands + otherDocumentCommands + [moduleCommand]

    private static let documentCost = "O(N) in the size of the document"

    private static func json(
        _ name: String, _ arity: Int, _ flags: CommandFlags, _ summary: String, _ handler: @escaping KeyedHandler
    ) -> Command {
        Command(
            "json." + name, arity: arity, flags.union(.readsWholeValue), keys: .one, .json, since: "8.0.0",
            complexity: documentCost, summary,
            .keyed(handler))
    }

    private static let singleDocumentCommands: [Command] = [
        json("set", -4, [.write, .denyOOM, .createsDocument], "Stores a value at a path.", JSONCommands.set),
        json("get", -2, [.readonly], "Returns the values at some paths.", JSONCommands.get),
        json("merge", 4, [.write, .denyOOM, .createsDocument], "Applies a merge patch at a path.", JSONCommands.merge),
        json("del", -2, [.write], "Deletes values.", JSONCommands.delete),
        json("forget", -2, [.write], "Deletes values, like JSON.DEL.", JSONCommands.delete),
        json("clear", -2, [.write], "Empties arrays and objects, and sets numbers to 0.", JSONCommands.clear),
        json("type", -2, [.readonly], "Returns the types of values.", JSONCommands.type),
        json("toggle", 3, [.write, .denyOOM], "Inverts booleans.", JSONCommands.toggle),
        json("numincrby", 4, [.write, .denyOOM], "Adds to numbers.", JSONCommands.increment),
        json("nummultby", 4, [.write, .denyOOM], "Multiplies numbers.", JSONCommands.multiply),
        json("strappend", -3, [.write, .denyOOM], "Appends to strings.", JSONCommands.appendString),
        json("strlen", -2, [.readonly], "Returns the lengths of strings.", JSONCommands.stringLength),
        json("arrappend", -4, [.write, .denyOOM], "Appends to arrays.", JSONCommands.appendToArray),
        json("arrinsert", -5, [.write, .denyOOM], "Inserts into arrays.", JSONCommands.insertIntoArray),
        json("arrindex", -4, [.readonly], "Finds a value in arrays.", JSONCommands.findInArray),
        json("arrlen", -2, [.readonly], "Returns the lengths of arrays.", JSONCommands.arrayLength),
        json(
            "arrpop", -2, [.write, .copiesData], "Takes elements out of arrays.", JSONCommands.popFromArray),
        json("arrtrim", 5, [.write], "Trims arrays to a range.", JSONCommands.trimArray),
        json("objkeys", -2, [.readonly], "Returns the names in objects.", JSONCommands.objectKeys),
        json("objlen", -2, [.readonly], "Counts the members of objects.", JSONCommands.objectLength),
        json("resp", -2, [.readonly], "Returns values as nested replies.", JSONCommands.resp),
    ]

    private static let otherDocumentCommands: [Command] = [
        Command(
            "json.mget", arity: -3, [.readonly], spread: .split(.list), keys: .allButLast, .json, since: "8.0.0",
            complexity: documentCost, "Returns one path of several documents.", .keyed(JSONCommands.getMany)),
        Command(
            "json.mset", arity: -4, [.write, .denyOOM, .createsDocument], spread: .split(.allDone),
            keys: KeyPositions(first: 1, last: -1, step: 3), .json, since: "8.0.0", complexity: documentCost,
            "Stores several values.", .keyed(JSONCommands.setMany)),
        Command(
            "json.debug", arity: -2, [], roles: .authenticated, .json, since: "8.0.0",
            complexity: "Depends on subcommand.", "Describes documents.",
            subcommands: [
                Command(
                    "json.debug|memory", arity: -3, usage: "<key> [<path>]", [.readonly], keys: .second, .json,
                    since: "8.0.0", complexity: documentCost, "Returns the sizes of values.",
                    .keyed(JSONCommands.memory)),
                Command(
                    "json.debug|help", arity: 2, [.loading, .stale], roles: .authenticated, .json, since: "8.0.0",
                    "Lists the subcommands.", .local(CommandHelp.handler)),
            ], .container),
    ]

    private static let moduleCommand = Command(
        "module", arity: -2, [], roles: .authenticated, .server, since: "4.0.0", complexity: "Depends on subcommand.",
        "Describes modules.",
        subcommands: [
            Command(
                "module|list", arity: 2, [.noScript], roles: .authenticated, .server, since: "4.0.0",
                "Names ReJSON, whose commands are built in.", .local { _, _ in .array([JSONModule.reply]) }),
            Command(
                "module|help", arity: 2, [.loading, .stale], roles: .authenticated, .server, since: "5.0.0",
                "Lists the subcommands.", .local(CommandHelp.handler)),
        ], .container)
}

/// Libraries look for this module before they use the JSON commands.
enum JSONModule {
    static let name = "ReJSON"
    private static let version = 80_000

    static let infoLine = "name=\(name),ver=\(version),api=1,filters=0,usedby=[],using=[],options=[]"
    static let reply = Reply.map([
        .text("name"), .text(name), .text("ver"), .integer(version), .text("path"), .text(""), .text("args"),
        .array([]),
    ])
}
