import CacheEngine
import Cluster
import Host
import Reactor
import RedisCommands

/// Runs a command that writes at most its first key, when its other keys are in other partitions of a cluster.
///
/// It reads copies of the other keys, then sends them along with the command to the primary of the first key. The reads
/// are no more atomic than those of MGET. They go one after the other, so each knows how much of the limit is left.
enum BorrowingRun {
    /// Bytes that one command may copy between nodes. Decoding more would hold up a loop for too long.
    static let bytesMax = 8 << 20
    static let keysMax = 1_024

    /// Call this from a task of the executor's loop.
    static func run(
        _ command: Command, _ list: ArgumentList, by executor: CommandExecutor, under requestContext: RequestContext
    )
        async throws(CommandError) -> Reply
    {
        let keys = distinctKeys(of: command, list.arguments)
        guard keys.count - 1 <= keysMax else { throw .tooMuchToCopy }
        // Alternating keys and encoded entries. Absent keys are left out.
        var copies = [[UInt8]]()
        var bytesLeft = bytesMax
        for key in keys.dropFirst() {
            let read = lend.call([key, Array(String(bytesLeft).utf8)])
            if let entry = try await executor.reply(to: read, under: requestContext).bytesOrNil {
                copies += [key, entry]
                bytesLeft -= entry.count
            }
            await Task.yield()
        }

        let carrier = command.flags.contains(.readonly) ? readWithCopies : writeWithCopies
        var words = carrier.call([keys[0], Array(String(copies.count).utf8)] + copies).list
        copies = []
        for index in 0..<list.count { words.append(word: index, of: list.arguments) }
        return try await executor.reply(to: QueuedCommand(command: carrier, list: words), under: requestContext)
    }

    private static func distinctKeys(of command: Command, _ arguments: Arguments) -> [[UInt8]] {
        var seen: Set<[UInt8]> = []
        return command.keys.indexes(in: arguments).map { arguments.bytes($0) }.filter { seen.insert($0).inserted }
    }
}

// MARK: - Hidden commands

extension BorrowingRun {
    static let commands = [lend, readWithCopies, writeWithCopies]

    /// `key limit`: returns the encoded entry, or null.
    private static let lend = Command.hidden(
        "borrow", arity: 3, [.readonly, .readsStructures], keys: .one,
        .keyed { keys, arguments throws(CommandError) in
            guard let length = keys.facts(of: arguments[1], isCounted: true)?.length else { return .null }
            guard try length <= min(Int64(bytesMax), arguments.integer(2)) else { throw .tooMuchToCopy }
            return keys.copy(of: arguments[1], isCounted: false).map { .bytes($0.encoded) } ?? .null
        })

    /// `key count [key entry]… command…`, where `count` is the number of words before the command.
    private static let readWithCopies = Command.hidden(
        "borrowing-read", arity: -5, [.readonly, .heavy, .readsStructures], keys: .one,
        .keyed { keys, arguments throws(CommandError) in try runWithCopies(keys, arguments, isRead: true) })

    private static let writeWithCopies = Command.hidden(
        "borrowing-write", arity: -5, [.write, .heavy, .readsStructures], keys: .one,
        .keyed { keys, arguments throws(CommandError) in try runWithCopies(keys, arguments, isRead: false) })

    private static func runWithCopies(
        _ keys: any Keyspace, _ arguments: Arguments, isRead: Bool
    ) throws(CommandError) -> Reply {
        let count = try arguments.integer(2)
        guard count >= 0, count % 2 == 0, count < arguments.count - 3 else { throw .peerUnreadable }
        var copies = [arguments.bytes(1): keys.copy(of: arguments[1], isCounted: isRead)]
        for index in stride(from: 3, to: 3 + Int(count), by: 2) {
            guard let entry = try? StoredEntry(decoding: arguments[index + 1]) else { throw .peerUnreadable }
            copies[arguments.bytes(index)] = entry
        }

        var words = ArgumentList()
        for index in 3 + Int(count)..<arguments.count { words.append(word: index, of: arguments) }
        let list = words
        let command = try CommandTable.shared.resolve(list.arguments)
        guard command.spread == .borrow, command.flags.contains(.readonly) == isRead else { throw .peerUnreadable }
        let entries = distinctKeys(of: command, list.arguments).map { (key: $0, entry: copies[$0] ?? nil) }
        guard let firstKey = entries.first?.key, firstKey == arguments.bytes(1) else { throw .peerUnreadable }

        guard let loop = EventLoop.current else { preconditionFailure("commands run on loops") }
        let gathered = GatheredKeyspace(now: keys.now, in: LoopRedis.of(loop).executor.cache, entries: entries)
        let reply = try command.keyedHandler(gathered, list.arguments)
        switch isRead ? .none : gathered.change(of: firstKey) {
        case .none: break
        case .remove: keys.remove(firstKey.span)
        case .store(let entry): try keys.storeWhole(firstKey.span, entry)
        }
        return reply
    }
}

extension CommandError {
    static let tooMuchToCopy = CommandError(
        "CROSSSLOT A command copies at most \(BorrowingRun.keysMax) keys and \(BorrowingRun.bytesMax) bytes between "
            + "slots: give the keys the same {hash tag}, or " + databaseAdvice)
}
