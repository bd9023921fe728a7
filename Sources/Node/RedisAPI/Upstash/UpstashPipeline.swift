import Cluster
import Reactor
import RedisCommands

/// The commands of one pipeline request, in their order.
///
/// Commands about one key each are under way at the same time, as those of a connection of the Redis protocol are; for
/// one key they keep their order. Consecutive scripts that can share no key are under way together too. Every other
/// command that is not answered at once waits for those before it, and those behind it wait for it.
///
/// Not atomic: others have their turn in between whenever a command has to ask another loop, and after each
/// `commandsPerTurnMax`. It goes on when its client is gone, as commands do that have been sent by the Redis protocol.
/// Used on its loop.
final class UpstashPipeline: @unchecked Sendable {
    // Used on its loop only; other threads at most carry the reference back to it.

    private let batch: ArgumentBatch
    private let exchange: HTTPExchange
    private let format: UpstashFormat
    private let database: DatabaseID
    private let front: UpstashFront
    /// Of the commands that were begun; nil: it is under way.
    private var replies: [Reply?] = []
    /// Of the replies together.
    private var weight = 0
    private var underWay = 0
    /// Among those under way there may be a write.
    private var hasWritesUnderWay = false
    /// One is under way that those behind it wait for.
    private var isBarred = false
    /// The hash tags of the scripts that were begun since nothing was under way.
    private var scriptTags: Set<[UInt8]> = []
    /// The next step is taken when a reply comes.
    private var isWaiting = false

    init(
        _ batch: ArgumentBatch, _ exchange: HTTPExchange, _ format: UpstashFormat, in database: DatabaseID,
        front: UpstashFront
    ) {
        self.batch = batch
        self.exchange = exchange
        self.format = format
        self.database = database
        self.front = front
        replies.reserveCapacity(batch.count)
    }

    /// Begins commands until one has to wait, and answers after the last.
    func goOn() {
        let batch = batch
        let end = EventLoop.nanoseconds + UpstashLimits.turnMax
        for _ in 0..<UpstashLimits.commandsPerTurnMax {
            guard EventLoop.nanoseconds < end else { break }
            guard replies.count < batch.count else {
                isWaiting = underWay > 0
                if !isWaiting { front.answer(exchange, list: replies.compactMap { $0 }, format) }
                return
            }
            let arguments = batch[replies.count]
            let isJoining = isAboutOneKey(arguments)
            let tag = isJoining ? nil : scriptTag(arguments)
            let mayJoin = tag.map { !scriptTags.isEmpty && !scriptTags.contains($0) } ?? (isJoining && !isBarred)
            guard underWay == 0 || mayJoin && underWay < UpstashLimits.commandsUnderWayMax else {
                isWaiting = true
                return
            }
            begin(arguments, isJoining: isJoining)
            if let tag, underWay > 0 { scriptTags.insert(tag) }
        }
        front.executor.loop.execute { [self] in goOn() }
    }

    /// Whether a command may be under way with others.
    private func isAboutOneKey(_ arguments: Arguments) -> Bool {
        let executor = front.executor
        guard arguments.count > 1, CommandExecutor.isShort(arguments),
            let place = executor.table.place(of: arguments[0])
        else { return false }
        return executor.table.plans[place].hasOneKey && executor.table.commands[place].isKeyed
    }

    /// The one hash tag whose keys a call of EVALSHA can reach. On a single node and in a group it can reach any key,
    /// and the commands behind an EVAL may need its text.
    private func scriptTag(_ arguments: Arguments) -> [UInt8]? {
        guard arguments.count > 3, arguments.has("evalsha", at: 0), front.executor.hasOthers, !database.isGroup,
            let places = try? ScriptRunner.keyPlaces(arguments)
        else { return nil }
        let tags = Set(places.map { [UInt8](span: PartitionID.hashTag(of: arguments[$0])) }).subtracting([[]])
        return tags.count == 1 ? tags.first : nil
    }

    private func begin(_ arguments: Arguments, isJoining: Bool) {
        // What would not fit into the answer is not run.
        guard weight <= front.answerMax else { return keep(.error(.answerTooLarge)) }
        if !replies.isEmpty, let refusal = front.charge(exchange) { return keep(.error(refusal)) }
        switch front.step(arguments, exchange, in: database, isBehindWrites: hasWritesUnderWay) {
        case .reply(let reply): keep(reply)
        case .later(let command): run(command, ArgumentList(arguments), isJoining: isJoining)
        }
    }

    private func run(_ command: Command, _ list: ArgumentList, isJoining: Bool) {
        let number = replies.count
        replies.append(nil)
        underWay += 1
        let completion: @Sendable (Reply) -> Void = { [self] reply in
            front.noteDone(command)
            received(reply, number)
        }
        let requester = Requester(caller: front.caller(of: exchange), database: database)
        guard isJoining else {
            isBarred = true
            return front.executor.run(command, list, requester, completion: completion)
        }
        let isRead = command.flags.contains(.readonly)
        // A copy might show a key as it stood before a write that is under way.
        let mayAskCopy = isRead && !hasWritesUnderWay
        if !isRead { hasWritesUnderWay = true }
        let bound = front.executor.bind(
            QueuedCommand(command: command, list: list, database: database), requester.caller)
        front.executor.runAtPrimaries(bound.command, bound.list, isRead: mayAskCopy, completion: completion)
    }

    private func received(_ reply: Reply, _ number: Int) {
        exchange.loop.assertInLoop()
        replies[number] = reply
        weight += reply.weight
        underWay -= 1
        if underWay == 0 { (hasWritesUnderWay, isBarred, scriptTags) = (false, false, []) }
        guard isWaiting else { return }
        isWaiting = false
        goOn()
    }

    private func keep(_ reply: Reply) {
        replies.append(reply)
        weight += reply.weight
    }
}
