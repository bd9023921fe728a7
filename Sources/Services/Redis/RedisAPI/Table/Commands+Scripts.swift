import CacheAPI
import Host
import Reactor
import RedisCommands
import Web

// Scripts in Lua: see `ScriptRunner`.

extension CommandTable {
    static let scriptCommands: [Command] = [
        Command(
            "eval", arity: -3, [.noScript, .stale, .script, .mayReplicate], keys: .counted(at: 2), roles: .scripts,
            .scripting, since: "2.6.0", complexity: cost, "Runs a Lua script.",
            .keyed { keys, arguments throws(CommandError) in
                try ScriptRunner.current.evaluate(arguments, ScriptScope(), on: keys)
            }),
        Command(
            "evalsha", arity: -3, [.noScript, .stale, .script, .mayReplicate], keys: .counted(at: 2), roles: .scripts,
            .scripting, since: "2.6.0", complexity: cost, "Runs a cached script by its SHA-1 digest.",
            .keyed { keys, arguments throws(CommandError) in
                try ScriptRunner.current.evaluate(arguments, ScriptScope(isByName: true), on: keys)
            }),
        Command(
            "eval_ro", arity: -3, [.noScript, .readonly, .stale, .script], keys: .counted(at: 2), roles: .scripts,
            .scripting, since: "7.0.0", complexity: cost, "Runs a script that changes nothing.",
            .keyed { keys, arguments throws(CommandError) in
                try ScriptRunner.current.evaluate(arguments, ScriptScope(isReadOnly: true), on: keys)
            }),
        Command(
            "evalsha_ro", arity: -3, [.noScript, .readonly, .stale, .script], keys: .counted(at: 2), roles: .scripts,
            .scripting, since: "7.0.0", complexity: cost,
            "Runs a script that changes nothing, by the SHA-1 digest of its text.",
            .keyed { keys, arguments throws(CommandError) in
                try ScriptRunner.current.evaluate(arguments, ScriptScope(isByName: true, isReadOnly: true), on: keys)
            }),
        Command(
            "script", arity: -2, [], roles: .authenticated, .scripting, since: "2.6.0",
            complexity: "Depends on subcommand.", "Manages cached scripts.",
            subcommands: subcommands, .container),
    ]

    private static let cost = "Depends on the script."

    private static let subcommands: [Command] = [
        Command(
            "script|load", arity: 3, usage: "<script>", [.noScript, .stale], roles: .scripts, .scripting,
            since: "2.6.0", complexity: "O(N)", "Caches a script for EVALSHA and returns its digest.",
            .node(ScriptCommands.load)),
        Command(
            "script|exists", arity: -3, usage: "<sha1> [<sha1> ...]", [.noScript], roles: .scripts, .scripting,
            since: "2.6.0", complexity: "O(N)", "Checks which scripts are cached.",
            .local { context, arguments throws(CommandError) in
                let scripts = ScriptRunner.of(context.loop)
                return .array((2..<arguments.count).map { .flag(scripts.knows(arguments[$0])) })
            }),
        Command(
            "script|flush", arity: -2, usage: "[ASYNC|SYNC]", [.noScript], roles: .scripts, .scripting,
            since: "2.6.0", complexity: "O(N)", "Forgets all scripts.", .node(ScriptCommands.flush)),
        Command(
            "script|kill", arity: 2, [.noScript, .allowBusy], roles: .scripts, .scripting, since: "2.6.0",
            "Ends long-running scripts and undoes their writes.", .node(ScriptCommands.kill)),
        Command(
            "script|help", arity: 2, [.loading, .stale], roles: .authenticated, .scripting, since: "5.0.0",
            "Lists the subcommands.", .local(CommandHelp.handler)),
    ]
}

enum ScriptCommands {
    static let load: NodeHandler = { context, list, completion in
        let arguments = list.arguments
        let text = arguments[2]
        let script: Script
        do throws(CommandError) {
            let scripts = ScriptRunner.of(context.loop)
            script = try scripts.compile(text, SHA1Digest(of: text))
            guard scripts.hasRoom(for: script) else { throw .tooManyScripts }
        } catch {
            return completion(.error(error))
        }
        onService(context, completion) { service, done in service.load(script) { done(.bytes(script.digits)) } }
    }

    static let flush: NodeHandler = { context, list, completion in
        let arguments = list.arguments
        let isUnderstood = arguments.count == 3 && (arguments.has("sync", at: 2) || arguments.has("async", at: 2))
        guard arguments.count == 2 || isUnderstood else {
            return completion(.error(CommandError("ERR SCRIPT FLUSH only support SYNC|ASYNC option")))
        }
        onService(context, completion) { service, done in service.flush { done(.ok) } }
    }

    /// This node comes first: the script may be blocking the loop that talks to the others.
    static let kill: NodeHandler = { context, _, completion in
        if context.node.redis.scripts.kill() { return completion(.ok) }
        guard context.coordinator.hasOthers else { return completion(.error(.notBusy)) }
        onService(context, completion) { service, done in service.killOnPeers { done($0 ? .ok : .error(.notBusy)) } }
    }

    /// Does `work` in the service and brings its reply back.
    private static func onService(
        _ context: CommandContext, _ completion: @escaping @Sendable (Reply) -> Void,
        _ work: @escaping @Sendable (isolated ScriptService, _ done: @escaping @Sendable (Reply) -> Void) -> Void
    ) {
        ScriptService.of(context.node).tell { service in
            work(service) { reply in context.loop.executeHereOrThere { completion(reply) } }
        }
    }
}
