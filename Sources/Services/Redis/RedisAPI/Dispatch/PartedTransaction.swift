import CacheEngine
import Cluster
import Host
import Reactor
import RedisCommands

/// Carries out a `TransactionPlan`, and joins the replies.
///
/// If a part fails or `TransactionProgress` stops it, later rounds are not started. Only the first round is bound by
/// the client's request context: stopping later would leave the transaction half done. Used on its loop.
final class PartedTransaction: @unchecked Sendable {
    // Used on the loop of its executor only; others at most carry the reference back to it.

    typealias Completion = @Sendable (_ outcome: Transaction.Outcome, _ times: [UInt64]) -> Void

    private let commands: [QueuedCommand]
    private let watched: [WatchedKey]
    private let plan: TransactionPlan
    private let requester: Requester
    private let executor: CommandExecutor
    private let completion: Completion
    private let charge: ReplyCharge
    private var progress: TransactionProgress
    private let mayWrite: Bool
    /// A command that may write has run.
    private var hasWritten = false
    /// One element per command, nil until it is answered.
    private var replies: [Reply?]
    /// The replies of split commands, by command and then by share.
    private var shares: [Int: [Reply?]]
    /// Something was done, or may have been.
    private var hasBegun = false
    /// The errors of the parts that failed.
    private var errors: [CommandError] = []
    private var hasWatchedKeyChanged = false

    init(
        _ commands: [QueuedCommand], _ watched: [WatchedKey], _ plan: TransactionPlan, _ requester: Requester,
        executor: CommandExecutor, completion: @escaping Completion
    ) {
        self.commands = commands
        self.watched = watched
        self.plan = plan
        self.requester = requester
        self.executor = executor
        self.completion = completion
        charge = ReplyCharge(executor.cache.account)
        progress = TransactionProgress(weightMax: requester.weightMax)
        mayWrite = commands.contains(where: \.command.mayWrite)
        replies = commands.indices.map { index in plan.errors[index].map { .error($0) } }
        shares = plan.splits.mapValues { Array(repeating: nil, count: $0.shares.count) }
    }

    private var goesOn: Bool { errors.isEmpty && progress.stop == nil }

    /// The reply of a command that has not run.
    private var skipped: Reply { .error(progress.stop ?? .notBegun) }

    func run() { runRound(0) }

    /// - Parameter start: how many of the round's parts have run.
    private func runRound(_ number: Int, from start: Int = 0) {
        guard number < plan.rounds.count, goesOn, !hasWatchedKeyChanged else { return endRounds() }
        switch plan.rounds[number] {
        case .parts(let all):
            // Thousands of scans at once would stall every node that has some of their keys
            // (cache rule: heavy commands).
            var scans = 0
            let fitting = all.dropFirst(start).prefix {
                scans += plan.parts[$0].commands.scanCount
                return scans <= [QueuedCommand].scansMax
            }
            let parts = all.dropFirst(start).prefix(max(1, fitting.count))
            let next = start + parts.count < all.count ? (number, start + parts.count) : (number + 1, 0)
            let countdown = Countdown(from: parts.count) { [self] in
                // Deferred, so that rounds which finish synchronously do not grow the stack.
                executor.loop.execute { [self] in runRound(next.0, from: next.1) }
            }
            let first = parts.count > 1 ? requester.requestContext.runningToItsEnd : requester.requestContext
            for index in parts {
                let part = plan.parts[index]
                run(part, under: number == 0 && start == 0 ? first : .unlimited) { [self] reply in
                    handleReply(reply, of: part)
                    countdown.arrive()
                }
            }
        case .everyNode(let command):
            runNodeCommand(command) { [self] in runRound(number + 1) }
        }
    }

    /// Calls `completion` with an outcome of `CommandWork`.
    private func run(
        _ part: TransactionPlan.Part, under requestContext: RequestContext,
        completion: @escaping @Sendable (Reply) -> Void
    ) {
        guard plan.joinsCache, part.partition == TransactionPlan.wholeCache else {
            let work = CommandWork(transaction: part.commands, watched: watched)
            // In the cache, `isRead` would let a copy answer.
            let isRead = part.partition.isDurable && !work.isChange && watched.isEmpty
            return executor.submit(part.partition, isRead: isRead, work, under: requestContext) {
                completion(Reply($0))
            }
        }
        // A second node may have joined during an earlier round.
        guard !executor.hasOthers else { return completion(.error(.needsAllLoops)) }

        // As for a primary's part, `handleReply` judges the size of the replies and charges them.
        var requester = requester
        requester.weightMax = nil
        let transaction = Transaction(
            part.commands, watched: [], requester, executor: executor, scriptsReachAll: true, isPartOfWrite: mayWrite)
        transaction.run { outcome in
            switch outcome {
            case .done(let replies, let charge):
                charge.lower(to: 0)
                completion(.array(replies))
            case .watchedKeyChanged: completion(.nullArray)
            case .refused(let error): completion(.error(error))
            }
        }
    }

    private func handleReply(_ reply: Reply, of part: TransactionPlan.Part) {
        executor.loop.assertInLoop()
        switch reply {
        case .array(let found) where found.count == part.places.count:
            hasBegun = true
            for (queued, reply) in zip(part.commands, found) { noteRun(of: queued, reply) }
            for (place, reply) in zip(part.places, found) { put(chargeReply(reply), at: place) }
        case .nullArray: hasWatchedKeyChanged = true
        case .error(let error): fail(part, error)
        case .ok, .status, .line, .integer, .bytes, .text, .blob, .slice, .double, .null, .array, .map, .set, .pairs,
            .keyed, .strings, .verbatim, .versioned:
            fail(part, .peerUnreadable)
        }
    }

    private func noteRun(of queued: QueuedCommand, _ reply: Reply) {
        if case .error(.notBegun) = reply { return }
        if queued.command.mayWrite { hasWritten = true }
    }

    private func chargeReply(_ reply: Reply) -> Reply {
        let kept = charge.chargeReply(reply, mayWrite: mayWrite)
        progress.note(kept, hasWritten: hasWritten)
        return kept
    }

    private func fail(_ part: TransactionPlan.Part, _ error: CommandError) {
        errors.append(error)
        for place in part.places { put(.error(error), at: place) }
    }

    private func put(_ reply: Reply, at place: TransactionPlan.Place) {
        if let share = place.share {
            shares[place.command]?[share] = reply
        } else {
            replies[place.command] = reply
        }
    }

    /// Runs a command that asks other loops or nodes.
    private func runNodeCommand(_ number: Int, next: @escaping @Sendable () -> Void) {
        let queued = commands[number]
        guard case .node(let handler) = queued.command.handler else {
            preconditionFailure("'\(queued.command.name)' asks nobody")
        }
        hasBegun = true
        handler(executor.context(requester, in: queued.database), queued.list) { [self] reply in
            noteRun(of: queued, reply)
            replies[number] = chargeReply(reply)
            if case .error(let error) = reply, error.isClusterError { errors.append(error) }
            // Deferred, so that synchronous replies do not grow the stack.
            executor.loop.execute(next)
        }
    }
}

// MARK: - Keyless commands and completion

extension PartedTransaction {
    private func endRounds() {
        guard !hasWatchedKeyChanged else { return finish(.watchedKeyChanged) }
        if let failure = CommandError.ofAll(errors), !hasBegun { return finish(.refused(failure)) }
        joinShares()
        runOthers(from: 0)
    }

    private func joinShares() {
        for (number, split) in plan.splits {
            let found = shares[number] ?? []
            // Every share that started has finished by now. Skip the command if none started.
            guard found.contains(where: { $0 != nil }) else { continue }
            replies[number] = split.join(found.map { $0 ?? skipped })
        }
    }

    /// Keyless commands run last, so that a subscriber who gets a PUBLISH can already see the transaction's writes.
    private func runOthers(from first: Int) {
        for number in first..<commands.count where replies[number] == nil {
            switch commands[number].command.handler {
            case .local(let handler):
                let arguments = commands[number].list
                let reply = CommandExecutor.reply { () throws(CommandError) in
                    try handler(executor.context(requester, in: commands[number].database), arguments.arguments)
                }
                replies[number] = chargeReply(reply)
            case .node where goesOn:
                return runNodeCommand(number) { [self] in runOthers(from: number + 1) }
            case .node, .keyed, .get, .set: replies[number] = skipped
            case .control, .container: preconditionFailure("'\(commands[number].command.name)' is not queued")
            }
        }
        let all = replies.map { reply in
            guard case .error(let error)? = reply else { return reply ?? .error(.notBegun) }
            return .error(error.amongOthersDone)
        }
        finish(.done(all, charge))
    }

    private func finish(_ outcome: Transaction.Outcome) {
        completion(outcome, commands.map { _ in 0 })
    }
}

extension CommandError {
    static let notBegun = CommandError("ERR skipped because an earlier command failed")

    /// This error, reworded for a transaction in which other commands ran. Clients take some error codes to mean that
    /// they may resend the whole transaction.
    fileprivate var amongOthersDone: CommandError {
        guard kind == .unavailable else { return self }
        return CommandError("ERR this command failed, but others in its transaction ran: \(text)")
    }
}
