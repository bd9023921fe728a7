import CacheAPI
import CacheEngine
import Cluster
import Host
import Reactor
import RedisCommands
import Synchronization

/// Counts the commands that work on this single node, but that a cluster would refuse because their keys are in several
/// partitions. Otherwise an application would find out on the day that a second node joins. Any thread.
final class SingleNodeCalls: Sendable {
    private final class Count: Sendable {
        let value = Atomic<Int>(0)
    }

    /// By row of the command table.
    private let counts = CommandTable.shared.rows.map { _ in Count() }

    func count(_ command: Command) { counts[CommandTable.shared.row(of: command)].value.add(1, ordering: .relaxed) }

    /// `name` must be in the command table.
    func count(named name: String) {
        guard let row = CommandTable.shared.index(of: name.utf8.span) else { preconditionFailure("no '\(name)'") }
        counts[row].value.add(1, ordering: .relaxed)
    }

    /// Nil if no such command was counted.
    var diagnostic: Diagnostic? {
        let calls = zip(CommandTable.shared.rows, counts).compactMap { command, count -> String? in
            let number = count.value.load(ordering: .relaxed)
            return number == 0 ? nil : "\(command.name.uppercased()) (\(number))"
        }
        guard !calls.isEmpty else { return nil }
        return Diagnostic(.singleNodeCalls, calls.joined(separator: ", "), CommandError.databaseAdvice)
    }
}

extension CommandExecutor {
    /// Counts a command, as its client sent it, if only a single node can run it. Scripts count themselves.
    func noteIfClusterWouldRefuse(
        _ command: Command, _ arguments: Arguments, in database: DatabaseID, isQueued: Bool = false
    ) {
        guard command.keys.first != command.keys.last, command.isKeyed, !command.isScript,
            coordinator.reachesByBeingAlone(database), command.spread.joining == nil,
            isQueued || command.spread == .refuse,
            command.hasSeveralTags(arguments)
        else { return }
        redis.singleNodeCalls.count(command)
    }

    /// The same for a transaction.
    func noteIfClusterWouldRefuse(bound commands: [QueuedCommand], _ watched: [WatchedKey]) {
        guard !hasOthers, !watched.isEmpty || !commands.mayRunInParts, !sharePartition(commands, watched) else {
            return
        }
        redis.singleNodeCalls.count(named: watched.isEmpty ? "exec" : "watch")
    }

    private func sharePartition(_ commands: [QueuedCommand], _ watched: [WatchedKey]) -> Bool {
        var first: PartitionID?
        func isInFirst(_ key: Span<UInt8>) -> Bool {
            let partition = shard.partition(of: key)
            first = first ?? partition
            return partition == first
        }

        guard watched.allSatisfy({ isInFirst($0.key.span) }) else { return false }
        for queued in commands {
            let command = queued.command
            let list = queued.list
            let arguments = list.arguments
            guard !command.asksEveryNode else { return false }
            for index in command.keys.indexes(in: arguments) where !command.isBlank(arguments[index]) {
                guard isInFirst(arguments[index]) else { return false }
            }
        }
        return true
    }
}

extension Command {
    fileprivate func hasSeveralTags(_ arguments: Arguments) -> Bool {
        var indexes = keys.indexes(in: arguments)
        guard let first = indexes.next() else { return false }
        let tag = PartitionID.hashTag(of: arguments[first])
        for index in indexes where !PartitionID.hashTag(of: arguments[index]).isEqual(to: tag) { return true }
        return false
    }
}
