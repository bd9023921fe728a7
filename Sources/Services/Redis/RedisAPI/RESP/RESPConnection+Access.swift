import CacheEngine
import Host
import Reactor
import RedisCommands
import Web

// Authentication and authorization for a Redis connection.

extension RESPConnection {
    /// Whether the node has a tokens file and the client has presented no valid token.
    var isUnauthenticated: Bool {
        if case .unauthenticated = session.caller { true } else { false }
    }

    /// Checks access and charges the token's rate limit, for callers whose roles alone do not decide. Replies with an
    /// error and returns false if the command may not run.
    func admits(_ command: Command, _ row: Int, _ arguments: Arguments) -> Bool {
        if let refusal = session.caller.refusal(of: command, arguments, in: session.nextDatabase) {
            if isUnauthenticated, let lost = session.lostToken { server.access.onInvalidToken(lost) }
            reject(refusal, row)
            return false
        }
        // A transaction is refused as a whole, at EXEC.
        if session.transaction == nil,
            refusesForAge(mayWrite: (try? CommandTable.resolve(command, arguments))?.mayWrite == true, row: row)
                || refusesAfterLoading(
                    hasEffects: (try? CommandTable.resolve(command, arguments))?.hasEffects == true, row: row)
        {
            return false
        }
        guard !admission.hasPaid, !command.roles.contains(.open) else { return true }
        // Refusing MULTI, EXEC, DISCARD or UNWATCH would leave the connection in a state that its client does not
        // expect.
        guard command.group != .transactions || command.name == "watch" else { return true }
        if let wait = session.caller.acquirePermit(now: EventLoop.nanoseconds) {
            if command.name == "watch" { session.watched.isIncomplete = true }
            if command.name == "select" {
                session.databaseError = .selectRateLimited
                updateMode()
            }
            reject(.rateLimited(wait), row)
            return false
        }
        return true
    }

    /// Authenticates the connection with `token`. If given, `name` must be the token's name, or `default`, which
    /// clients without a user name send. The connection ends after too many failures from one address.
    func logIn(name: Span<UInt8>?, token: Span<UInt8>) throws(CommandError) {
        guard !server.access.isUnguarded else { return }
        var login = server.access.login(token, from: connection.peerAddress)
        if case .token(let found) = login, let name, !name.isEqual(to: "default"),
            !name.isEqual(to: found.name.utf8.span)
        {
            login = server.access.failed(from: connection.peerAddress)
        }

        switch login {
        case .token(let token):
            session.caller = .token(token)
            session.lostToken = nil
            if !session.hasSelected { session.select(token.database) }
            updateMode()
            updateSufficientRoles()
        case .wrong:
            throw .wrongPassword
        case .unsure:
            throw .tokensUnknown
        case .tooMany(let seconds):
            // Deferred, so that the error is written first.
            connection.loop.execute { [self] in end() }
            throw .tooManyLogins(seconds)
        }
    }

    func updateSufficientRoles() {
        admission.noteCaller(session.caller, refusesWrites: staleness.isStale || burst.refusal != nil)
    }

    /// Rechecks the caller after the tokens have changed. If its token is gone, the client becomes unauthenticated and
    /// loses its transaction. If it may no longer receive its messages, the connection closes.
    func reconcileCaller() {
        let renewed = server.access.renewed(session.caller)
        if case .token(let token) = session.caller, case .unauthenticated = renewed { session.lostToken = token.digest }
        session.caller = renewed
        updateSufficientRoles()
        guard !isReceivingForbidden else { return connection.close() }
        reconcileBlocking()
        guard isUnauthenticated else { return }
        session.transaction = nil
        session.watched = WatchedKeys()
        applyUnauthenticatedLimits()
        updateMode()
    }

    /// Whether the client is monitoring or subscribed without permission.
    private var isReceivingForbidden: Bool {
        let caller = session.caller
        func isForbidden(_ words: [[UInt8]]) -> Bool {
            var list = ArgumentList()
            for word in words { list.append(word.span) }
            let arguments = list.arguments
            guard let command = executor.table.command(named: arguments[0]) else { return true }
            return caller.refusal(of: command, arguments, in: session.database) != nil
        }

        if session.isMonitor, isForbidden([Array("monitor".utf8)]) { return true }
        guard session.isSubscriber else { return false }
        let hub = PubSubHub.of(connection.loop)
        let channels = hub.names(of: subscriberID, .channel) + hub.names(of: subscriberID, .shardChannel)
        let patterns = hub.names(of: subscriberID, .pattern)
        if !channels.isEmpty, isForbidden([Array("subscribe".utf8)] + channels) { return true }
        return !patterns.isEmpty && isForbidden([Array("psubscribe".utf8)] + patterns)
    }
}

// MARK: - Limits before authentication

extension RESPConnection {
    /// Limits on the commands of an unauthenticated client, as in Redis. The node buffers no more than the client needs
    /// to present a token.
    private static let unauthenticatedArgumentsMax = 10
    private static let unauthenticatedBulkMax = 16 << 10

    static func limits(of session: ClientSession, _ server: RESPLoopServer) -> RESPLimits {
        guard case .unauthenticated = session.caller else { return server.limits }
        var limits = server.limits
        limits.argumentsMax = min(limits.argumentsMax, unauthenticatedArgumentsMax)
        limits.bulkMax = min(limits.bulkMax, unauthenticatedBulkMax)
        return limits
    }

    func applyUnauthenticatedLimits() {
        decoder.limits = Self.limits(of: session, server)
        admission.noteLimits(areForUnauthenticated: true)
    }

    /// Returns the limits for the next command. They stay strict until the client has authenticated.
    func liftLimits() -> RESPLimits {
        admission.noteLimits(areForUnauthenticated: isUnauthenticated)
        return Self.limits(of: session, server)
    }
}

extension RESPLoopServer {
    /// Rechecks every client after the tokens have changed.
    func reconcileCallers() {
        for client in Array(clients.values) { client.reconcileCaller() }
    }
}
