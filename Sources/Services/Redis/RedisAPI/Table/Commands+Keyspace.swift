import CacheAPI
import CacheEngine
import Cluster
import Host
import Reactor
import RedisCommands
import Web

/// Commands on all keys of the node or cluster. They visit every loop or partition in short steps, so unlike in Redis
/// they see no snapshot: concurrent writes may or may not show. They fail if a partition is unavailable, so that no
/// reply is silently incomplete.
extension CommandTable {
    static let keyspaceCommands: [Command] = [
        Command(
            "keys", arity: 2, [.readonly, .keyspace, .dangerous], inScripts: .search(.keys), reach: .permitted,
            .generic, since: "1.0.0", complexity: "O(N)",
            "Lists matching keys without blocking.", .steps(KeyspaceCommands.keys)),
        Command(
            "scan", arity: -2, [.readonly, .keyspace], inScripts: .search(.scan), reach: .permitted, .generic,
            since: "2.8.0",
            complexity: "O(1) for every call. O(N) for a complete iteration.",
            "Returns some keys and the next cursor, which is 0 at the end.", .steps(KeyspaceCommands.scan)),
        Command(
            "randomkey", arity: 1, [.readonly, .keyspace], .generic, since: "1.0.0",
            "Picks a random key.", .steps(KeyspaceCommands.randomKey)),
        Command(
            "dbsize", arity: 1, [.readonly, .fast, .keyspace], inScripts: .search(.size), reach: .keys, .server,
            since: "1.0.0",
            "Counts the keys.", .node(KeyspaceCommands.size)),
        Command(
            "flushall", arity: -1, [.write, .keyspace, .dangerous], roles: .admin, .server, since: "1.0.0",
            complexity: "O(N)",
            "Removes every key.", .steps { try await Flush.run(nil, $0, $1) }),
        Command(
            "flushdb", arity: -1, [.write, .keyspace, .dangerous], roles: .admin, concession: .cacheDatabase, .server,
            since: "1.0.0", complexity: "O(N)",
            "Removes every key of the database.",
            .steps { try await Flush.run($0.database, $0, $1) }),
    ]
}

enum KeyspaceCommands {
    /// The size limit of a KEYS reply, counting each name plus 32 bytes.
    static let keysBytesMax = 64 << 20
    /// The size limit of a SCAN reply, regardless of COUNT. The next call continues from there.
    static let scanBytesMax = 4 << 20

    static func keys(_ context: CommandContext, _ list: ArgumentList) async throws -> Reply {
        var filter = KeyFilter()
        filter.permitted = context.caller.patterns
        filter.setPattern(list.arguments[1])
        let walk = context.node.walk(
            callerLoop: context.loop, in: context.database, isReserved: context.isInTransaction)
        // The extra byte distinguishes a reply that just fits from one that is too large.
        let search = try await KeySearch(walk, filter, KeySearch.Limits(bytes: keysBytesMax + 1))
        guard search.byteCount <= keysBytesMax else { throw tooManyKeys }
        return .array(search.keys)
    }

    static let tooManyKeys = CommandError("ERR the matching keys take more than \(keysBytesMax) bytes: use SCAN")

    static func scan(_ context: CommandContext, _ list: ArgumentList) async throws -> Reply {
        // A cursor of the cluster names no loop.
        var request = try ScanRequest(list.arguments, loops: 1)
        request.filter.permitted = context.caller.patterns
        let limits = KeySearch.Limits(entries: request.count, steps: request.stepsMax(loops: 1), bytes: scanBytesMax)
        let walk = ClusterWalk(
            context.node, callerLoop: context.loop, in: context.database, from: request.position,
            isReserved: context.isInTransaction)
        let search = try await KeySearch(walk, request.filter, limits)
        return .array([.text(String(search.position?.scanCursor ?? 0)), .array(search.keys)])
    }

    static func randomKey(_ context: CommandContext, _: ArgumentList) async throws -> Reply {
        try await RandomKey(context).find().map { .bytes($0) } ?? .null
    }

    /// Entries that have expired and are not removed yet count, as in Redis.
    static func size(_ context: CommandContext, _: ArgumentList, completion: @escaping @Sendable (Reply) -> Void) {
        let executor = LoopRedis.of(context.loop).executor
        if executor.hasOneLoop, !context.isInTransaction, !executor.coordinator.needsForwarder(context.database) {
            return completion(.integer(executor.keyspace.entries(of: context.database)))
        }
        context.loop.reply(to: completion) {
            .integer(try await context.node.totalEntries(of: context.database, callerLoop: context.loop))
        }
    }
}

/// The words of a SCAN.
struct ScanRequest {
    let position: KeyspacePosition
    var filter = KeyFilter()
    /// Entries to look at.
    var count = 10

    init(_ arguments: Arguments, loops: Int) throws(CommandError) {
        let cursor = try arguments.cursor(1)
        position = KeyspacePosition(scanCursor: cursor, loops: loops)
        var index = 2
        while index < arguments.count {
            if arguments.has("withtype", at: index) {
                filter.wantsFacts = true
                index += 1
                continue
            }
            guard index + 1 < arguments.count else { throw .syntax }
            if arguments.has("count", at: index) {
                let number = try arguments.integer(index + 1)
                guard number >= 1 else { throw .syntax }
                count = Int(number)
            } else if arguments.has("match", at: index) {
                filter.setPattern(arguments[index + 1])
            } else if arguments.has("type", at: index) {
                filter.kinds = ValueKind(typeName: index + 1, of: arguments).map { [$0] } ?? []
            } else {
                throw .syntax
            }
            index += 2
        }
    }

    /// A call ends after this many steps even if it has seen fewer than `count` entries. Each step covers thousands of
    /// slots, so that happens only if many entries have expired.
    func stepsMax(loops: Int) -> Int { loops + 16 + count / 64 }
}

extension KeyspacePosition {
    /// A cursor holds the partition above this many bits of hash.
    private static let hashBits: UInt64 = 32

    /// The cursor for SCAN. The partition determines the loop. Zero is the start, which a walk never returns to.
    var scanCursor: UInt64 {
        let home = PartitionID(rawValue: UInt16(cursor.partition)).home
        return UInt64(max(Int(home.rawValue), loop)) << Self.hashBits | UInt64(cursor.hash)
    }

    /// Every number is a valid cursor: unused high bits are ignored.
    init(scanCursor number: UInt64, loops: Int) {
        let partition = Int(number >> Self.hashBits % UInt64(PartitionID.count))
        let cursor = ScanCursor(partition: partition, hash: UInt32(truncatingIfNeeded: number))
        self.init(loop: partition % loops, cursor: cursor)
    }
}
