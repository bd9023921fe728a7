import CacheAPI
import CacheEngine
import Cluster
import Host
import Reactor
import RedisCommands

/// Carries out a transfer whose keys may be on different loops or nodes.
///
/// It reads both entries, then writes each key only if its version is unchanged. If the second write is refused, it
/// undoes the first. If another client got in between, it starts over. Other clients can see the entry under both keys
/// for a moment, and it stays that way if a node fails halfway.
final class TransferRun: @unchecked Sendable {
    // Only the home loop touches it; other loops carry the reference back.

    private struct Entry: Sendable {
        let version: [UInt8]
        let encoded: [UInt8]
    }

    private var oneLoop = OneLoop()
    private let transfer: Transfer
    private let context: CommandContext
    /// A missing source is an error, as in RENAME.
    private let needsSource: Bool
    private let completion: @Sendable (Reply) -> Void
    private var writes: [Transfer.Write<Entry>] = []
    private var attempts = 0

    private static let attemptsMax = 8
    private static let contended = CommandError("TRYAGAIN Other clients keep changing this key. Nothing was done")

    init(
        _ transfer: Transfer, _ context: CommandContext, needsSource: Bool = false,
        completion: @escaping @Sendable (Reply) -> Void
    ) {
        self.needsSource = needsSource
        self.transfer = transfer
        self.context = context
        self.completion = completion
    }

    /// Calls the completion at home, now or later, once.
    func run() {
        guard partition(of: transfer.source) != partition(of: transfer.target) else {
            return send(transfer.call(TransferCommands.atOnce), next: completion)
        }
        attempts += 1
        guard attempts <= Self.attemptsMax else { return completion(.error(Self.contended)) }
        read(transfer.source) { [self] source in
            guard source != nil || !needsSource else { return completion(.error(.noSuchKey)) }
            read(transfer.target) { [self] target in
                writes = transfer.writes(source: source, target: target)
                write(0, versionOfFirst: nil)
            }
        }
    }

    private func read(_ key: [UInt8], next: @escaping @Sendable (Entry?) -> Void) {
        send(TransferCommands.read.call([key])) { [self] reply in
            if case .null = reply { return next(nil) }
            guard case .array(let parts) = reply, parts.count == 2, case .bytes(let version) = parts[0],
                case .bytes(let encoded) = parts[1]
            else { return fail(reply) }
            next(Entry(version: version, encoded: encoded))
        }
    }

    private func write(_ index: Int, versionOfFirst: [UInt8]?) {
        oneLoop.assertSame()
        guard index < writes.count else { return completion(.flag(index > 0)) }
        let step = writes[index]
        let expected = step.old?.version ?? TransferCommands.word(for: nil)
        send(TransferCommands.replace.call([step.key, expected, step.new?.encoded ?? []])) { [self] reply in
            if case .bytes(let version) = reply { return write(index + 1, versionOfFirst: version) }
            guard let versionOfFirst else { return fail(reply) }
            // If the second write did happen, undoing the first would lose the entry.
            if case .error(let error) = reply, error.leavesOutcomeOpen { return fail(reply) }
            let undo = TransferCommands.replace.call([writes[0].key, versionOfFirst, writes[0].old?.encoded ?? []])
            send(undo) { [self] undone in
                if case .bytes = undone { fail(reply) } else { completion(.error(.transferHalfDone)) }
            }
        }
    }

    /// Starts over after a conflict, and passes errors on.
    private func fail(_ reply: Reply) {
        oneLoop.assertSame()
        if case .null = reply { return run() }
        if case .error = reply { completion(reply) } else { completion(.error(.peerUnreadable)) }
    }

    private func partition(of key: [UInt8]) -> PartitionID { PartitionID(of: key.span, seed: context.node.cache.seed) }

    /// Runs a command whose keys share a partition. A transaction has reserved that already, and must not wait for it.
    private func send(_ call: QueuedCommand, next: @escaping @Sendable (Reply) -> Void) {
        let (home, list) = (context.loop, call.list)
        guard context.isInTransaction else {
            return LoopRedis.of(home).executor.runKeyed(call.command, list, completion: next)
        }
        let owner = context.node.group.loops[context.node.cache.loopIndex(of: list.arguments[1])]
        owner.executeHereOrThere {
            let executor = LoopRedis.of(owner).executor
            let reply = CommandExecutor.reply { () throws(CommandError) in
                try call.command.keyedHandler(executor.keyspace, list.arguments)
            }
            executor.coordinator.commitDropsAtEndOfTurn()
            home.executeHereOrThere { next(reply) }
        }
    }
}

extension CommandError {
    fileprivate static let transferHalfDone = CommandError(
        "ERR the key was written in its new place but could not be changed in the old one")

    /// The command failed but may have changed something.
    var leavesOutcomeOpen: Bool {
        [.outcomeUnknown, .outcomeForgotten, .notEnoughCopies, .transferHalfDone].contains(self)
    }
}
