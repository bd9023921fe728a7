import CacheAPI
import CacheEngine
import Cluster
import Host
import Reactor
import RedisCommands
import Web

extension CommandTable {
    static let databaseCommands: [Command] = [
        Command(
            "move", arity: 3, [.write, .fast, .crossesDatabases, .noREST], keys: .one, .generic, since: "1.0.0",
            "Moves a key to another database.", .keyed(DatabaseCommands.move)),
        Command(
            "swapdb", arity: 3, [.write, .keyspace, .noREST, .dangerous], roles: .admin, .server, since: "4.0.0",
            complexity: "O(N)",
            "Swaps two databases.", .node(DatabaseCommands.swap)),
    ]
}

enum DatabaseCommands {
    /// Binding turns every valid MOVE into a `Transfer`, so only invalid ones arrive here.
    static let move: KeyedHandler = { _, arguments throws(CommandError) in
        _ = try arguments.database(2)
        throw .sameObjects
    }

    static let swap: NodeHandler = { context, list, completion in
        let executor = LoopRedis.of(context.loop).executor
        do throws(CommandError) {
            let numbers = (try number(list.arguments, 1, "first"), try number(list.arguments, 2, "second"))
            guard let first = DatabaseNumber(exactly: numbers.0)?.database,
                let second = DatabaseNumber(exactly: numbers.1)?.database
            else {
                throw .noSuchDatabase
            }
            guard first != second else { return completion(.ok) }
            guard context.isInTransaction || [first, second].contains(where: executor.coordinator.needsForwarder) else {
                // On a single node this comes back as a transaction with all keys reserved, which makes it atomic.
                return executor.runOverLoops(try executor.table.resolve(list.arguments), list, completion: completion)
            }
            context.loop.reply(to: completion) {
                try await DatabaseSwap(first: first, second: second, context: context).run()
            }
        } catch {
            completion(.error(error))
        }
    }

    private static func number(_ arguments: Arguments, _ index: Int, _ ordinal: String) throws(CommandError) -> Int64 {
        guard let number = DecimalText.parse(arguments[index]), Int32(exactly: number) != nil else {
            throw CommandError("ERR invalid \(ordinal) DB index")
        }
        return number
    }
}
