import CacheAPI
import CacheEngine
import Cluster
import Host
import Reactor
import RedisCommands
import Replication

// Ordinary clients take CLUSTERDOWN for a permanent error, and the workers of Celery and RQ exit. So a passing outage
// of a durable database says LOADING, which they retry (durable rule: passing outages). That is safe only if no write
// of the same `CommandBurst` has run. The error therefore keeps its place until the commands in flight have ended, and
// no further command begins meanwhile.
extension RESPConnection {
    /// Takes over reply `number` and returns true if this error may turn into LOADING.
    func holdsOutage(_ error: CommandError, hasEffects: Bool, number: Int) -> Bool {
        guard connection.isOpen, mayBecomeLoading(error, hasEffects: hasEffects) else { return false }
        if hasEffects { burst.noteRefusedWrite() }
        order.holdOutage(error, as: number)
        return true
    }

    /// A script can make up any error, after it has written.
    func mayBecomeLoading(_ error: CommandError, hasEffects: Bool) -> Bool {
        mode.database.isDurable && !session.isClusterClient && !session.isMuted && error.isTransient
            && (error.saysNothingWasDone || !hasEffects)
    }

    /// Words the errors that `holdsOutage` has taken, once nothing is in flight.
    func settleOutages() {
        guard order.waitingCount == 0, !burst.isGrowing else { return }
        for (number, error) in order.takeOutages() {
            let loading = loadingError(for: error)
            let chosen = burst.admitsLoading(loading, now: connection.loop.monotonicNow) ? loading : error
            holdReply(number) { RESPWriter($0, mode.version).error(chosen.text) }
        }
        updateSufficientRoles()
    }

    /// Replies with an error and returns true if the client will send this write again, as it has been told LOADING.
    func refusesAfterLoading(hasEffects: @autoclosure () -> Bool, row: Int) -> Bool {
        guard let refusal = burst.refusal, hasEffects() else { return false }
        reject(refusal, row)
        if burst.hasRefusedTooLong(now: connection.loop.monotonicNow) { end() }
        return true
    }

    /// Call it after a run of decoding, once the rest of the input is buffered.
    @inline(__always)
    func reconcileBurst() {
        burst.finishDecoding()
        guard order.hasOutages else { return maybeEndBurst() }
        // With commands in flight nothing would change, and resuming the connection would bring it here again.
        if order.waitingCount == 0 { releaseReplies() }
    }

    /// Call it before replies are sent. Afterwards, a quick client's next command would look like part of the burst.
    @inline(__always)
    func maybeEndBurst() {
        guard !order.isPending, !flow.isWaiting, !burst.isGrowing, input.isEmpty else { return }
        if burst.isBlank { burst = CommandBurst() } else { endBurstIfDry() }
    }

    private func endBurstIfDry() {
        guard session.transaction == nil, !decoder.hasBlobs, !flow.isEnded else { return }
        let wasRefusing = burst.refusal != nil
        // While the connection reads, it learns of more input without a system call.
        if wasRefusing || staleness.keepsArrival, connection.hasUnreadInput { return }
        guard !burst.mayHaveRefusedRest else { return end() }
        burst.end()
        if wasRefusing { updateSufficientRoles() }
    }

    private func loadingError(for error: CommandError) -> CommandError {
        guard error != .tooBusy else { return CommandError("LOADING\(error.text.drop { $0 != " " })") }
        return CommandError("LOADING Database \(session.number) is not served: \(outageCause). Nothing was done")
    }

    private var outageCause: String {
        let absent = coordinator.absentNodes.map(\.text).joined(separator: ", ")
        guard server.hasMajority else { return "most nodes are away (\(absent))" }
        switch CacheService.of(executor.node).durableReports[mode.database].trouble {
        case .loading: return "this node is loading it"
        case .noLog: return "its log does not answer, see tribe status"
        case .cannotMoveIn, .tooLarge, .unreadable: return "this node cannot load it, see tribe status"
        case .diskShort, .memoryShort, nil:
            guard absent.isEmpty else { return "no node has taken over from \(absent) yet" }
            return "its primary has not answered in time, see tribe status"
        }
    }
}

extension Command {
    /// Whether sending it twice could do harm.
    var hasEffects: Bool { !flags.isDisjoint(with: .effects) }
}

extension CommandFlags {
    static var effects: CommandFlags { [.write, .mayReplicate] }
}

extension [QueuedCommand] {
    var haveEffects: Bool { contains(where: \.command.hasEffects) }
}
