import Reactor
import RedisCommands
import Web

// There are no functions. Test harnesses begin by removing all of them, which succeeds.

extension CommandTable {
    static let functionCommands: [Command] = [
        Command(
            "function", arity: -2, [], roles: .authenticated, .scripting, since: "7.0.0",
            complexity: "Depends on subcommand.", "Functions are not supported.",
            subcommands: [
                Command(
                    "function|flush", arity: -2, usage: "[ASYNC|SYNC]", [.write, .noScript], .scripting, since: "7.0.0",
                    "Removes all functions: there are none.",
                    .local { _, arguments throws(CommandError) in
                        guard arguments.count <= 3 else { throw .wrongWords(arguments, of: "FUNCTION") }
                        guard arguments.count == 2 || arguments.has("sync", at: 2) || arguments.has("async", at: 2)
                        else { throw CommandError("ERR FUNCTION FLUSH only supports SYNC|ASYNC option") }
                        return .ok
                    }),
                Command(
                    "function|help", arity: 2, [.loading, .stale], roles: .authenticated, .scripting, since: "7.0.0",
                    "Lists the subcommands.", .local(CommandHelp.handler)),
            ], .container)
    ]
}
