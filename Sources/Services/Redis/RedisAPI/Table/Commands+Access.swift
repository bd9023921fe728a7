import RedisCommands
import Web

// ACL support is limited to a client's questions about itself, because the tokens file defines the users.

extension CommandTable {
    static let accessCommands: [Command] = [
        Command(
            "acl", arity: -2, [], roles: .authenticated, .server, since: "6.0.0", complexity: "Depends on subcommand.",
            "Inspects users; each token is one.",
            subcommands: [
                Command(
                    "acl|whoami", arity: 2, [.noScript, .loading, .stale, .connection], roles: .authenticated, .server,
                    since: "6.0.0", "Returns the token's name, or `default` without a tokens file.",
                    .local { context, _ throws(CommandError) in .text(try context.session().caller.userName) }),
                Command(
                    "acl|help", arity: 2, [.loading, .stale], roles: .authenticated, .server, since: "6.0.0",
                    "Lists the subcommands.", .local(CommandHelp.handler)),
            ], .container)
    ]
}
