import CacheAPI
import Cluster
import Host
import Reactor
import RedisCommands

/// SWAPDB: lists the names in both databases and swaps the entries of each name.
///
/// Redis only swaps two pointers. Here the database number decides where a key lives and whether it can be evicted, so
/// the entries have to move. If one cannot, those that were swapped are swapped back.
final class DatabaseSwap: @unchecked Sendable {
    // Only the home loop touches it; other loops carry the reference back.

    private var oneLoop = OneLoop()
    private let databases: [DatabaseID]
    private let context: CommandContext
    private let completion: @Sendable (Reply) -> Void
    private var pending: [[UInt8]] = []
    private var swapped: [[UInt8]] = []
    private var faults: [CommandError] = []
    /// Why the swap is being undone; nil while it is not.
    private var failure: CommandError?

    /// Names that are swapped at the same time. Each can hold two values in memory.
    private static let batchMax = 16
    private static let tooLarge = CommandError(
        "ERR SWAPDB is limited to \(KeyspaceCommands.keysBytesMax >> 20) MiB of key names in each database")

    init(
        _ first: DatabaseID, _ second: DatabaseID, _ context: CommandContext,
        completion: @escaping @Sendable (Reply) -> Void
    ) {
        databases = [first, second]
        self.context = context
        self.completion = completion
    }

    /// Calls the completion at home, now or later, once.
    func run() {
        list(databases[0]) { [self] first in
            list(databases[1]) { [self] second in
                pending = Array(Set(first).union(second))
                swapBatch()
            }
        }
    }

    private func list(_ database: DatabaseID, next: @escaping @Sendable ([[UInt8]]) -> Void) {
        let walk = context.node.walk(home: context.loop, in: database, isOrdered: false)
        KeySearch(context, walk, KeyFilter(), KeySearch.Limits(bytes: KeyspaceCommands.keysBytesMax)) { [self] result in
            switch result {
            case .failure(let fault): completion(.error(CommandError(fault)))
            case .success(let search):
                guard search.position == nil else { return completion(.error(Self.tooLarge)) }
                next(search.keys.compactMap { if case .bytes(let name) = $0 { name } else { nil } })
            }
        }.run()
    }

    private func swapBatch() {
        oneLoop.assertSame()
        if let fault = faults.first {
            guard failure == nil, !faults.contains(where: \.leavesOutcomeOpen) else {
                return completion(.error(.doneInPart(fault)))
            }
            (failure, pending, faults) = (fault, swapped, [])
        }
        guard !pending.isEmpty else { return completion(failure.map { .error($0) } ?? .ok) }
        // Undoing goes one by one, last first, so that each name finds the room it had before.
        let batch = Array(pending.suffix(failure == nil ? Self.batchMax : 1))
        pending.removeLast(batch.count)
        let countdown = Countdown(from: batch.count) { [self] in context.loop.execute { [self] in swapBatch() } }
        for name in batch {
            let keys = databases.map { $0.key(for: name.span) }
            TransferRun(Transfer(kind: .swap, source: keys[0], target: keys[1]), context) { [self] reply in
                if case .error(let error) = reply { faults.append(error) } else { swapped.append(name) }
                countdown.arrive()
            }.run()
        }
    }
}
