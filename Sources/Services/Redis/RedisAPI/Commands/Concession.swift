import Cluster
import Reactor
import RedisCommands
import Web

/// Calls of a command that a token may make without the command's role. Frameworks send these in ordinary work, and
/// would otherwise be given the admin token.
enum Concession: Sendable {
    /// FLUSHDB in the cache, for a token that could list and delete every key anyway.
    case cacheDatabase
    /// CONFIG GET of `ConfigParameter.open`.
    case openParameters
    /// CLIENT LIST, which then shows only the token's own connections.
    case ownConnections
    /// SUBSCRIBE to the channel of `SentinelMaster`.
    case masterChannel

    func permits(_ caller: Caller, _ arguments: Arguments, in database: DatabaseID) -> Bool {
        switch self {
        case .cacheDatabase: caller.roles.contains([.read, .write]) && caller.patterns == nil && !database.isGroup
        case .ownConnections: caller.roles.contains(.read) && caller.patterns == nil
        case .masterChannel: (1..<arguments.count).allSatisfy { SentinelMaster.isChannel(arguments[$0]) }
        case .openParameters:
            (2..<arguments.count).allSatisfy { !ConfigParameter.open.matching(arguments[$0]).isEmpty }
        }
    }
}
