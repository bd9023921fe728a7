import Cluster
import Reactor
import RedisCommands

/// Divides a transaction in a cluster into consecutive rounds.
///
/// Other clients can see one part without the others, so several nodes allow that only if `mayRunInParts`.
///
/// Each partition gets a part: all commands on its keys, which its primary runs atomically. Parts run in the order of
/// their first commands, so a client that finds a lock released (SET, then DEL) also sees the writes made under it.
/// Consecutive parts that begin with the same command, as in a bulk write, share a round, since they would take a
/// hundred times as long in sequence. So do the parts of a split command like MSET. A command on all keys, such as
/// FLUSHALL, gets its own round, after which partitions begin new parts.
///
/// A single node needs a plan too if the transaction uses a durable database. Its scripts and SORT patterns may still
/// reach any key of the cache, so for them the whole cache counts as one partition. It begins a new part after each
/// durable one, so that a script releases its lock only after the writes before it.
struct TransactionPlan: Sendable {
    /// The work for one partition.
    struct Part: Sendable {
        let partition: PartitionID
        var commands: [QueuedCommand] = []
        /// Where the reply to each of them belongs.
        var places: [Place] = []
    }

    struct Place: Sendable, Equatable {
        /// The command's index in the transaction.
        let command: Int
        /// Nil if all of the command's keys are in one partition.
        let share: Int?
    }

    enum Round: Sendable, Equatable {
        /// These parts, at the same time.
        case parts(Range<Int>)
        /// The command with this number, which asks every node.
        case everyNode(Int)
    }

    /// Stands for all partitions that are not durable, if `joinsCache` is set.
    static let wholeCache = PartitionID(rawValue: 0)

    /// Commands for databases that are not durable share their parts, which a `Transaction` runs on all loops.
    let joinsCache: Bool
    private(set) var parts: [Part] = []
    private(set) var rounds: [Round] = []
    /// Commands over several partitions, by number.
    private(set) var splits: [Int: CommandSplit] = [:]
    /// Commands that cannot be done whatever the keys hold, by number.
    private(set) var errors: [Int: CommandError] = [:]

    /// The part of each partition since the last command about all keys.
    private var open: [PartitionID: Int] = [:]
    /// The name of the command that the parts of the last round begin with.
    private var beginning = ""

    var hasSeveralSteps: Bool { parts.count > 1 || rounds.count > 1 }

    /// Throws if a command needs keys of several partitions at once. Also throws if the transaction reaches beyond the
    /// partition of its watched keys, because the watch could not be checked atomically.
    init(
        _ commands: [QueuedCommand], _ watched: [WatchedKey], isSingleNode: Bool = false,
        partitionOf: (Span<UInt8>) -> PartitionID
    ) throws(CommandError) {
        joinsCache =
            isSingleNode && watched.isEmpty
            && commands.contains { $0.mayReachAllLoops && !$0.database.hasOnePartition }
        if let key = watched.first?.key {
            add([], to: partitionOf(key.span))
            rounds = [.parts(0..<1)]
        }

        for (number, queued) in commands.enumerated() {
            if queued.command.isKeyed {
                let first = parts.count
                try add(queued, number, partitionOf)
                if parts.count > first { schedule(first..<parts.count, queued.command.name) }
            } else if queued.command.asksEveryNode {
                rounds.append(.everyNode(number))
                open = [:]
                beginning = ""
            }
        }

        guard !watched.isEmpty else { return }
        if commands.contains(where: \.command.asksEveryNode) { throw .watchedWithAllKeys }
        let isOne = rounds == [.parts(0..<1)] && watched.allSatisfy { partitionOf($0.key.span) == parts[0].partition }
        guard isOne else { throw .watchedApart }
    }

    private mutating func schedule(_ new: Range<Int>, _ name: String) {
        // Two parts of the whole cache may share keys, so they must not run at the same time.
        if name == beginning, !joinsCache, case .parts(let others)? = rounds.last {
            rounds[rounds.count - 1] = .parts(others.lowerBound..<new.upperBound)
        } else {
            rounds.append(.parts(new))
            beginning = name
        }
    }

    private mutating func add(
        _ queued: QueuedCommand, _ number: Int, _ partitionOf: (Span<UInt8>) -> PartitionID
    ) throws(CommandError) {
        let partitions = queued.command.partitions(of: queued.list.arguments, partitionOf)
        if joinsCache, !partitions.contains(where: \.isDurable) {
            if parts.last?.partition != Self.wholeCache { open[Self.wholeCache] = nil }
            return add([(queued, Place(command: number, share: nil))], to: Self.wholeCache)
        }
        // A script without keys can be run anywhere.
        if partitions.count <= 1 {
            let partition = partitions.first ?? parts.last?.partition ?? PartitionID(rawValue: 0)
            return add([(queued, Place(command: number, share: nil))], to: partition)
        }

        guard queued.command.spread.joining != nil else { throw queued.command.crossSlot }
        do throws(CommandError) {
            guard let split = try CommandSplit(queued.command, queued.list, partitionOf: partitionOf) else { return }
            splits[number] = split
            for (index, share) in split.shares.enumerated() {
                let part = QueuedCommand(command: queued.command, list: share.words)
                add([(part, Place(command: number, share: index))], to: share.partition)
            }
        } catch {
            errors[number] = error
        }
    }

    private mutating func add(_ commands: [(queued: QueuedCommand, place: Place)], to partition: PartitionID) {
        let index = open[partition] ?? parts.count
        if index == parts.count {
            open[partition] = index
            parts.append(Part(partition: partition))
        }
        for command in commands {
            parts[index].commands.append(command.queued)
            parts[index].places.append(command.place)
        }
    }
}

extension [QueuedCommand] {
    /// The writes that the caches of Django, Laravel and Rails send in bulk, with their close relatives.
    private static let plainWrites: Set = [
        "set", "setex", "psetex", "mset", "del", "unlink", "expire", "pexpire", "expireat", "pexpireat", "persist",
        "flushdb", "flushall",
    ]

    /// Whether the commands that reach keys were all sent in one database, and none of them reaches another.
    var areInOneDatabase: Bool {
        let commands = lazy.filter { $0.command.isKeyed || $0.command.asksEveryNode }
        let database = commands.first?.database
        return commands.allSatisfy {
            $0.database == database && $0.command !== TransferCommands.inSteps
                && ($0.command.isKeyed || WholeDatabase.covers($0))
        }
    }

    /// Whether a transaction of these commands may be divided by partition. Caches wrap their bulk reads and writes in
    /// MULTI without needing it. An unspread database divides only at commands such as FLUSHALL.
    var mayRunInParts: Bool {
        let commands = lazy.filter { $0.command.isKeyed || $0.command.asksEveryNode }
        guard let database = commands.first?.database else { return true }
        if database.hasOnePartition, commands.allSatisfy({ $0.database == database }) { return true }
        return commands.allSatisfy { !$0.command.mayWrite } || commands.allSatisfy(Self.isPlainWrite)
    }

    private static func isPlainWrite(_ queued: QueuedCommand) -> Bool {
        guard queued.command.name == "set" else { return plainWrites.contains(queued.command.name) }
        let list = queued.list
        let arguments = list.arguments
        guard arguments.count == 5 else { return arguments.count == 3 }
        return arguments.has("ex", at: 3) || arguments.has("px", at: 3) || arguments.has("exat", at: 3)
            || arguments.has("pxat", at: 3)
    }
}

extension Command {
    /// Whether the command covers all keys, and so involves every node of a cluster.
    var asksEveryNode: Bool {
        if case .node = handler { flags.contains(.keyspace) } else { false }
    }

    func partitions(of arguments: Arguments, _ partitionOf: (Span<UInt8>) -> PartitionID) -> Set<PartitionID> {
        var partitions: Set<PartitionID> = []
        for index in keys.indexes(in: arguments) where !isBlank(arguments[index]) {
            partitions.insert(partitionOf(arguments[index]))
        }
        return partitions
    }
}

extension CommandError {
    static let transactionApart = CommandError(
        "CROSSSLOT A transaction is atomic only if its keys share a slot: give them the same {hash tag}, or "
            + databaseAdvice)
    static let watchedWithAllKeys = CommandError(
        "CROSSSLOT After WATCH this transaction cannot have a command on a whole database: send it apart")
    static let watchedApart = CommandError(
        "CROSSSLOT After WATCH all keys of a transaction must share a slot: give them the same {hash tag}, or "
            + databaseAdvice)
}
