import CacheEngine
import Cluster
import Host
import Reactor
import RedisCommands
import Settings
import Web

/// Reads and writes the log of all channels, a stream in durable database 15. Use it in tasks of the executor's loop.
struct ChannelStore: Sendable {
    private let executor: CommandExecutor

    static let keys = ChannelKeys.names
    /// Each append is announced on this channel of Redis.
    static let wakeChannel = "tribe:channels"
    /// Milliseconds for which an event is kept.
    private static let ageMax = 86_400_000

    init(on loop: EventLoop) { executor = LoopRedis.of(loop).executor }

    private var policy: ChannelService.Policy { ChannelService.of(executor.node).policy }

    /// Returns the new entry's position. For a `start` in a non-empty log, it only returns the newest position.
    func append(
        _ kind: ChannelEntry.Kind, _ channel: ChannelName? = nil, data: [UInt8] = [], idempotencyKey: [UInt8]? = nil
    ) async throws(Problem) -> String {
        let name = channel?.bytes ?? []
        let key = idempotencyKey.map { key in
            let scoped = [UInt8(name.count)] + name + key
            return SHA256Digest(of: scoped.span).bytes
        }
        let limits = [policy.historyBytes, Self.ageMax].map { Array(String($0).utf8) }
        // Full memory must not keep a grant alive. The history's size bounds the growth.
        let script = kind == .revoke ? ChannelScripts.appendDespiteFullMemory : ChannelScripts.append
        let words = ["eval", script, "2"] + Self.keys + [kind.rawValue]
        guard case .bytes(let id) = try await run(words, [name, data, key ?? []] + limits) else {
            throw Problem(.idempotencyKeyReused, "This Idempotency-Key was already used with other data.")
        }
        return String(decoding: id, as: UTF8.self)
    }

    /// Never writes, because a single key would make a restore refuse. An empty position is the start of the log.
    func page(after position: String) async throws(Problem) -> ChannelPage {
        let start = position.isEmpty ? "-" : "(" + position
        guard let page = ChannelPage(try await run(["eval_ro", ChannelScripts.page, "2"] + Self.keys + [start])) else {
            throw Problem(.internalError, "The log of channels gave an unreadable page.")
        }
        return page
    }

    func delete() async throws(Problem) { _ = try await run(["del"] + Self.keys) }

    private func run(_ words: [String], _ values: [[UInt8]] = []) async throws(Problem) -> Reply {
        let list = ArgumentList(words.map { Array($0.utf8) } + values)
        let database = try database()
        do throws(CommandError) {
            let queued = QueuedCommand(
                command: try executor.table.resolve(list.arguments), list: list, database: database)
            return try await executor.reply(to: executor.bind(queued, .anybody))
        } catch {
            throw Self.problem(error)
        }
    }

    /// Requires a data directory, since a restart would lose events silently. `tribe dev` keeps nothing, so is exempt.
    private func database() throws(Problem) -> DatabaseID {
        let node = executor.node
        guard !node.live.hasOldData else { throw .oldData }
        guard node.settings.dataDir != nil || node.settings.isDevelopment else {
            throw Problem(.conflict, "Channels need a disk: give the node a dataDir.")
        }
        return ChannelKeys.database.database
    }

    private static func problem(_ error: CommandError) -> Problem {
        if error.text.hasPrefix(ChannelScripts.foreignCode) {
            let key = error.text.trimmingPrefix(ChannelScripts.foreignCode)
            return Problem(.conflict, "The key \(key) of database 15 holds something else. Rename or delete it.")
        }
        let code: ProblemCode =
            switch error.kind {
            case .outOfMemory: .outOfMemory
            case .unavailable: .noQuorum
            case .other where [.outcomeUnknown, .outcomeForgotten, .notEnoughCopies].contains(error): .deadline
            case .other, .forbidden: .internalError
            }
        return Problem(code, "Database 15, which keeps the events, answered: \(error.text)")
    }
}
