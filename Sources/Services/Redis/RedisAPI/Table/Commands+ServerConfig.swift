import Host
import Reactor
import RedisCommands
import Web

extension CommandTable {
    static let configCommands: [Command] = [
        Command(
            "config", arity: -2, [], roles: .authenticated, .server, since: "2.0.0",
            complexity: "Depends on subcommand.",
            "Manages the node's settings.", subcommands: configSubcommands, .container)
    ]

    private static let administrative: CommandFlags = [.admin, .noScript, .loading, .stale]

    private static let configSubcommands: [Command] = [
        Command(
            "config|get", arity: -3, usage: "<pattern> ...", administrative, concession: .openParameters, .server,
            since: "2.0.0", complexity: "O(N), N parameters",
            "Reads settings by name or pattern.", .local(ConfigCommands.get)),
        Command(
            "config|set", arity: -4, usage: "<name> <value> ...", administrative, concession: .moreEvents, .server,
            since: "2.0.0", complexity: "O(N), N parameters",
            "Changes settings at run time.", .steps(ConfigCommands.set)),
        Command(
            "config|resetstat", arity: 2, administrative, .server, since: "2.0.0",
            "Resets the INFO counters.", .steps(ConfigCommands.resetStatistics)),
        Command(
            "config|rewrite", arity: 2, administrative, .server, since: "2.8.0",
            "Always fails: edit cluster.json instead.",
            .local { _, _ throws(CommandError) in
                throw CommandError("ERR The server is running without a config file")
            }),
        Command(
            "config|help", arity: 2, [.loading, .stale], roles: .authenticated, .server, since: "5.0.0",
            "Lists the subcommands.", .local(CommandHelp.handler)),
    ]
}

extension ConfigParameter {
    /// Every token may read these, because client libraries do when they connect.
    static let open = ["databases", "maxmemory-policy", KeyEventSwitch.parameter, "timeout"].compactMap(named)
}

extension [ConfigParameter] {
    func matching(_ text: Span<UInt8>) -> [ConfigParameter] {
        let pattern = GlobPattern(text, ignoringCase: true, textMax: ConfigParameter.nameMax)
        return filter { pattern.matches($0.name.utf8.span) }
    }
}

enum ConfigCommands {
    /// Each pattern of a CONFIG GET is compiled and tried on every parameter, while the loop serves nobody else.
    static let patternsMax = 256

    /// `CONFIG GET pattern …`: returns each matching name once, with its value. Exact names keep the client's spelling.
    static let get: LocalHandler = { context, arguments throws(CommandError) in
        guard arguments.count - 2 <= patternsMax else {
            throw CommandError("ERR CONFIG GET takes at most \(patternsMax) patterns")
        }
        var items: [Reply] = []
        var seen: Set<String> = []
        let shown = context.caller.roles.contains(.admin) ? ConfigParameter.all : ConfigParameter.open
        for index in 2..<arguments.count {
            let isPattern = arguments[index].indices.contains { "*?[".utf8.contains(arguments[index][$0]) }
            for parameter in shown.matching(arguments[index]) {
                let name = isPattern ? parameter.name : arguments.text(index)
                guard seen.insert(parameter.name).inserted else { continue }
                items += [.text(name), .text(parameter.value(context.node, in: context.database))]
            }
        }
        return .map(items)
    }

    /// `CONFIG SET name value …`: all of them, or none.
    static let set: StepsHandler = { context, list in
        guard list.count % 2 == 0 else { throw CommandError.arity("config|set") }
        var changes: [ConfigParameter.Change] = []
        var events: KeyEventTypes?
        for (parameter, value) in try pairs(list.arguments) {
            if let change = try parameter.parseChange(context.node, value, in: context.database) {
                changes.append(change)
            }
            if case .keyEvents = parameter.setting { events = KeyEventTypes(value) }
        }

        if let events {
            let keyEvents = context.node.redis.keyEvents
            let author = context.caller.userName
            let onlyAdds = !context.caller.roles.contains(.admin)
            guard await awaitCallback({ keyEvents.set(events, onlyAdds: onlyAdds, by: author, completion: $0) }) else {
                throw registryFull
            }
        }

        for change in changes { change(context.node) }
        _ = await context.node.loopSet.gather { LoopRedis.of($0).resp.adoptSettings() }
        return .ok
    }

    private static let registryFull = CommandError(
        "ERR CONFIG SET failed - the cluster has no room for another setting: set cache.keyspaceEvents in cluster.json")

    private static func pairs(
        _ arguments: Arguments
    ) throws(CommandError) -> [(parameter: ConfigParameter, value: String)] {
        var pairs: [(parameter: ConfigParameter, value: String)] = []
        for index in stride(from: 2, to: arguments.count, by: 2) {
            let name = arguments.text(index)
            guard let parameter = ConfigParameter.named(name) else {
                throw CommandError("ERR Unknown option or number of arguments for CONFIG SET - '\(name)'")
            }
            guard !pairs.contains(where: { $0.parameter.name == parameter.name }) else {
                throw parameter.makeError("duplicate parameter")
            }
            pairs.append((parameter, arguments.text(index + 1)))
        }
        return pairs
    }

    static let resetStatistics: StepsHandler = { context, _ in
        _ = await context.node.loopSet.gather { LoopRedis.of($0).resp.resetStatistics() }
        return .ok
    }
}
