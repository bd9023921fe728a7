import CacheAPI
import CacheEngine
import Cluster
import Reactor
import RedisCommands
import Replication
import Web

// The choice of a command's path, which the comment of `RESPConnection` draws, and the paths for one key.

extension RESPConnection {
    /// Runs or schedules a command. Returns false if it has to wait, in which case it must be passed in again later.
    func dispatch(_ arguments: Arguments, isShortOfMemory: Bool) -> Bool {
        guard arguments.count > 0 else { return true }
        guard mode.isPlain || session.replyMode != .skipNext else {
            return dispatchWithoutReply(arguments, isShortOfMemory: isShortOfMemory)
        }
        guard !isShortOfMemory else {
            reject(.outOfMemory, nil)
            return true
        }
        guard let index = table.index(of: arguments[0]) else {
            rejectUnknown(arguments)
            return true
        }

        let plan = table.plans[index]
        guard admission.sufficientRoles.satisfy(plan.roles) else {
            return checkAccessAndDispatch(plan, index, arguments)
        }
        return dispatchAdmitted(plan, index, arguments)
    }

    /// The path for callers whose roles alone do not decide access. It is separate to keep the fast path short.
    @inline(never)
    private func checkAccessAndDispatch(_ plan: CommandPlan, _ index: Int, _ arguments: Arguments) -> Bool {
        guard admits(table.commands[index], index, arguments) else { return true }
        let hasBegun = dispatchAdmitted(plan, index, arguments)
        admission.noteAdmitted(isPostponed: !hasBegun)
        return hasBegun
    }

    /// Runs a command that has passed the access check. A subcommand is checked later.
    @inline(__always)
    private func dispatchAdmitted(_ plan: CommandPlan, _ index: Int, _ arguments: Arguments) -> Bool {
        guard mode.isPlain, !server.isSpecial, plan.hasOneKey, plan.takes(arguments.count) else {
            return runGeneralCommand(index, arguments)
        }
        let key = arguments[1]
        guard key.count <= CacheKey.lengthMax else {
            reject(.keyTooLong, index)
            return true
        }

        // The other causes of a refusal make the server special, or the mode not plain.
        if DatabaseID.isReserved(key) || plan.has(.copiesData), isRefused(index, arguments) { return true }
        calls.noteStart(of: index)
        guard
            mode.database.isDurable
                ? runDurableKeyCommand(plan, index, arguments) : runBehindPendingReplies(plan, index, arguments)
        else { return false }
        countCall(plan, index)
        return true
    }

    @inline(never)
    private func isRefused(_ index: Int, _ arguments: Arguments) -> Bool {
        guard let refusal = executor.refusal(of: table.commands[index], arguments, in: mode.database) else {
            return false
        }
        reject(refusal, index)
        return true
    }

    @inline(never)
    private func runDurableKeyCommand(_ plan: CommandPlan, _ index: Int, _ arguments: Arguments) -> Bool {
        guard let host = directHost() else { return batchOrSend(plan, index, table.commands[index], arguments) }
        guard mayRunBehindReplies else { return false }
        beginDirectCommand(at: host)
        binder.withWords(arguments, keyAt: 1, in: mode.database) { bound in
            guard !plan.has(.readonly) else {
                return runOnThisLoop(plan, index, bound[1], bound) { holdUnlessClean(host) }
            }
            host.write { runOnThisLoop(plan, index, bound[1], bound) { holdUnlessClean(host) } }
        }
        return true
    }

    /// Runs the admitted command of `row`, which has one key, without waiting for the replies before it.
    func runBehindPendingReplies(_ plan: CommandPlan, _ row: Int, _ arguments: Arguments) -> Bool {
        binder.withWords(arguments, keyAt: Int(plan.keyFirst), in: mode.database) { bound in
            guard mode.database.isDurable, let partition = mode.database.partition else {
                return runCacheKeyCommand(plan, row, bound[Int(plan.keyFirst)], bound)
            }
            return runAtPrimary(plan, row, partition, bound)
        }
    }

    /// Runs a command whose reply the client does not want (CLIENT REPLY SKIP).
    private func dispatchWithoutReply(_ arguments: Arguments, isShortOfMemory: Bool) -> Bool {
        session.replyMode = .skipping
        let isBegun = dispatch(arguments, isShortOfMemory: isShortOfMemory)
        if !isBegun {
            session.replyMode = .skipNext
        } else if !flow.isWaiting {
            endSkipping()
        }
        return isBegun
    }

    /// The fast path, which nearly every command takes: one key, on a connection in no special mode.
    @inline(__always)
    private func runCacheKeyCommand(_ plan: CommandPlan, _ index: Int, _ key: Span<UInt8>, _ arguments: Arguments)
        -> Bool
    {
        if !mayRunCacheAtOnce || !hasOneLoop {
            let partition = executor.shard.partition(of: key)
            guard mayRunHere(plan, partition) else { return runAtPrimary(plan, index, partition, arguments) }
        }
        if keyspace.isReserved(key) {
            return runAlone(begin(table.rows[index], index), arguments)
        }
        runOnThisLoop(plan, index, key, arguments) {}
        return true
    }

    /// - Parameter willReply: called after the command has run and before its reply is written. It must not use the
    ///   table, which may still be lending the entry.
    @inline(__always)
    private func runOnThisLoop(
        _ plan: CommandPlan, _ index: Int, _ key: Span<UInt8>, _ arguments: Arguments, willReply: () -> Void
    ) {
        if plan.kind == .get {
            let isHit = keyspace.withEntry(key) { entry in
                willReply()
                replyInTurn { $0.write(entry) }
            }
            guard !isHit else { return }
            willReply()
            replyInTurn { $0.null() }
        } else if plan.kind == .set, arguments.count == 3, !KeyEventSwitch.isOnAnywhere {
            do throws(CacheError) {
                try keyspace.put(key, arguments.value(2))
                willReply()
                replyInTurn { $0.ok() }
            } catch {
                server.statistics.countFailure(CommandError(error), of: index)
                willReply()
                replyInTurn { $0.error(CommandError(error).text) }
            }
        } else {
            let handler = table.keyedHandlers[index]
            let startedAt = plan.isMeasured ? EventLoop.nanoseconds : 0
            let reply = CommandExecutor.reply { () throws(CommandError) in try handler(keyspace, arguments) }
            if startedAt != 0 { noteOwnTime(index, since: startedAt, arguments) }
            if case .error(let error) = reply { server.statistics.countFailure(error, of: index) }
            willReply()
            replyInTurn { $0.write(plan.has(.copiesData) ? charged(reply, of: table.rows[index]) : reply) }
        }
    }

    @inline(__always)
    private func countCall(_ plan: CommandPlan, _ index: Int) {
        if plan.has(.effects) { burst.noteWrite() }
        if let (row, count) = calls.count(index) { server.count(row, calls: count) }
    }
}
