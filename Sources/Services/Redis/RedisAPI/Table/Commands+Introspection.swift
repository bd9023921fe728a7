import Host
import Reactor
import RedisCommands
import Settings
import Web

extension CommandTable {
    static let introspectionCommands: [Command] = [
        Command(
            "command", arity: -1, [.loading, .stale], roles: .authenticated, .connection, since: "2.8.13",
            complexity: "O(N), N commands",
            "Describes each command: arity, flags, keys.", subcommands: introspectionSubcommands,
            .local { context, _ in .array(IntrospectionCommands.offered(context).map(\.description)) })
    ]

    private static let introspectionSubcommands: [Command] = [
        Command(
            "command|count", arity: 2, [.loading, .stale], roles: .authenticated, .connection, since: "2.8.13",
            "Counts the commands.",
            .local { context, _ in .integer(IntrospectionCommands.offered(context).count) }),
        Command(
            "command|list", arity: -2, usage: "[FILTERBY (MODULE|ACLCAT|PATTERN) <word>]", [.loading, .stale],
            roles: .authenticated, .connection, since: "7.0.0", complexity: "O(N), N commands",
            "Lists command names, optionally filtered.", .local(IntrospectionCommands.list)),
        Command(
            "command|info", arity: -2, usage: "[<name> ...]", [.loading, .stale], roles: .authenticated, .connection,
            since: "2.8.13",
            complexity: "O(N), N commands", "Describes the given commands.",
            .local(IntrospectionCommands.info)),
        Command(
            "command|docs", arity: -2, usage: "[<name> ...]", [.loading, .stale], roles: .authenticated, .connection,
            since: "7.0.0",
            complexity: "O(N), N commands",
            "Summaries, groups and costs of commands.",
            .local(IntrospectionCommands.docs)),
        Command(
            "command|getkeys", arity: -4, usage: "<command> [<word> ...]", [.loading, .stale], roles: .authenticated,
            .connection,
            since: "2.8.13",
            complexity: "O(N), N words", "Lists a command's keys.",
            .local(IntrospectionCommands.keys)),
        Command(
            "command|getkeysandflags", arity: -4, usage: "<command> [<word> ...]", [.loading, .stale],
            roles: .authenticated, .connection,
            since: "7.0.0",
            complexity: "O(N), N words", "Lists a command's keys and how it uses them.",
            .local(IntrospectionCommands.keysAndFlags)),
        Command(
            "command|help", arity: 2, [.loading, .stale], roles: .authenticated, .connection, since: "5.0.0",
            "Lists the subcommands.", .local(CommandHelp.handler)),
    ]
}

/// `COMMAND`: describes the command table in Redis 7's format.
enum IntrospectionCommands {
    /// The commands that this node offers.
    static func offered(_ context: CommandContext) -> [Command] {
        CommandTable.shared.commands.filter { isOffered($0, context) }
    }

    private static func isOffered(_ command: Command, _ context: CommandContext) -> Bool {
        context.node.settings.isDevelopment || !command.flags.contains(.devOnly)
    }

    /// Returns the command or subcommand with this name, ignoring case.
    private static func named(_ name: Span<UInt8>, _ context: CommandContext) -> Command? {
        let text = String(copying: name).lowercased()
        let parts = text.split(separator: "|", maxSplits: 1, omittingEmptySubsequences: false)
        guard let first = parts.first, let command = CommandTable.shared.command(named: Array(first.utf8).span) else {
            return nil
        }
        let found = parts.count == 1 ? command : command.subcommands.first { $0.name == text }
        return isOffered(command, context) ? found : nil
    }

    static let list: LocalHandler = { context, arguments throws(CommandError) in
        let commands = offered(context)
        let all = commands + commands.flatMap(\.subcommands)
        if arguments.count == 2 { return names(all) { _ in true } }
        guard arguments.count == 5, arguments.has("filterby", at: 2) else { throw .syntax }
        if arguments.has("module", at: 3) {
            return arguments.text(4) == JSONModule.name ? names(all) { $0.group == .json } : .array([])
        }
        if arguments.has("aclcat", at: 3) {
            let category = "@" + arguments.text(4).lowercased()
            return names(all) { $0.categories.contains { $0.description == category } }
        }
        guard arguments.has("pattern", at: 3) else { throw .syntax }
        let pattern = GlobPattern(arguments[4], ignoringCase: true, textMax: 64)
        return names(all) { pattern.matches($0.name.utf8.span) }
    }

    private static func names(_ commands: [Command], _ isWanted: (Command) -> Bool) -> Reply {
        .array(commands.filter(isWanted).map { .text($0.name) })
    }

    /// Limits the names to the number of commands, because a description is far longer than its name.
    private static func checkNames(_ arguments: Arguments) throws(CommandError) {
        guard arguments.count - 2 <= CommandTable.shared.rows.count else {
            throw CommandError("ERR more names than there are commands")
        }
    }

    /// Returns one entry per name, which is null for an unknown command.
    static let info: LocalHandler = { context, arguments throws(CommandError) in
        guard arguments.count > 2 else { return .array(offered(context).map(\.description)) }
        try checkNames(arguments)
        var items: [Reply] = []
        for index in 2..<arguments.count {
            items.append(named(arguments[index], context)?.description ?? .null)
        }
        return .array(items)
    }

    /// Unknown names are left out.
    static let docs: LocalHandler = { context, arguments throws(CommandError) in
        guard arguments.count > 2 else { return .map(offered(context).flatMap(\.documentation)) }
        try checkNames(arguments)
        var items: [Reply] = []
        for index in 2..<arguments.count {
            if let command = named(arguments[index], context) { items += command.documentation }
        }
        return .map(items)
    }

    static let keys: LocalHandler = { context, arguments throws(CommandError) in
        let list = called(arguments)
        let command = try called(list.arguments, context)
        return .array(command.keys.indexes(in: list.arguments).map { .bytes(list.arguments[$0]) })
    }

    static let keysAndFlags: LocalHandler = { context, arguments throws(CommandError) in
        let list = called(arguments)
        let command = try called(list.arguments, context)
        var items: [Reply] = []
        for use in KeyUse.of(command) {
            let flags = use.flagsOfCall(command, list.arguments).map { Reply.status($0) }
            // The search for an optional destination finds word 1 too, which has a use of its own.
            for index in use.keys.indexes(in: list.arguments) where index > 1 || !use.keys.isMovable {
                items.append(.array([.bytes(list.arguments[index]), .set(flags)]))
            }
        }
        return .array(items)
    }

    /// The command that COMMAND GETKEYS is asked about.
    private static func called(_ arguments: Arguments) -> ArgumentList {
        var list = ArgumentList()
        for index in 2..<arguments.count { list.append(arguments[index]) }
        return list
    }

    private static func called(
        _ arguments: Arguments, _ context: CommandContext
    ) throws(CommandError) -> Command {
        let invalid = CommandError("ERR Invalid command specified")
        guard var command = named(arguments[0], context) else { throw invalid }
        if !command.subcommands.isEmpty, arguments.count > 1 {
            let name = "\(command.name)|\(arguments.text(1).lowercased())"
            guard let found = command.subcommands.first(where: { $0.name == name }) else { throw invalid }
            command = found
        }

        guard !command.keys.isNone else { throw CommandError("ERR The command has no key arguments") }
        guard command.takes(arguments.count) else {
            throw CommandError("ERR Invalid number of arguments specified for command")
        }
        let keysMin = command.isScript ? 0 : command.keys == .destinationAndCounted ? 2 : 1
        guard Array(command.keys.indexes(in: arguments)).count >= keysMin else {
            throw CommandError("ERR Invalid arguments specified for command")
        }
        return command
    }

}
