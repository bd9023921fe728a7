import Reactor
import RedisCommands
import Web

extension CommandTable {
    static let connectionCommands: [Command] = [
        Command(
            "ping", arity: -1, [.fast, .whileSubscribed], inScripts: .run, roles: .authenticated, .connection,
            since: "1.0.0",
            "Returns PONG, or its argument.", .local(ConnectionCommands.ping)),
        Command(
            "echo", arity: 2, [.loading, .stale, .fast], inScripts: .run, roles: .authenticated, .connection,
            since: "1.0.0",
            "Returns its argument.",
            .local { _, arguments throws(CommandError) in .bytes(arguments[1]) }),
        Command(
            "auth", arity: -2, [.noScript, .loading, .stale, .fast, .noAuth, .allowBusy, .connection], .connection,
            since: "1.0.0", complexity: "O(N), N passwords of the user",
            "Authenticates with a token. Always succeeds without a tokens file.",
            .local(ConnectionCommands.auth)),
        Command(
            "hello", arity: -1, [.noScript, .loading, .stale, .fast, .noAuth, .allowBusy, .connection], .connection,
            since: "6.0.0", "Selects RESP2 or RESP3 and describes the server.", .control(.hello)),
        Command(
            "select", arity: 2, [.loading, .stale, .fast, .connection], inScripts: .select, roles: .authenticated,
            .connection,
            since: "1.0.0",
            "Chooses a database, 0 to 22.", .local(ConnectionCommands.select)),
        Command(
            "quit", arity: -1,
            [.noScript, .loading, .stale, .fast, .noAuth, .allowBusy, .connection, .whileSubscribed], .connection,
            since: "1.0.0", "Replies OK and disconnects.", .control(.quit)),
        Command(
            "reset", arity: 1,
            [.noScript, .loading, .stale, .fast, .noAuth, .allowBusy, .connection, .whileSubscribed], .connection,
            since: "6.2.0", "Restores the connection's defaults.", .control(.reset)),
    ]
}

enum ConnectionCommands {
    static let ping: LocalHandler = { context, arguments throws(CommandError) in
        guard arguments.count <= 2 else { throw .arity("ping") }
        guard context.client?.isConfinedToSubscriptions != true else {
            return .array([.text("pong"), arguments.count == 2 ? .bytes(arguments[1]) : .text("")])
        }
        return arguments.count == 2 ? .bytes(arguments[1]) : .status("PONG")
    }

    /// `AUTH [name] token`
    static let auth: LocalHandler = { context, arguments throws(CommandError) in
        guard arguments.count <= 3 else { throw .syntax }
        let parts = LoopRedis.of(context.loop)
        guard !parts.access.isUnguarded else { return .ok }
        guard let client = context.client, let connection = parts.resp.clients[client.id] else { throw .noAuth }
        if arguments.count == 3 {
            try connection.logIn(name: arguments[1], token: arguments[2])
        } else {
            try connection.logIn(name: nil, token: arguments[1])
        }
        return .ok
    }

    static let select: LocalHandler = { context, arguments throws(CommandError) in
        let clients = LoopRedis.of(context.loop).resp.clients
        guard let client = context.client, let connection = clients[client.id] else { return .ok }
        try connection.select(arguments)
        return .ok
    }
}
