import CacheEngine
import Host
import Reactor
import RedisCommands

/// Carries out a `TransactionPlan`, and joins the replies.
///
/// If nobody can do a part, the rounds behind it are not begun. Used on its loop.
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
    /// By command; nil: not yet.
    private var replies: [Reply?]
    /// By command over several partitions, then by share.
    private var shares: [Int: [Reply?]]
    /// Something was done, or may have been.
    private var hasBegun = false
    /// Why a part was not done.
    private var faults: [CommandError] = []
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
        replies = commands.indices.map { index in plan.faults[index].map { .error($0) } }
        shares = plan.splits.mapValues { Array(repeating: nil, count: $0.shares.count) }
    }

    func run() { runRound(0) }

    private func runRound(_ number: Int) {
        guard number < plan.rounds.count, faults.isEmpty, !hasWatchedKeyChanged else { return endRounds() }
        switch plan.rounds[number] {
        case .parts(let parts):
            let countdown = Countdown(from: parts.count) { [self] in
                // Not at once: what is done at once would pile up calls.
                executor.loop.execute { [self] in runRound(number + 1) }
            }
            for index in parts {
                let part = plan.parts[index]
                let work = CommandWork(transaction: part.commands, watched: watched)
                executor.submit(part.partition, isRead: false, work) { [self] ending in
                    received(Reply(ending), of: part)
                    countdown.arrive()
                }
            }
        case .everyNode(let command):
            ask(command) { [self] in runRound(number + 1) }
        }
    }

    private func received(_ reply: Reply, of part: TransactionPlan.Part) {
        executor.loop.assertInLoop()
        switch reply {
        case .array(let found) where found.count == part.places.count:
            hasBegun = true
            for (place, reply) in zip(part.places, found) { put(charge.keep(reply), at: place) }
        case .nullArray: hasWatchedKeyChanged = true
        case .error(let error): fail(part, error)
        case .ok, .status, .line, .integer, .bytes, .text, .blob, .slice, .double, .null, .array, .map, .set, .pairs,
            .keyed, .strings, .verbatim:
            fail(part, .peerUnreadable)
        }
    }

    private func fail(_ part: TransactionPlan.Part, _ error: CommandError) {
        faults.append(error)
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
    private func ask(_ number: Int, next: @escaping @Sendable () -> Void) {
        let queued = commands[number]
        guard case .node(let handler) = queued.command.handler else {
            preconditionFailure("'\(queued.command.name)' asks nobody")
        }
        hasBegun = true
        handler(executor.context(requester, in: queued.database), queued.list) { [self] reply in
            replies[number] = charge.keep(reply)
            if case .error(let error) = reply, error.kind == .unavailable { faults.append(error) }
            // Not at once: replies that come at once would pile up calls.
            executor.loop.execute(next)
        }
    }
}

// MARK: - Keyless commands and completion

extension PartedTransaction {
    private func endRounds() {
        guard !hasWatchedKeyChanged else { return finish(.watchedKeyChanged) }
        if let fault = CommandError.ofAll(faults), !hasBegun { return finish(.refused(fault)) }
        joinShares()
        runOthers(from: 0)
    }

    private func joinShares() {
        for (number, split) in plan.splits {
            let found = shares[number] ?? []
            // Nothing of it was begun, or all that was has ended.
            guard found.contains(where: { $0 != nil }) else { continue }
            replies[number] = split.join(found.map { $0 ?? .error(.notBegun) })
        }
    }

    /// Commands that are not about keys come last, so that whoever gets a message of PUBLISH finds what it is about.
    private func runOthers(from first: Int) {
        for number in first..<commands.count where replies[number] == nil {
            switch commands[number].command.handler {
            case .local(let handler):
                let arguments = commands[number].list
                let reply = CommandExecutor.reply { () throws(CommandError) in
                    try handler(executor.context(requester), arguments.arguments)
                }
                replies[number] = charge.keep(reply)
            case .node where faults.isEmpty:
                return ask(number) { [self] in runOthers(from: number + 1) }
            case .node, .keyed, .get, .set: replies[number] = .error(.notBegun)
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

    /// Why nothing of several parts was done; nil: there were no errors. One that leaves open whether something was
    /// speaks for all.
    static func ofAll(_ errors: [CommandError]) -> CommandError? {
        errors.first { $0 == .outcomeUnknown || $0 == .outcomeForgotten } ?? errors.first
    }

    /// The same, as it may stand among the replies of commands that were done. Clients take some codes for a sign that
    /// all may be sent again.
    fileprivate var amongOthersDone: CommandError {
        guard kind == .unavailable else { return self }
        return CommandError("ERR this command failed, but others in its transaction ran: \(text)")
    }
}
