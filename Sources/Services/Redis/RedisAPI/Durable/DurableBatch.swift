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

    private struct Entry {
        let sent: QueuedCommand
        /// Bound to the database and to the mandate's caller.
        var bound: QueuedCommand
        /// The caller has lost the permission for it.
        var refusal: CommandError?
    }

    private let executor: CommandExecutor
    private let partition: PartitionID
    /// That of the first command.
    private var mandate: Mandate
    private var commands: [Entry] = []
    private var byteCount = 0
    private var answeredCount = 0
    private var isInFlight = false
    private var plainInARow = 0
    /// The hashes of the keys that its plain commands read.
    private var keysRead: Set<UInt64> = []
    /// Bounds the commands that are sent in vain. It falls when the primary stops early.
    private var partLimit = partSizes.upperBound

    private static let bytesMax = 1 << 20
    private static let partSizes = 16...1_024
    /// Plain commands share a sync by themselves. In a batch, each long GET between two writes would cost another.
    private static let plainInARowMax = 16

    /// Nil unless the database is durable.
    init?(in database: DatabaseID, executor: CommandExecutor, under mandate: Mandate) {
        guard database.isDurable, let partition = database.partition else { return nil }
        self.executor = executor
        self.partition = partition
        self.mandate = mandate
    }

    var isDone: Bool { answeredCount == commands.count }
    /// Whether `sendPart` or `refuseRest` may be called.
    var isReady: Bool { !isInFlight && !isDone }

    /// - Parameter isPlain: the command could also be pipelined by itself, as GET and SET are.
    func hasRoom(forBytes bytes: Int, isPlain: Bool) -> Bool {
        !isInFlight && answeredCount == 0 && byteCount + bytes <= Self.bytesMax
            && (!isPlain || plainInARow < Self.plainInARowMax)
            && commands.count < executor.node.live.pipelineMax
    }

    /// `sent` has the words as the client sent them, and has passed the access check.
    func append(_ sent: QueuedCommand, isPlain: Bool) {
        let bound = executor.bind(sent, mandate.caller)
        let list = bound.list
        byteCount += list.arguments.byteCount
        commands.append(Entry(sent: sent, bound: bound))
        plainInARow = isPlain ? plainInARow + 1 : 0
        guard isPlain else { return }

        let key = CommandWork.orderedKey(list.arguments)
        if sent.command.flags.contains(.readonly) {
            keysRead.insert(key)
        } else if keysRead.contains(key) {
            // Outside the batch, this write would wait for that read.
            plainInARow = 0
        }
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
        if mandate.renew(at: executor) { checkAccessAgain() }
        let part = nextPart
        if let refusal = mandate.refusal(mayWrite: part.contains(where: \.command.mayWrite), at: executor) {
            return refuseRest(refusal, completion: completion)
        }
        guard let first = part.first else {
            return deliver([TimedReply(.error(commands[answeredCount].refusal ?? .outOfMemory))], to: completion)
        }
        if commands.count == 1, first.command.isScript {
            // A lone script is tried without its text first.
            return executor.runKeyed(first.command, first.list, mayReadCopy: true, under: mandate) { [self] in
                deliver([TimedReply($0)], to: completion)
            }
        }

        let work = CommandWork(batch: part)
        executor.submit(partition, isRead: !work.isChange, work, under: mandate) { [self] ending in
            let outcome = Reply(ending, packsItems: true)
            if case .error(let error) = outcome { return refuseRest(error, completion: completion) }
            guard let replies = BatchRun.replies(in: outcome), (1...part.count).contains(replies.count)
            else { return refuseRest(.peerUnreadable, completion: completion) }
            let wanted = 2 * (replies.count < part.count ? replies.count : partLimit)
            partLimit = min(max(wanted, Self.partSizes.lowerBound), Self.partSizes.upperBound)
            deliver(replies, to: completion)
        }
    }

    private func checkAccessAgain() {
        for index in answeredCount..<commands.count {
            let sent = commands[index].sent
            let list = sent.list
            commands[index].refusal = mandate.caller.refusal(of: sent.command, list.arguments, in: sent.database)
            commands[index].bound = executor.bind(sent, mandate.caller)
        }
    }

    /// Leading reads travel apart, because their replies need no receipt. So do heavy commands, which are never tried
    /// at a second node. Empty if the next command is refused.
    private var nextPart: [QueuedCommand] {
        let first = commands[answeredCount].bound.command
        let isReadOnly = first.flags.contains(.readonly)
        let part = commands[answeredCount...].prefix(partLimit).prefix { entry in
            let command = entry.bound.command
            return command.isHeavy == first.isHeavy && (!isReadOnly || command.flags.contains(.readonly))
                && entry.refusal == nil && !executor.owesTooMuch(for: command)
        }
        return part.map(\.bound)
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
        guard command.isKeyed, command.target(of: arguments) == nil,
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
