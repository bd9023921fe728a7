import RedisCommands
import Web

extension CommandTable {
    static let transactionCommands: [Command] = [
        Command(
            "multi", arity: 1, [.noScript, .loading, .stale, .fast, .allowBusy, .connection], roles: .authenticated,
            .transactions,
            since: "1.2.0",
            "Queues the following commands until EXEC.", .control(.multi)),
        Command(
            "exec", arity: 1, [.noScript, .loading, .stale, .skipSlowLog, .connection], roles: .authenticated,
            .transactions, since: "1.2.0",
            complexity: "O(N)", "Runs the queued commands, unless a watched key has changed.", .control(.exec)),
        Command(
            "discard", arity: 1, [.noScript, .loading, .stale, .fast, .allowBusy, .connection], roles: .authenticated,
            .transactions,
            since: "2.0.0",
            complexity: "O(N)", "Drops the queued commands.", .control(.discard)),
        Command(
            "watch", arity: -2, [.noScript, .loading, .stale, .fast, .allowBusy, .connection, .noMulti], keys: .all,
            roles: .authenticated, .transactions,
            since: "2.2.0", complexity: "O(N)",
            "Aborts the next EXEC if one of these keys changes.", .control(.watch)),
        Command(
            "unwatch", arity: 1, [.noScript, .loading, .stale, .fast, .allowBusy, .connection], roles: .authenticated,
            .transactions,
            since: "2.2.0",
            complexity: "O(N)", "Stops watching all keys.",
            .local { context, _ throws(CommandError) in
                context.client?.watched = WatchedKeys()
                return .ok
            }),
    ]
}
