import Host
import Reactor

/// Memory and time limits for a partly received command.
///
/// Arriving data takes budget that other clients need. So once a command is large enough to be charged, it must arrive
/// at the same minimum rate as an HTTP body.
extension RESPConnection {
    /// Whether a partly received command is being charged.
    @inline(__always)
    var isArriving: Bool { input.isCharged || decoder.hasBlobs }

    /// Enforces `CONFIG SET timeout`. Clients that wait for messages or for a reply are exempt.
    func closeIfSilent(now: MonotonicTime) {
        let limit = server.node.live.silenceMax
        guard limit > .zero, session.latestAt + limit < now, connection.isAwaited, !flow.isWaiting, !order.isPending
        else {
            return
        }
        if !session.isSubscriber, !session.isMonitor { connection.close() }
    }

    /// Ends a connection whose charged command arrives too slowly, unless the node itself has paused reading.
    func checkArrival(now: MonotonicTime) {
        guard isArriving, !flow.isWaiting, connection.isAwaited else {
            return arrivalWindow.begin(now: now)
        }
        if arrivalWindow.isTooSlow(now: now, rateMin: server.node.live.bodyRateMin) {
            refuse(.commandTooSlow)
        }
    }
}
