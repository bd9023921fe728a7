import Cluster
import Reactor
import RedisCommands
import Settings
import Web

/// Calls of a command that a token may make without the command's role. Frameworks send these in ordinary work, and
/// would otherwise be given the admin token.
enum RoleExemption: Sendable {
    /// FLUSHDB, for a token that could list and delete every key anyway. Not in the databases of queues and sessions.
    case cacheDatabase
    /// CONFIG GET of `ConfigParameter.open`.
    case openParameters
    /// CONFIG SET of keyspace events alone, which then only adds to them.
    case moreEvents
    /// CLIENT LIST, which then shows only the token's own connections.
    case ownConnections
    /// SUBSCRIBE to `SentinelEvents`.
    case sentinelChannels
    /// PSUBSCRIBE to them.
    case sentinelPatterns

    /// Whether applications choose the database by themselves, or `tribe init` once led them there.
    private static func holdsQueues(_ database: DatabaseID) -> Bool {
        database.isDurable && database.shown.value <= 8
    }

    func permits(_ caller: Caller, _ arguments: Arguments, in database: DatabaseID) -> Bool {
        switch self {
        case .cacheDatabase: caller.mayChangeAllKeys && !Self.holdsQueues(database)
        case .moreEvents: caller.mayChangeAllKeys && arguments.count == 4 && Self.setsEvents(arguments)
        case .ownConnections: caller.roles.contains(.read) && caller.patterns == nil
        case .sentinelChannels, .sentinelPatterns: (1..<arguments.count).allSatisfy { opens(arguments[$0]) }
        case .openParameters:
            // The command itself refuses too many patterns, before it compiles any.
            arguments.count - 2 > ConfigCommands.patternsMax
                || (2..<arguments.count).allSatisfy { !ConfigParameter.open.matching(arguments[$0]).isEmpty }
        }
    }

    /// Whether every token may subscribe to this channel or pattern.
    func opens(_ name: Span<UInt8>) -> Bool {
        switch self {
        case .sentinelChannels: SentinelEvents.isReserved(name)
        case .sentinelPatterns: SentinelEvents.isOpenPattern(name)
        case .cacheDatabase, .openParameters, .moreEvents, .ownConnections: false
        }
    }

    /// Returns advice to append to a refusal: how to manage without the command's role.
    func advice(_ arguments: Arguments, in database: DatabaseID) -> String {
        let allKeys = "the roles read and write without a limit on keys"
        switch self {
        case .cacheDatabase where Self.holdsQueues(database):
            return " in database \(database.shown), which holds queues and sessions. Give a cache one of the "
                + "databases 16 to 22"
        case .cacheDatabase: return ", or \(allKeys)"
        case .moreEvents where Self.setsEvents(arguments):
            return ". With \(allKeys) it can add to \(KeyEventSwitch.parameter), if that is the only parameter. Or set "
                + "\(KeyEventSwitch.setting.key) in cluster.json"
        case .ownConnections: return ", or the role read without a limit on keys"
        case .moreEvents, .openParameters, .sentinelChannels, .sentinelPatterns: return ""
        }
    }

    private static func setsEvents(_ arguments: Arguments) -> Bool {
        stride(from: 2, to: arguments.count, by: 2).contains { arguments.has("notify-keyspace-events", at: $0) }
    }
}

extension Caller {
    fileprivate var mayChangeAllKeys: Bool { roles.contains([.read, .write]) && patterns == nil }
}
