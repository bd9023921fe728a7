import CacheAPI
import CacheEngine
import Cluster
import Host
import Reactor
import RedisCommands
import Web

/// Commands about all keys at once, of this node or of all nodes. They ask every loop or partition, one after the other
/// or many together, in steps that hold none for long; so, other than in Redis, they are no snapshot: what is written
/// meanwhile may be seen or not. With a partition that nobody answers for they fail: no answer is silently incomplete.
extension CommandTable {
    static let keyspaceCommands: [Command] = [
        Command(
            "keys", arity: 2, [.readonly, .keyspace], reach: .permitted, .generic, since: "1.0.0", complexity: "O(N)",
            "Lists matching keys without blocking.", .node(KeyspaceCommands.keys)),
        Command(
            "scan", arity: -2, [.readonly, .keyspace], reach: .permitted, .generic, since: "2.8.0",
            complexity: "O(1) for every call. O(N) for a complete iteration.",
            "Returns some keys and the next cursor, which is 0 at the end.", .node(KeyspaceCommands.scan)),
        Command(
            "randomkey", arity: 1, [.readonly, .keyspace], .generic, since: "1.0.0",
            "Picks a random key.", .node(KeyspaceCommands.randomKey)),
        Command(
            "dbsize", arity: 1, [.readonly, .fast, .keyspace], reach: .keys, .server, since: "1.0.0",
            "Counts the keys.", .node(KeyspaceCommands.size)),
        Command(
            "flushall", arity: -1, [.write, .keyspace], roles: .admin, .server, since: "1.0.0", complexity: "O(N)",
            "Removes every key.", .node { KeyspaceCommands.flush(nil, $0, $1, completion: $2) }),
        Command(
            "flushdb", arity: -1, [.write, .keyspace], roles: .admin, .server, since: "1.0.0", complexity: "O(N)",
            "Removes every key of the database.",
            .node { KeyspaceCommands.flush($0.database, $0, $1, completion: $2) }),
    ]
}

enum KeyspaceCommands {
    /// What KEYS answers at most: names, and 32 bytes for each.
    static let keysBytesMax = 64 << 20
    /// What one SCAN answers at most, whatever its COUNT; the next goes on from there.
    static let scanBytesMax = 4 << 20

    static let keys: NodeHandler = { context, list, completion in
        var filter = KeyFilter()
        filter.permitted = context.caller.patterns
        filter.setPattern(list.arguments[1])
        // One byte more tells what fits from what does not.
        let limits = KeySearch.Limits(bytes: keysBytesMax + 1)
        let walk = context.node.walk(
            home: context.loop, in: context.database, isOrdered: false, isReserved: context.isInTransaction)
        let search = KeySearch(context, walk, filter, limits) { result in
            completion(
                Reply(result) { $0.byteCount > keysBytesMax ? .error(tooManyKeys) : .array($0.keys) })
        }
        search.run()
    }

    static let tooManyKeys = CommandError(
        "ERR the matching keys take more than \(keysBytesMax) bytes: use SCAN")

    static let scan: NodeHandler = { context, list, completion in
        do throws(CommandError) {
            // A cursor of the cluster names no loop.
            let loops = 1
            var request = try ScanRequest(list.arguments, loops: loops)
            request.filter.permitted = context.caller.patterns
            let limits = KeySearch.Limits(
                entries: request.count, steps: request.stepsMax(loops: loops), bytes: scanBytesMax)
            let walk = context.node.walk(
                home: context.loop, in: context.database, from: request.position, isOrdered: true,
                isReserved: context.isInTransaction)
            let search = KeySearch(context, walk, request.filter, limits) { result in
                completion(
                    Reply(result) { search in
                        .array([.text(String(search.position?.scanCursor ?? 0)), .array(search.keys)])
                    })
            }
            search.run()
        } catch {
            completion(.error(error))
        }
    }

    static let randomKey: NodeHandler = { context, _, completion in
        RandomKey(context) { result in completion(Reply(result) { $0.map { .bytes($0) } ?? .null }) }.run()
    }

    /// Entries that have expired and are not removed yet count, as in Redis.
    static let size: NodeHandler = { context, _, completion in
        context.node.countEntries(of: context.database, home: context.loop) { result in
            completion(Reply(result) { .integer(Int64($0.reduce(0, +))) })
        }
    }

    /// ASYNC and SYNC come to the same: memory is given back in steps, and the answer comes when all is. Of several
    /// nodes each partition is cleared at a moment of its own.
    ///
    /// - Parameter database: nil for all of them.
    static func flush(
        _ database: DatabaseID?, _ context: CommandContext, _ list: ArgumentList,
        completion: @escaping @Sendable (Reply) -> Void
    ) {
        let arguments = list.arguments
        let isPlain = arguments.count == 1
        guard isPlain || arguments.count == 2 && (arguments.has("async", at: 1) || arguments.has("sync", at: 1)) else {
            return completion(.error(.syntax))
        }
        // A sweep would wait for the partitions that its own transaction has reserved.
        guard context.node.hasOthers(home: context.loop) || context.node.live.hasDurableGroups, !context.isInTransaction
        else {
            return Flush(database, context) { completion(.ok) }.run()
        }
        PartitionSweep(database.map { .database($0) } ?? .all, context.node, home: context.loop) { fault in
            completion(fault.map { .error(CommandError($0)) } ?? .ok)
        }.run()
    }
}

extension Reply {
    /// `body`: what a walk that came to its end answers.
    init<Value>(_ result: Result<Value, WalkFault>, _ body: (Value) -> Reply) {
        switch result {
        case .success(let value): self = body(value)
        case .failure(let fault): self = .error(CommandError(fault))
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
                (filter.wantsFacts, index) = (true, index + 1)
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

    /// A call ends after so many steps though it has not looked at `count` entries: each looks at thousands of slots,
    /// so this takes many entries that have expired.
    func stepsMax(loops: Int) -> Int { loops + 16 + count / 64 }
}

extension KeyspacePosition {
    /// The bits of a partition stand above those of a hash.
    private static let hashBits: UInt64 = 32

    /// The partition names the loop; zero is the start, to which no walk comes back.
    var scanCursor: UInt64 { UInt64(max(cursor.partition, loop)) << Self.hashBits | UInt64(cursor.hash) }

    /// Any number is one: what is above the bits that we use is not looked at.
    init(scanCursor number: UInt64, loops: Int) {
        let partition = Int(number >> Self.hashBits % UInt64(PartitionID.count))
        let cursor = ScanCursor(partition: partition, hash: UInt32(truncatingIfNeeded: number))
        self.init(loop: partition % loops, cursor: cursor)
    }
}
