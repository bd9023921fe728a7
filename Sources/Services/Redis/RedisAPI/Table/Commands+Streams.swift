import RedisCommands
import Web

extension CommandTable {
    static let streamCommands = streamEntryCommands + streamGroupCommands + streamContainers

    /// Resolves `$` for a blocking XREAD.
    static let lastStreamID = Command.hidden(
        "stream-last-id", arity: 2, [.readonly, .readsStructures], keys: .one, .keyed(StreamCommands.lastID))

    private static let streamEntryCommands: [Command] = [
        Command(
            "xadd", arity: -5, [.write, .denyOOM, .fast], keys: .one, .stream, since: "5.0.0", complexity: "O(log N)",
            "Appends an entry to a stream, and optionally trims it.", .keyed(StreamCommands.add)),
        Command(
            "xlen", arity: 2, [.readonly, .fast], keys: .one, .stream, since: "5.0.0", complexity: "O(log N)",
            "Counts the entries of a stream.", .keyed(StreamCommands.length)),
        Command(
            "xrange", arity: -4, [.readonly], keys: .one, .stream, since: "5.0.0",
            complexity: "O(log N + M), M entries returned",
            "Returns the entries between two ids.", .keyed(StreamCommands.range(reversed: false))),
        Command(
            "xrevrange", arity: -4, [.readonly], keys: .one, .stream, since: "5.0.0",
            complexity: "O(log N + M), M entries returned",
            "Returns the entries between two ids, newest first.", .keyed(StreamCommands.range(reversed: true))),
        Command(
            "xread", arity: -4, [.readonly, .blocking], spread: .survey, keys: .streams, .stream, since: "5.0.0",
            complexity: "O(log N + M), M entries returned",
            "Returns the entries of streams after given ids, and can wait for them.", .keyed(StreamCommands.read)),
        Command(
            "xdel", arity: -3, [.write, .fast], keys: .one, .stream, since: "5.0.0", complexity: "O(log N) per id",
            "Deletes entries from a stream.", .keyed(StreamCommands.delete)),
        Command(
            "xtrim", arity: -4, [.write], keys: .one, .stream, since: "5.0.0",
            complexity: "O(log N + M), M entries removed",
            "Removes the oldest entries of a stream.", .keyed(StreamCommands.trim)),
        Command(
            "xsetid", arity: -3, [.write, .denyOOM, .fast], keys: .one, .stream, since: "5.0.0", complexity: "O(log N)",
            "Sets a stream's last id and counters.", .keyed(StreamCommands.setID)),
    ]

    private static let streamGroupCommands: [Command] = [
        Command(
            "xreadgroup", arity: -7, [.write, .blocking, .copiesData], spread: .survey, keys: .streams, .stream,
            since: "5.0.0", complexity: "O(log N) per entry",
            "Delivers entries to a consumer of a group, and can wait for them.", .keyed(StreamCommands.readAsGroup)),
        Command(
            "xack", arity: -4, [.write, .fast], keys: .one, .stream, since: "5.0.0", complexity: "O(log N) per id",
            "Acknowledges entries that a group was delivered.", .keyed(StreamGroupCommands.acknowledge)),
        Command(
            "xpending", arity: -3, [.readonly], keys: .one, .stream, since: "5.0.0", complexity: "O(log N) per entry",
            "Lists or summarizes a group's unacknowledged entries.", .keyed(StreamGroupCommands.pending)),
        Command(
            "xclaim", arity: -6, [.write, .fast, .copiesData], keys: .one, .stream, since: "5.0.0",
            complexity: "O(log N) per id", "Hands unacknowledged entries to another consumer.",
            .keyed(StreamGroupCommands.claim)),
        Command(
            "xautoclaim", arity: -6, [.write, .fast, .copiesData], keys: .one, .stream, since: "6.2.0",
            complexity: "O(log N) per entry",
            "Finds idle unacknowledged entries and hands them to a consumer.", .keyed(StreamGroupCommands.autoClaim)),
    ]

    private static let streamContainers: [Command] = [
        Command(
            "xgroup", arity: -2, [], roles: .authenticated, .stream, since: "5.0.0",
            complexity: "Depends on subcommand.", "Manages consumer groups.",
            subcommands: groupSubcommands, .container),
        Command(
            "xinfo", arity: -2, [], roles: .authenticated, .stream, since: "5.0.0",
            complexity: "Depends on subcommand.", "Describes streams.", subcommands: streamInfoSubcommands, .container),
    ]

    private static let groupSubcommands: [Command] = [
        Command(
            "xgroup|create", arity: -5, usage: "<key> <group> <id>|$ [MKSTREAM] [ENTRIESREAD <count>]",
            [.write, .denyOOM], keys: .second, .stream, since: "5.0.0",
            "Creates a consumer group.", .keyed(StreamGroupCommands.create)),
        Command(
            "xgroup|setid", arity: -5, usage: "<key> <group> <id>|$ [ENTRIESREAD <count>]", [.write], keys: .second,
            .stream, since: "5.0.0", "Sets a group's last delivered id.", .keyed(StreamGroupCommands.setID)),
        Command(
            "xgroup|destroy", arity: 4, usage: "<key> <group>", [.write], keys: .second, .stream, since: "5.0.0",
            complexity: "O(N), N pending entries", "Removes a consumer group.", .keyed(StreamGroupCommands.destroy)),
        Command(
            "xgroup|createconsumer", arity: 5, usage: "<key> <group> <consumer>", [.write, .denyOOM], keys: .second,
            .stream, since: "6.2.0", "Adds a consumer to a group.", .keyed(StreamGroupCommands.createConsumer)),
        Command(
            "xgroup|delconsumer", arity: 5, usage: "<key> <group> <consumer>", [.write], keys: .second, .stream,
            since: "5.0.0", complexity: "O(log N) per pending entry",
            "Removes a consumer and its pending entries.", .keyed(StreamGroupCommands.deleteConsumer)),
        Command(
            "xgroup|help", arity: 2, [.loading, .stale], roles: .authenticated, .stream, since: "5.0.0",
            "Lists the subcommands.", .local(CommandHelp.handler)),
    ]

    private static let streamInfoSubcommands: [Command] = [
        Command(
            "xinfo|stream", arity: -3, usage: "<key> [FULL [COUNT <count>]]", [.readonly], keys: .second, .stream,
            since: "5.0.0", complexity: "O(log N), or O(N) with FULL",
            "Describes a stream.", .keyed(StreamInfoCommands.stream)),
        Command(
            "xinfo|groups", arity: 3, usage: "<key>", [.readonly], keys: .second, .stream, since: "5.0.0",
            complexity: "O(log N) per group", "Lists a stream's consumer groups.", .keyed(StreamInfoCommands.groups)),
        Command(
            "xinfo|consumers", arity: 4, usage: "<key> <group>", [.readonly], keys: .second, .stream, since: "5.0.0",
            complexity: "O(log N) per consumer", "Lists a group's consumers.", .keyed(StreamInfoCommands.consumers)),
        Command(
            "xinfo|help", arity: 2, [.loading, .stale], roles: .authenticated, .stream, since: "5.0.0",
            "Lists the subcommands.", .local(CommandHelp.handler)),
    ]
}
