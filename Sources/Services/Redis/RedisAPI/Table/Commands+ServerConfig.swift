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
            "config|set", arity: -4, usage: "<name> <value> ...", administrative, .server, since: "2.0.0",
            complexity: "O(N), N parameters",
            "Changes settings at run time.", .node(ConfigCommands.set)),
        Command(
            "config|resetstat", arity: 2, administrative, .server, since: "2.0.0",
            "Resets the INFO counters.", .node(ConfigCommands.resetStatistics)),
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
    /// `CONFIG GET pattern …`: names and values, each name once; a name without wildcards as the client wrote it.
    static let get: LocalHandler = { context, arguments throws(CommandError) in
        var items: [Reply] = []
        var seen: Set<String> = []
        let shown = context.caller.roles.contains(.admin) ? ConfigParameter.all : ConfigParameter.open
        for index in 2..<arguments.count {
            let isPattern = arguments[index].indices.contains { "*?[".utf8.contains(arguments[index][$0]) }
            for parameter in shown.matching(arguments[index]) {
                let name = isPattern ? parameter.name : arguments.text(index)
                guard seen.insert(parameter.name).inserted else { continue }
                items += [.text(name), .text(parameter.value(context.node))]
            }
        }
        return .map(items)
    }

    /// `CONFIG SET name value …`: all of them, or none.
    static let set: NodeHandler = { context, list, completion in
        let arguments = list.arguments
        var changes: [ConfigParameter.Change] = []
        var events: KeyEventTypes?
        do throws(CommandError) {
            guard arguments.count % 2 == 0 else { throw .arity("config|set") }
            for (parameter, value) in try pairs(arguments) {
                if let change = try parameter.change(context.node, value) { changes.append(change) }
                if case .keyEvents = parameter.setting { events = KeyEventTypes(value) }
            }
        } catch {
            return completion(.error(error))
        }
        guard let events else { return apply(changes, context, completion: completion) }
        context.node.redis.keyEvents.set(events, by: context.caller.userName) { [changes] isSet in
            context.loop.executeHereOrThere {
                guard isSet else { return completion(.error(registryFull)) }
                apply(changes, context, completion: completion)
            }
        }
    }

    private static let registryFull = CommandError(
        "ERR CONFIG SET failed - the cluster has no room for another setting")

    private static func apply(
        _ changes: [ConfigParameter.Change], _ context: CommandContext, completion: @escaping @Sendable (Reply) -> Void
    ) {
        for change in changes { change(context.node) }
        context.node.group.gather(on: context.loop) { loop in
            LoopRedis.of(loop).resp.adoptSettings()
        } completion: { _ in
            completion(.ok)
        }
    }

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
                throw parameter.fault("duplicate parameter")
            }
            pairs.append((parameter, arguments.text(index + 1)))
        }
        return pairs
    }

    static let resetStatistics: NodeHandler = { context, _, completion in
        context.node.group.gather(on: context.loop) { loop in
            LoopRedis.of(loop).resp.resetStatistics()
        } completion: { _ in
            completion(.ok)
        }
    }

}
