import CacheAPI
import CacheEngine
import Cluster
import Host
import Reactor
import RedisCommands
import Replication

/// Commands that arrived together on one connection, for keys of one other loop. Each runs at its key's primary.
/// Replies return to the connection's loop as they become ready, batched by turn.
final class CrossLoopBatch: CommandAsker, @unchecked Sendable {
    // Filled on the connection's loop, then used on the other; the loops' inboxes order the accesses.

    private struct Item {
        let index: Int
        let number: Int
        let partition: PartitionID
        let isRead: Bool
        let readLine: ReadLine?
    }

    /// The replies that became ready in one turn.
    final class Replies: @unchecked Sendable {
        // Filled on one loop, then read on the connection's; the loops' inboxes order the accesses.

        let output = OutputBuffer()
        var parts: [(number: Int, index: Int, start: OutputMark, end: OutputMark)] = []
        /// The errors among `parts`, in their order.
        var failures: [(part: Int, error: CommandError)] = []

        func append(_ number: Int, row: Int, _ reply: Reply, _ version: RESPVersion) {
            let error: CommandError? = if case .error(let error) = reply { error } else { nil }
            append(number, row: row, error: error) { RESPWriter($0, version).write(reply) }
        }

        func append(_ number: Int, row: Int, error: CommandError?, _ write: (OutputBuffer) -> Void) {
            if let error { failures.append((parts.count, error)) }
            let start = output.mark
            write(output)
            parts.append((number, row, start, output.mark))
        }
    }

    /// The replies of consecutive direct commands for one database.
    private struct DirectReplies {
        let host: DurableHost
        let replies: Replies
        var areClean = true
    }

    /// Each loop keeps this many batches of one short command for reuse. Longer batches amortize their allocation.
    private static let spareMax = 256
    private static let spareBytesMax = 2 << 10

    private var connection: RESPConnection?
    private var loop: EventLoop
    private var version = RESPVersion.two
    private var readsCopies = false
    private var spareReplies: Replies?
    private var arguments = ArgumentBatch()
    private var items: [Item] = []
    /// The replies that have yet to be sent to the connection's loop, if any.
    private var replies: Replies?

    init(for loop: EventLoop) { self.loop = loop }

    func begin(_ connection: RESPConnection, for loop: EventLoop) {
        self.connection = connection
        self.loop = loop
        version = connection.session.version
        readsCopies = connection.session.readsCopies
    }

    func append(
        _ arguments: Arguments, index: Int, _ partition: PartitionID, isRead: Bool, readLine: ReadLine?, number: Int
    ) {
        self.arguments.append(arguments)
        items.append(Item(index: index, number: number, partition: partition, isRead: isRead, readLine: readLine))
    }

    /// Runs or forwards all commands. Called on the loop of their keys.
    func run(by executor: CommandExecutor) {
        loop.assertInLoop()
        guard let presence = connection?.presence, !presence.isDropped else { return }
        let coordinator = executor.coordinator
        let commandPool = executor.commandPool
        let arguments = arguments
        var direct: DirectReplies?
        defer { if let direct { hold(direct) } }
        for (index, item) in items.enumerated() {
            if item.partition.isDurable, let host = coordinator.directHost(of: item.partition) {
                if let other = direct, other.host !== host { hold(other) }
                if direct?.host !== host {
                    direct = DirectReplies(host: host, replies: spareReplies.take() ?? Replies())
                }
                host.beginRequest()
                let reply = host.write { run(item, arguments[index], by: executor) }
                if !host.isClean { direct?.areClean = false }
                direct?.replies.append(item.number, row: item.index, reply, version)
                continue
            }
            guard coordinator.mayRun(item.partition, isRead: item.isRead, isLocal: readsCopies) else {
                commandPool.submit(
                    item.partition, isRead: item.isRead, client: presence, readLine: item.readLine, item.index,
                    arguments[index],
                    version, for: self, tag: index)
                continue
            }
            let reply = run(item, arguments[index], by: executor)
            repliesOfTurn().append(item.number, row: item.index, reply, version)
        }
    }

    private func run(_ item: Item, _ arguments: Arguments, by executor: CommandExecutor) -> Reply {
        defer { if executor.table.plans[item.index].isMeasured { loop.refreshTime() } }
        return CommandExecutor.reply { () throws(CommandError) in
            try executor.table.keyedHandlers[item.index](executor.keyspace, arguments)
        }
    }

    /// Returns the replies of direct commands once their log has stored all that they saw.
    private func hold(_ direct: DirectReplies) {
        let replies = direct.replies
        guard !direct.areClean else { return send(replies) }
        direct.host.whenStored(bytes: replies.output.copiedBytes) { [self] isStored in
            guard !isStored, let connection else { return send(replies) }
            connection.connection.loop.executeHereOrThere { connection.connection.close() }
        }
    }

    func handleReply(_ index: Int, error: CommandError?, copied _: Int, _ write: (OutputBuffer) -> Void) {
        repliesOfTurn().append(items[index].number, row: items[index].index, error: error, write)
    }

    private func repliesOfTurn() -> Replies {
        if let replies { return replies }
        let new = spareReplies.take() ?? Replies()
        replies = new
        // Wait for the end of the turn, since more replies may follow.
        loop.atEndOfTurn { [self] in if let replies = replies.take() { send(replies) } }
        return new
    }

    private func send(_ replies: Replies) {
        guard let connection else { return }
        let isSingle = items.count == 1
        connection.connection.loop.executeHereOrThere { [self] in
            connection.handleBatchReplies(replies)
            // While earlier replies are missing, the connection still needs the output.
            if isSingle, !connection.order.isPending { recycle(replies, in: connection.server) }
        }
    }

    /// Called on the connection's loop, once the other loop is done with the batch.
    private func recycle(_ replies: Replies, in server: RESPLoopServer) {
        guard server.spareBatches.count < Self.spareMax, replies.output.remaining <= Self.spareBytesMax,
            replies.failures.isEmpty, arguments.recycle(bytesMax: Self.spareBytesMax)
        else { return }
        items.removeLast()
        replies.parts.removeLast()
        replies.output.reset()
        connection = nil
        spareReplies = replies
        server.spareBatches.append(self)
    }
}
