import Cluster
import Reactor
import RedisCommands
import Web

/// The names that a command accesses. They are checked against the patterns of a restricted token.
enum NameReach: Sendable {
    /// The words that the command's row declares as keys, if any.
    case keys
    /// These words are channels.
    case channels(KeyPositions)
    /// These words are patterns of channels.
    case channelPatterns(KeyPositions)
    /// The command itself filters its output to the names that the caller may access.
    case permitted
    /// The command can access any name, so restricted tokens may not call it.
    case everything
}

extension Caller {
    /// Returns an error if this caller may not run `command` with `arguments`. Every key is checked.
    ///
    /// - Parameter database: the one that the command will run in.
    func refusal(of command: Command, _ arguments: Arguments, in database: DatabaseID) -> CommandError? {
        switch self {
        case .anybody: return nil
        case .unauthenticated: return command.roles.contains(.open) ? nil : .noAuth
        case .token(let token):
            if command.concession?.permits(self, arguments, in: database) == true { return nil }
            if let refusal = token.roles.refusal(
                of: command, arguments, advice: command.concession?.advice(arguments, in: database) ?? "")
            {
                return refusal
            }
            guard let patterns, !command.roles.contains(.open) else { return nil }
            return Self.refusal(of: command, arguments, to: patterns)
        }
    }

    private static func refusal(
        of command: Command, _ arguments: Arguments, to patterns: NamePatterns
    ) -> CommandError? {
        switch command.reach {
        case .keys:
            for index in command.keys.indexes(in: arguments) where !patterns.contain(arguments[index]) {
                return .noPermissionForKey
            }
            if command.readsUnnamedKeys(arguments) { return .noPermissionForKey }
        case .channels(let indexes):
            for index in indexes.indexes(in: arguments.count) where !patterns.contain(arguments[index]) {
                if command.concession?.opens(arguments[index]) == true { continue }
                return .noPermissionForChannel
            }
        case .channelPatterns(let indexes):
            for index in indexes.indexes(in: arguments.count) where !patterns.containAll(matching: arguments[index]) {
                if command.concession?.opens(arguments[index]) == true { continue }
                return .noPermissionForChannel
            }
        case .permitted: return nil
        case .everything: return .noPermission(toRun: command, because: "its token is limited to some keys")
        }
        return nil
    }
}

/// These errors begin with Redis 7's wording, except for the last two, which Redis does not have.
extension CommandError {
    static let noAuth = CommandError("NOAUTH Authentication required.")
    static let noAuthForHello = CommandError(
        "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> "
            + "<pass> option can be used to authenticate the client and select the RESP protocol version at the same "
            + "time")
    static let wrongPassword = CommandError("WRONGPASS invalid username-password pair or user is disabled.")
    static let tokensUnknown = CommandError("LOADING " + LoopAccess.unsureText)
    static let noPermissionForKey = CommandError(
        "NOPERM this user has no permissions to access one of the keys used as arguments")
    static let noPermissionForChannel = CommandError(
        "NOPERM this user has no permissions to access one of the channels used as arguments")

    static func noPermission(toRun command: Command, because reason: String) -> CommandError {
        CommandError("NOPERM this user has no permissions to run the '\(command.name)' command: \(reason)")
    }

    static func missingRole(for command: Command, advice: String = "") -> CommandError {
        let names = command.roles.names.joined(separator: " or ")
        return noPermission(toRun: command, because: "its token needs the role \(names)\(advice)")
    }

    /// `wait`: nanoseconds.
    static func rateLimited(_ wait: UInt64) -> CommandError {
        CommandError("ERR the rate limit of this token is used up, retry in \((wait + 999_999) / 1_000_000) ms")
    }

    static func tooManyLogins(_ seconds: UInt64) -> CommandError {
        CommandError("ERR too many failed logins from this address, retry in \(seconds) s")
    }

    var isRefusalOfAccess: Bool { kind == .forbidden }
}
