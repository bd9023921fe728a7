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
struct TransferRun {
    private struct Entry: Sendable {
        let version: [UInt8]
        let encoded: [UInt8]
    }

    let transfer: Transfer
    let context: CommandContext
    /// A missing source is an error, as in RENAME.
    var needsSource = false

    private static let attemptsMax = 8
    private static let contended = CommandError("TRYAGAIN Other clients keep changing this key. Nothing was done")

    /// Replies whether anything changed. Call this from a task of the context's loop.
    func run() async throws(CommandError) -> Reply {
        guard partition(of: transfer.source) != partition(of: transfer.target) else {
            return try await send(transfer.call(TransferCommands.atOnce))
        }
        for _ in 0..<Self.attemptsMax {
            let source = try await read(transfer.source)
            guard source != nil || !needsSource else { throw .noSuchKey }
            let writes = transfer.writes(source: source, target: try await read(transfer.target))
            if try await perform(writes) { return .flag(!writes.isEmpty) }
        }
        throw Self.contended
    }

    private func read(_ key: [UInt8]) async throws(CommandError) -> Entry? {
        let reply = try await send(TransferCommands.read.call([key]))
        if case .null = reply { return nil }
        guard case .array(let parts) = reply, parts.count == 2, case .bytes(let version) = parts[0],
            case .bytes(let encoded) = parts[1]
        else { throw .peerUnreadable }
        return Entry(version: version, encoded: encoded)
    }

    /// Performs up to two writes. Returns false, with nothing changed, if another client got in between.
    private func perform(_ writes: [Transfer.Write<Entry>]) async throws(CommandError) -> Bool {
        guard let first = writes.first else { return true }
        guard let version = try await replace(first.key, first.old?.version, by: first.new) else { return false }
        guard let second = writes.dropFirst().first else { return true }
        var failure: CommandError?
        do {
            if try await replace(second.key, second.old?.version, by: second.new) != nil { return true }
        } catch {
            // If the second write did happen, undoing the first would lose the entry.
            if error.leavesOutcomeOpen { throw error }
            failure = error
        }

        guard (try? await replace(first.key, version, by: first.old)) != nil else { throw .transferHalfDone }
        if let failure { throw failure }
        return false
    }

    /// Returns the new version, or nil if the key does not have the expected one.
    private func replace(_ key: [UInt8], _ version: [UInt8]?, by entry: Entry?) async throws(CommandError) -> [UInt8]? {
        let words = [key, version ?? TransferCommands.word(for: nil), entry?.encoded ?? []]
        return try await send(TransferCommands.replace.call(words)).bytesOrNil
    }

    private func partition(of key: [UInt8]) -> PartitionID { PartitionID(of: key.span, seed: context.node.cache.seed) }

    /// Runs a command whose keys share a partition. A transaction has reserved that already, and must not wait for it.
    private func send(_ call: QueuedCommand) async throws(CommandError) -> Reply {
        guard context.isInTransaction else { return try await LoopRedis.of(context.loop).executor.reply(to: call) }
        let list = call.list
        let owner = context.node.loopSet.loops[context.node.cache.loopIndex(of: list.arguments[1])]
        return try await owner.call {
            let executor = LoopRedis.of(owner).executor
            executor.coordinator.commitDropsAtEndOfTurn()
            return call.command.reply(on: executor.keyspace, list.arguments)
        }.checked
    }
}

extension Reply {
    /// Throws if it is an error.
    var checked: Reply {
        get throws(CommandError) {
            if case .error(let error) = self { throw error }
            return self
        }
    }

    /// The reply of a hidden command that returns bytes or null.
    var bytesOrNil: [UInt8]? {
        get throws(CommandError) {
            if case .bytes(let bytes) = self { return bytes }
            guard isNull else { throw .peerUnreadable }
            return nil
        }
    }
}

extension CommandError {
    static let transferHalfDone = CommandError(
        "ERR the key was written in its new place but could not be changed in the old one")
}
