import CacheAPI
import CacheEngine
import Cluster
import Reactor
import RedisCommands
import Web

/// FLUSHDB, DBSIZE, KEYS, SCAN and RANDOMKEY as commands of a durable database's one partition, so that they are part
/// of their transaction. By themselves they walk the database in steps, and other clients get in between.
///
/// The key of each hidden command is the database's empty name. All but `size` go on with the patterns of the caller's
/// token, and then the words as the client sent them.
enum WholeDatabase {
    static let commands = [size] + inPlace.values.sorted { $0.name < $1.name }

    /// Also serves DBSIZE in a `DurableBatch`.
    static let size = Command(
        "durable-dbsize", arity: 2, [.readonly, .fast], keys: .one, roles: [], .generic, since: "", complexity: "O(1)",
        "",
        .keyed { keys, arguments throws(CommandError) in
            guard let keyspace = keys as? ShardKeyspace else { throw .syntax }
            return .integer(keyspace.entries(of: DatabaseID(of: arguments[1])))
        })

    /// By the name that clients send.
    private static let inPlace: [String: Command] = [
        "flushdb": command("flushdb", .write) { keyspace, search, words throws(CommandError) in
            try Flush.check(words)
            keyspace.removeAll(ofDurable: search.database)
            return .ok
        },
        "keys": command("keys", [.readonly, .heavy], words: 2) { _, search, words throws(CommandError) in
            try search.reply(to: .keys, words)
        },
        "scan": command("scan", .readonly, words: 2) { _, search, words throws(CommandError) in
            try search.reply(to: .scan, words)
        },
        "randomkey": command("randomkey", .readonly) { _, search, _ throws(CommandError) in
            let drawn = search.shards[0].assumeIsolated { [database = search.database] shard in
                var random = LoopRandom()
                return database.partition.flatMap { shard.randomKey(of: $0, in: database, using: &random) }
            }
            if let drawn { return .bytes(drawn) }
            // Sampling fails if most entries have expired.
            return try search.firstKey() ?? .null
        },
    ]

    static func covers(_ queued: QueuedCommand) -> Bool {
        queued.database.isDurable && queued.command.asksEveryNode
            && (queued.command.name == "dbsize" || inPlace[queued.command.name] != nil)
    }

    /// Returns the call that runs a command at the partition, or the command itself unless this type `covers` it.
    static func bind(_ queued: QueuedCommand, _ caller: Caller) -> QueuedCommand {
        guard covers(queued) else { return queued }
        var words = [queued.database.key(for: Span())]
        let command = inPlace[queued.command.name] ?? size
        if command !== size {
            var writer = WireWriter()
            if let patterns = caller.patterns { writer.append(list: patterns.texts) { $0.append(data: $1) } }
            let list = queued.list
            words += [writer.bytes] + (0..<list.count).map { list.arguments.bytes($0) }
        }

        var call = command.call(words)
        call.database = queued.database
        return call
    }

    /// - Parameter wordsMin: the least number of words that a client sends.
    private static func command(
        _ name: String, _ flags: CommandFlags, words wordsMin: Int = 1,
        _ body: @escaping @Sendable (ShardKeyspace, ScriptSearch, Arguments) throws(CommandError) -> Reply
    ) -> Command {
        .hidden(
            "durable-\(name)", arity: -3 - wordsMin, flags, keys: .one,
            .keyed { keys, arguments throws(CommandError) in
                let database = DatabaseID(of: arguments[1])
                guard let keyspace = keys as? ShardKeyspace, database.isDurable else { throw .syntax }
                var words = ArgumentList()
                for index in 3..<arguments.count { words.append(word: index, of: arguments) }

                // A primary that stays silent for longer is taken for dead.
                let end = EventLoop.nanoseconds + UInt64(ScriptControl.millisecondsMax) * 1_000_000
                let search = ScriptSearch(
                    shards: [ScriptRunner.current.executor.shard], database: database,
                    permitted: try patterns(in: arguments[2])
                ) { EventLoop.nanoseconds > end }
                do throws(CommandError) {
                    return try body(keyspace, search, words.arguments)
                } catch {
                    throw error == .scriptKilled ? .searchTooSlow : error
                }
            })
    }

    private static func patterns(in word: Span<UInt8>) throws(CommandError) -> NamePatterns? {
        guard !word.isEmpty else { return nil }
        var reader = WireReader(word)
        let texts = try? reader.list(max: NamePatterns.countMax) { reader throws(WireError) in try reader.data() }
        guard let texts else { throw .syntax }
        return NamePatterns(texts)
    }
}

extension CommandError {
    fileprivate static let searchTooSlow = CommandError(
        "ERR in a transaction, a search may take \(ScriptControl.millisecondsMax) ms: send it apart, or use SCAN")
}
