import CacheAPI
import Reactor
import RedisCommands
import Replication

// Input that has waited through a long stall must not write (cache rule: stalls). It may wait in the connection's
// buffer, or in a socket that is not being read, for long after the node has recovered. So a connection keeps the
// arrival time of its input until it reads again, and keeps a stale one until it has run dry.
extension RESPConnection {
    /// Whether the client has sent anything that has not run yet. Do not ask while decoding.
    var hasInputWaiting: Bool { input.count > 0 || decoder.hasBlobs || connection.hasUnreadInput }

    /// Called once for each run of input.
    func judgeInput() {
        let isStale = coordinator.replicas.isStale(since: session.arrivedAt)
        if staleness.noteJudged(isStale: isStale) { updateSufficientRoles() }
    }

    /// Call this when no whole command is left. Returns whether later bytes may count from their own arrival.
    @discardableResult
    func renewArrival() -> Bool {
        guard coordinator.replicas.isStale(since: session.arrivedAt) else { return true }
        guard !hasInputWaiting else { return false }
        session.arrivedAt = connection.loop.monotonicNow
        staleness.noteRanDry()
        return true
    }

    /// Replies with an error, or hangs up, and returns true if the input's request context no longer covers these
    /// commands.
    func refusesForAge(mayWrite: @autoclosure () -> Bool, row: Int) -> Bool {
        guard staleness.isStale, let refusal = session.requestContext.refusal(mayWrite: mayWrite(), at: executor) else {
            return false
        }
        if !hangsUp(after: refusal) { reject(refusal, row) }
        leaveIfOutage(refusal)
        if staleness.noteRefusal(at: connection.loop.monotonicNow) { end() }
        return true
    }
}
