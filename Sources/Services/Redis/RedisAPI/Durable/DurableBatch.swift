import CacheAPI
import CacheEngine
import Cluster
import Host
import Reactor
import RedisCommands
import Replication

/// Pipelined commands for a durable database. Run one by one, each would wait for its own sync or majority.
///
/// A batch begins with nothing else in flight, and its client's later commands wait for its last reply. It travels in
/// parts, one at a time, because the primary may stop early (`BatchRun`). The front asks for each part when it has room
/// for more replies.
final class DurableBatch: @unchecked Sendable {
    // Used on its executor's loop only; other threads at most carry the reference back to it.

    /// Gets the replies of one part, and the place of its first command in the batch.
    typealias Completion = @Sendable (_ start: Int, [TimedReply]) -> Void

    private let executor: CommandExecutor
    private let partition: PartitionID
    /// A primary of 0.5.0 cannot stop early, so beside one a batch takes only a few scripts.
    private let takesAllCommands: Bool
    /// Bound to the database.
    private var commands: [QueuedCommand] = []
    private var byteCount = 0
    private var answeredCount = 0
    private var isInFlight = false
    private var plainInARow = 0
    /// Bounds the commands that are sent in vain. It falls when the primary stops early.
    private var partLimit = partSizes.upperBound

    private static let scriptsMaxForOlderPeers = 64
    private static let bytesMax = 1 << 20
    private static let partSizes = 16...1_024
    /// Plain commands share a sync by themselves. In a batch, each long GET between two writes would cost another.
    private static let plainInARowMax = 16
    private static let measuredWritesMax = 4

    /// Whether a measured command may follow commands in flight, instead of waiting for them and beginning a batch. A
    /// few writes may, so that LPUSH and LTRIM share a sync. More could hold up the primary.
    static func mayFollowUnbatched(_ plan: CommandPlan, after measuredWrites: Int) -> Bool {
        plan.hasOneKey && !plan.has(.readonly) && measuredWrites < measuredWritesMax
    }

    /// Nil unless the database is durable.
    init?(in database: DatabaseID, executor: CommandExecutor) {
        guard database.isDurable, let partition = database.partition else { return nil }
        self.executor = executor
        self.partition = partition
        takesAllCommands = executor.coordinator.mayUseProtocolNine
    }

    var isDone: Bool { answeredCount == commands.count }
    /// Whether `sendPart` or `refuseRest` may be called.
    var isReady: Bool { !isInFlight && !isDone }

    /// - Parameter isPlain: the command could also be pipelined by itself, as GET and SET are.
    func hasRoom(forBytes bytes: Int, isPlain: Bool) -> Bool {
        !isInFlight && answeredCount == 0 && byteCount + bytes <= Self.bytesMax
            && (!isPlain || plainInARow < Self.plainInARowMax)
            && commands.count < (takesAllCommands ? executor.node.live.pipelineMax : Self.scriptsMaxForOlderPeers)
    }

    func append(_ bound: QueuedCommand, isPlain: Bool) {
        let list = bound.list
        byteCount += list.arguments.byteCount
        plainInARow = isPlain ? plainInARow + 1 : 0
        commands.append(bound)
    }

    /// Runs at least the next command. Calls `completion` once on this loop, possibly before returning.
    func sendPart(completion: @escaping Completion) {
        precondition(isReady, "a batch has one part in flight at most")
        isInFlight = true
        guard answeredCount > 0 else { return submitPart(completion) }
        // Reads may end without any I/O, and their parts must not follow each other within one turn.
        executor.loop.execute { [self] in submitPart(completion) }
    }

    func refuseRest(_ error: CommandError, completion: Completion) {
        deliver(Array(repeating: TimedReply(.error(error)), count: commands.count - answeredCount), to: completion)
    }

    private func submitPart(_ completion: @escaping Completion) {
        let part = nextPart
        guard let first = part.first else { return deliver([TimedReply(.error(.outOfMemory))], to: completion) }
        if commands.count == 1, first.command.isScript {
            // A lone script is tried without its text first.
            return executor.runKeyed(first.command, first.list, mayReadCopy: true) { [self] in
                deliver([TimedReply($0)], to: completion)
            }
        }

        let work = takesAllCommands ? CommandWork(batch: part) : CommandWork(pipeline: part)
        executor.submit(partition, isRead: !work.isChange, work) { [self] ending in
            let outcome = Reply(ending, packsItems: true)
            if case .error(let error) = outcome { return refuseRest(error, completion: completion) }
            guard let replies = BatchRun.replies(in: outcome, areTimed: takesAllCommands),
                (1...part.count).contains(replies.count)
            else { return refuseRest(.peerUnreadable, completion: completion) }
            let wanted = 2 * (replies.count < part.count ? replies.count : partLimit)
            partLimit = min(max(wanted, Self.partSizes.lowerBound), Self.partSizes.upperBound)
            deliver(replies, to: completion)
        }
    }

    /// Leading reads travel apart, because their replies need no receipt. So do heavy commands, which are never tried
    /// at a second node. Empty if the next command is refused.
    private var nextPart: [QueuedCommand] {
        let first = commands[answeredCount].command
        let isReadOnly = first.flags.contains(.readonly)
        let part = commands[answeredCount...].prefix(partLimit).prefix {
            $0.command.isHeavy == first.isHeavy && (!isReadOnly || $0.command.flags.contains(.readonly))
                && !executor.owesTooMuch(for: $0.command)
        }
        return Array(part)
    }

    private func deliver(_ replies: [TimedReply], to completion: Completion) {
        isInFlight = false
        answeredCount += replies.count
        completion(answeredCount - replies.count, replies)
    }
}

extension CommandExecutor {
    /// Whether a command, as its client sent it, may be part of a `DurableBatch`. Its keys must be well formed, or a
    /// peer would refuse the whole part.
    func mayBatch(_ command: Command, _ arguments: Arguments) -> Bool {
        if command.isScript {
            return (try? ScriptRunner.keyPlaces(arguments))?.allSatisfy { CacheKey.fits(arguments[$0]) } ?? false
        }
        guard coordinator.mayUseProtocolNine, command.isKeyed, command.target(of: arguments) == nil,
            !command.readsUnnamedKeys(arguments), Self.isShort(arguments)
        else { return false }
        if command.flags.contains(.blocking) {
            guard let call = try? BlockingCall(command.name, arguments), call.timeout == nil else { return false }
        }

        var hasKey = false
        for place in command.keys.places(in: arguments) {
            guard arguments[place].count <= CacheKey.lengthMax else { return false }
            hasKey = true
        }
        return hasKey
    }
}
