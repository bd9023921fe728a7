import CacheAPI
import CacheEngine
import Cluster
import Host
import Reactor
import RedisCommands

/// FLUSHALL and FLUSHDB. ASYNC and SYNC behave alike: memory is freed in steps, and the reply follows the last step. A
/// single node empties its cache atomically; a cluster clears each partition separately.
enum Flush {
    /// - Parameter database: nil for all of them.
    static func run(_ database: DatabaseID?, _ context: CommandContext, _ list: ArgumentList) async throws -> Reply {
        try check(list.arguments)
        do {
            try await remove(database, context)
        } catch {
            // Whatever one partition says, others may already have been emptied.
            throw CommandError.outcomeUnknown
        }
        return .ok
    }

    /// Inlined into `run`, which throws another type, this crashes the compiler in the optimised build for tests.
    @inline(never)
    private static func remove(_ database: DatabaseID?, _ context: CommandContext) async throws(WalkError) {
        let node = context.node
        if let database, database.isDurable, !context.isInTransaction { return try await clear([database], context) }
        let isAtOnce = context.coordinator.mayRunAtOnce(database ?? DatabaseID.httpCache)
        let isDone = isAtOnce || context.isInTransaction ? await removeAtOnce(database, context) : false
        // A sweep would wait for the partitions that its own transaction has reserved.
        if !isDone, !context.isInTransaction {
            try await (database.map(PartitionSweep.database) ?? .cache).run(node, callerLoop: context.loop)
        }

        if database == nil, !context.isInTransaction { try await clear(node.live.durableDatabases, context) }
    }

    /// A flush that ran long after its client had hung up would delete what that client has written since.
    private static func clear(_ durable: [DatabaseID], _ context: CommandContext) async throws(WalkError) {
        let works = durable.compactMap(\.partition).map { WalkWork(partition: $0, task: .clear) }
        _ = try await context.node.askPrimaries(works, client: context.client?.presence)
    }

    static func check(_ arguments: Arguments) throws(CommandError) {
        guard arguments.count > 1 else { return }
        guard arguments.count == 2, arguments.has("async", at: 1) || arguments.has("sync", at: 1) else { throw .syntax }
    }

    /// Reserves all partitions, loop by loop in ascending order as a transaction does. Then every loop voids its
    /// entries and lets its partitions go. So each command over several keys runs wholly before or wholly after.
    /// Returns false if some partitions still need their tombstones.
    private static func removeAtOnce(_ database: DatabaseID?, _ context: CommandContext) async -> Bool {
        let shards = context.node.cache.shards
        var tickets: [Int: PartitionReservations.Ticket] = [:]
        for (index, shard) in shards.enumerated() where !context.isInTransaction {
            let partitions = stride(from: index, to: PartitionID.count, by: shards.count).map {
                PartitionID(rawValue: UInt16($0))
            }
            tickets[index] = await awaitCallback { done in shard.tell { $0.reserve(partitions) { done($1) } } }
        }

        let areWhole = await context.loop.gather(shards) { [tickets] shard in
            await awaitCallback { done in
                shard.tell { shard in
                    shard.removeAll(of: database, completion: done)
                    if let ticket = tickets[shard.loop.index] { shard.release(ticket) }
                }
            }
        }
        return !areWhole.contains(false)
    }
}
