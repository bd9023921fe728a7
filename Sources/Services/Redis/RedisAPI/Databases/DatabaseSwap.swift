import CacheAPI
import Cluster
import Host
import Reactor
import RedisCommands

/// SWAPDB: lists the names in both databases and swaps the entries of each name.
///
/// Redis only swaps two pointers. Here the database number decides where a key lives and whether it can be evicted, so
/// the entries have to move. If one cannot, those that were swapped are swapped back.
struct DatabaseSwap {
    let first: DatabaseID
    let second: DatabaseID
    let context: CommandContext

    /// Names that are swapped at the same time. Each can hold two values in memory.
    private static let batchMax = 16
    private static let tooLarge = CommandError(
        "ERR SWAPDB is limited to \(KeyspaceCommands.keysBytesMax >> 20) MiB of key names in each database")

    func run() async throws -> Reply {
        var pending = Array(Set(try await names(in: first) + names(in: second)))[...]
        var swapped: [[UInt8]] = []
        while !pending.isEmpty {
            let batch = pending.prefix(Self.batchMax)
            pending = pending.dropFirst(batch.count)
            let outcomes = await context.loop.gather(batch) { await swap($0) }
            swapped += zip(batch, outcomes).filter { $1 == nil }.map(\.0)
            guard let failure = CommandError.ofAll(outcomes.compactMap(\.self)) else { continue }
            guard !failure.leavesOutcomeOpen else { throw CommandError.doneInPart(failure) }
            // Undo one by one in reverse order, so that each name finds the room it had before.
            for name in swapped.reversed() {
                if let failure = await swap(name) { throw CommandError.doneInPart(failure) }
                await Task.yield()
            }
            throw failure
        }
        return .ok
    }

    private func names(in database: DatabaseID) async throws -> [[UInt8]] {
        let walk = context.node.walk(callerLoop: context.loop, in: database)
        let search = try await KeySearch(walk, KeyFilter(), KeySearch.Limits(bytes: KeyspaceCommands.keysBytesMax))
        guard search.position == nil else { throw Self.tooLarge }
        return search.keys.compactMap { if case .bytes(let name) = $0 { name } else { nil } }
    }

    /// Nil if it succeeded.
    private func swap(_ name: [UInt8]) async -> CommandError? {
        let transfer = Transfer(kind: .swap, source: first.key(for: name.span), target: second.key(for: name.span))
        do {
            _ = try await TransferRun(transfer: transfer, context: context).run()
            return nil
        } catch {
            return error
        }
    }
}
