import Cluster
import Host
import Reactor
import RedisCommands
import Settings
import Web

// HELLO, RESET, SELECT and CLIENT REPLY: the commands that configure a connection.

extension RESPConnection {
    /// `HELLO [version [AUTH name token] [SETNAME name]]`. Applies all options or none.
    func hello(_ arguments: Arguments) throws(CommandError) {
        // Redis queues HELLO, and then switches protocols in the middle of EXEC's reply.
        try refuseInTransaction()
        var version = session.version
        if arguments.count > 1 {
            let number = try arguments.integer(
                1, CommandError("ERR Protocol version is not an integer or out of range"))
            guard let known = UInt8(exactly: number).flatMap(RESPVersion.init(rawValue:)) else {
                throw CommandError("NOPROTO unsupported protocol version")
            }
            version = known
        }

        var name: [UInt8]?
        var auth: Int?
        var index = 2
        while index < arguments.count {
            if arguments.has("auth", at: index), index + 2 < arguments.count {
                auth = index
                index += 3
            } else if arguments.has("setname", at: index), index + 1 < arguments.count {
                name = try ClientSession.name(arguments[index + 1])
                index += 2
            } else {
                let option = CommandError.repeated(arguments[index], max: .max)
                throw CommandError("ERR Syntax error in HELLO option '\(option)'")
            }
        }

        if let auth {
            try logIn(name: arguments[auth + 1], token: arguments[auth + 2])
        } else if isUnauthenticated {
            throw .noAuthForHello
        }

        session.version = version
        if let name { session.name = name }
        updateMode()
        let reply = Self.helloReply(session)
        replyInTurn { $0.write(reply) }
    }

    private static func helloReply(_ session: ClientSession) -> Reply {
        .map([
            .text("server"), .text("redis"), .text("version"), .text(TribeVersion.redis),
            .text("proto"), .integer(Int(session.version.rawValue)), .text("id"), .integer(Int64(clamping: session.id)),
            .text("mode"), .text("standalone"), .text("role"), .text("master"), .text("modules"), .array([]),
        ])
    }

    /// Restores the state of a new connection.
    func reset() {
        leavePubSub()
        session.reset()
        session.caller = server.access.newcomer
        updateSufficientRoles()
        admission.noteLimits(areForUnauthenticated: isUnauthenticated)
        updateMode()
        replyInTurn { $0.simple("RESET") }
    }

    /// `SELECT database`. It also runs when it is queued, because later commands depend on it.
    func select(_ arguments: Arguments) throws(CommandError) {
        defer { updateMode() }
        do throws(CommandError) {
            session.select(try arguments.database(1))
            session.databaseError = nil
            session.hasSelected = true
        } catch {
            session.databaseError = error
            throw error
        }
    }

    /// Whether the command runs even though the client believes that it is in another database.
    func mayFollowRefusedSelect(_ command: Command) -> Bool {
        switch command.handler {
        case .control(.quit), .control(.reset): true
        // The failed SELECT broke the transaction, and the client must be able to end it.
        case .control(.exec), .control(.discard): session.transaction != nil
        case .control, .container, .keyed, .get, .set, .local, .node: command.name == "select"
        }
    }

    /// `CLIENT REPLY ON|OFF|SKIP`: only ON is answered.
    func setReplyMode(_ arguments: Arguments) throws(CommandError) {
        try refuseInTransaction()
        if arguments.has("on", at: 2) {
            session.replyMode = .on
            replyInTurn { $0.ok() }
        } else if arguments.has("off", at: 2) {
            session.replyMode = .off
        } else if arguments.has("skip", at: 2) {
            if session.replyMode != .off { session.replyMode = .skipNext }
        } else {
            throw .syntax
        }
    }

    /// Turns replies back on after the skipped command has finished.
    func endSkipping() {
        guard session.replyMode == .skipping else { return }
        session.replyMode = .on
        updateMode()
    }

    /// Writes a push regardless of the reply mode. No earlier reply may be pending.
    func pushInTurn(_ write: (RESPWriter) -> Void) {
        precondition(!order.isPending, "a push ahead of replies that wait")
        write(RESPWriter(connection.output, session.version))
    }
}

extension ClientSession {
    /// Validates a client name: no spaces, and nothing that would break a line of CLIENT LIST.
    static func name(_ bytes: Span<UInt8>) throws(CommandError) -> [UInt8] {
        try checked(bytes, "Client names")
    }

    /// `what` names the field in error messages.
    static func checked(_ bytes: Span<UInt8>, _ what: String) throws(CommandError) -> [UInt8] {
        guard bytes.count <= nameMax else { throw CommandError("ERR \(what) have at most \(nameMax) bytes") }
        for index in bytes.indices where !(0x21...0x7E).contains(bytes[index]) {
            throw CommandError("ERR \(what) cannot contain spaces, newlines or special characters.")
        }
        return [UInt8](span: bytes)
    }
}
