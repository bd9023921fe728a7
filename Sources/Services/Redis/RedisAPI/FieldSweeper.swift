import CacheEngine
import Reactor
import RedisCommands

/// Frees the expired fields of hashes that no client touches. Used on its loop.
///
/// The table only finds them. Removing them is a command like any write, so it is gated, replicated and logged, and
/// aborts a WATCH as in Redis. Errors are ignored, because the table finds the hash again.
final class FieldSweeper {
    private let executor: CommandExecutor
    private var isSweeping = false
    var isStopped = false

    /// Hashes that are swept at once.
    private static let keysMax = 16

    init(_ executor: CommandExecutor) { self.executor = executor }

    func sweepIfDue() { if !isSweeping { sweep([]) } }

    /// `unfinished`: hashes that have more fields due.
    private func sweep(_ unfinished: [[UInt8]]) {
        let keys = unfinished + executor.keyspace.takeDueHashes(countMax: Self.keysMax - unfinished.count)
        isSweeping = !keys.isEmpty && !isStopped
        guard isSweeping else { return }
        let command = CommandTable.hashSweep
        let loop = executor.loop
        let sweeper = LoopBound(self, on: loop)
        executor.runEach(command, keys.map { command.call([$0]).list }) { replies in
            let left = zip(keys, replies).filter { if case .integer(1) = $1 { true } else { false } }.map(\.0)
            // Clients are served in between.
            loop.execute { sweeper.value.sweep(left) }
        }
    }
}
