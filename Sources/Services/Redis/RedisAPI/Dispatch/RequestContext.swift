import CacheAPI
import Host
import Reactor
import RedisCommands
import Replication
import Web

/// A client's authority for the commands that it has sent, but that have not begun. The rest of a pipeline can wait
/// long enough for its client to give up and repeat it elsewhere, or to lose its token.
struct RequestContext: Sendable {
    var caller: Caller
    /// No input of these commands arrived earlier. Nil for the node's own work.
    private var arrivedAt: MonotonicTime?
    /// When the client is told that its request has timed out. Nil gives each command the node's own timeout.
    private var deadline: MonotonicTime?
    /// Nil unless a hang-up of the client calls the commands off.
    private(set) var client: ClientPresence?

    /// For the node's own work, and for later steps of a command that must finish or undo what it has begun.
    static let unlimited = RequestContext(caller: .anybody)

    /// A command may outlive the deadline by this much, because peers would refuse a shorter time.
    private static let overrunMax = Forwarder.Limits.timeMin + 2 * Forwarder.tickInterval

    init(caller: Caller, arrivedAt: MonotonicTime? = nil, client: ClientPresence? = nil) {
        self.caller = caller
        self.arrivedAt = arrivedAt
        self.client = client
    }

    /// For parts of one command that begin together. One may have written while another still waits.
    var runningToItsEnd: RequestContext {
        var context = self
        context.client = nil
        return context
    }

    /// Takes over the deadline of a REST request. The exchange then times out only if work outlasts `overrunMax`.
    init(caller: Caller, takingOver exchange: HTTPExchange) {
        self.init(caller: caller, arrivedAt: MonotonicTime(milliseconds: exchange.startedAt / 1_000_000))
        deadline = exchange.deadline
        exchange.expireLater(by: Self.overrunMax)
    }

    /// Looks the caller up again if its token was revoked or changed. Returns whether it did, so
    /// that access must be checked again.
    @discardableResult
    mutating func renew(at executor: CommandExecutor) -> Bool {
        let access = executor.part.access
        switch caller {
        case .anybody: if access.isUnguarded { return false }
        case .unauthenticated: return false
        case .token(let token): if !token.isRevoked { return false }
        }
        caller = access.renewed(caller)
        // This loop's table may still have a token that was removed.
        if case .token(let token) = caller, token.isRevoked { caller = .unauthenticated }
        return true
    }

    /// The reason why a command may no longer begin, apart from the caller's permissions.
    func refusal(mayWrite: Bool, at executor: CommandExecutor) -> CommandError? {
        if isExpired(at: executor) { return .expired }
        guard mayWrite, let arrivedAt, executor.coordinator.replicas.isStale(since: arrivedAt) else { return nil }
        return .stoodStill
    }

    func isExpired(at executor: CommandExecutor) -> Bool { deadline != nil && timeLeft(at: executor) == .zero }

    /// Whether a command that has run waits for a durable database's log beyond its time (durable rule: patience).
    var isPatient: Bool { deadline == nil }

    /// How long a command gets if it begins now.
    func timeLeft(at executor: CommandExecutor) -> Interval {
        deadline.map { $0.since(executor.loop.monotonicNow) } ?? executor.node.live.requestTime
    }
}

extension CommandError {
    static let expired = CommandError("ERR the request timed out before this command began")
}
