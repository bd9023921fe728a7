import CacheEngine
import Cluster
import Reactor
import RedisCommands

/// Decides whether a transaction goes on after each reply.
///
/// It stops at the first `OOM`, because later commands may remove what the refused one was to move. A reply that is too
/// large stops it only before the first write: LRANGE must not lose its items to the DEL behind it, but work that has
/// begun finishes.
struct TransactionProgress {
    /// The error of all remaining commands, which do not run. Nil while the transaction goes on.
    private(set) var stop: CommandError?
    /// The `Reply.weight` that the front can still send.
    private var room: Int?

    init(weightMax: Int? = nil) { room = weightMax }

    /// - Parameter hasWritten: the transaction may have changed a key, with this command or an earlier one.
    mutating func note(_ reply: Reply, hasWritten: Bool) {
        guard stop == nil else { return }
        room? -= reply.weight
        if reply.failure?.kind == .outOfMemory {
            stop = .outOfMemory
        } else if !hasWritten, reply.failure?.isAboutReplySize == true || room ?? 0 < 0 {
            stop = .notBegun
        }
    }

    /// Runs bound commands as one `WriteBatch`. `answer` is called for each, and runs it unless it is given a refusal.
    mutating func run(
        _ commands: [QueuedCommand], on keys: any Keyspace, answer: (QueuedCommand, _ refusal: CommandError?) -> Reply
    ) -> [Reply] {
        let database = commands.lazy.compactMap(\.databaseOfKeys).first ?? .httpCache
        keys.beginBatch(in: database)
        defer { keys.endBatch() }
        let batch = keys.batch
        let lastAtRisk = batch.exceeded.isEmpty ? nil : commands.lastIndex { $0.couldMeet(batch.exceeded, in: keys) }
        if batch.exceeded.contains(.ceiling), let lastAtRisk {
            // Nothing lifts the ceiling, so even a removal must not begin. Only a script could undo its own writes.
            let followsWrite = commands[..<lastAtRisk].contains { $0.command.mayWrite }
            if followsWrite || !commands[lastAtRisk].command.isScript { stop = stop ?? .outOfMemory }
        }

        let replies = commands.enumerated().map { index, queued in
            // A script that meets a limit itself is undone, so only the commands after it matter.
            batch.isHeadedForLimit = index + (queued.command.isScript ? 1 : 0) <= lastAtRisk ?? -1
            let isRefused = queued.command.flags.isAddition && batch.refusesAdditions
            let reply = answer(queued, stop ?? (isRefused ? .outOfMemory(crowdedBy: batch.largeDatabase) : nil))
            note(reply, hasWritten: batch.hasWritten)
            return reply
        }
        if stop == .outOfMemory { (keys as? GatheredKeyspace)?.isCut = true }
        return replies
    }
}

extension QueuedCommand {
    /// These need room, although Redis does not count them as additions.
    private static let fieldDeadlineSetters: Set = ["hexpire", "hpexpire", "hexpireat", "hpexpireat", "hgetex"]

    /// Unlike `database`, this is also known for a command from a peer.
    fileprivate var databaseOfKeys: DatabaseID? {
        let arguments = list.arguments
        for index in command.keys.indexes(in: arguments) { return DatabaseID(of: arguments[index]) }
        return nil
    }

    /// Whether one of `limits` could refuse this command. Scripts of the cache are not held to the kept share, because
    /// a full durable database must not stop work on evictable keys.
    fileprivate func couldMeet(_ limits: WriteBatch.Limits, in keys: any Keyspace) -> Bool {
        let arguments = list.arguments
        if command.name == "persist", limits.contains(.neverEvictedShare), databaseOfKeys?.hasOnePartition == false {
            return keys.facts(of: arguments[1]).map { $0.kind != .bytes && $0.deadlines.expiresAt != 0 } ?? false
        }
        if limits.contains(.ceiling), Self.fieldDeadlineSetters.contains(command.name) { return true }
        guard command.flags.isAddition || (command.isScript && command.mayWrite) else { return false }
        if !limits.isDisjoint(with: [.budget, .ceiling]) || databaseOfKeys?.hasOnePartition == true { return true }

        let facts = command.keys.indexes(in: arguments).map { keys.facts(of: arguments[$0]) }
        switch command.group {
        case .list, .hash, .set, .sortedSet, .stream, .json, .geo:
            // A command with several keys stores its result without a deadline.
            return facts.count > 1 || facts.contains { ($0?.deadlines.expiresAt ?? 0) == 0 }
        case .generic:
            if command.flags.contains(.storesStructure) { return facts.count > 1 }
            return facts.prefix(1).contains { $0?.kind != .bytes && $0?.deadlines.expiresAt == 0 }
        case .string, .bitmap, .hyperloglog, .connection, .server, .pubsub, .transactions, .scripting, .cluster:
            return false
        }
    }
}

extension Reply {
    fileprivate var failure: CommandError? { if case .error(let error) = self { error } else { nil } }
}
