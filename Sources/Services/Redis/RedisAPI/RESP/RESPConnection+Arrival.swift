import Host
import Reactor

/// Memory and time limits for a partly received command.
///
/// Arriving data takes budget that other clients need. So once a command is large enough to be charged, it must arrive
/// at the same minimum rate as an HTTP body.
extension RESPConnection {
    static let unchargedInputMax = 64 << 10

    /// Charges the memory that `count` bytes of input may occupy. Small amounts are free: every connection needs them.
    func chargeInput(_ count: Int) -> Bool {
        // A growing array doubles its capacity.
        let bytes = count > Self.unchargedInputMax ? 2 * (count + decoder.slotBytes) : 0
        let held = inputCharge
        let budget = server.budget
        if bytes > held {
            guard budget.reserveArriving(bytes - held, held: held, expected: bytes) else { return false }
        } else if bytes < held {
            budget.noteArrived(held - bytes)
            budget.release(held - bytes)
        }
        inputCharge = bytes
        return true
    }

    /// Whether a partly received command is being charged.
    @inline(__always)
    var isArriving: Bool { inputCharge > 0 || decoder.hasBlobs }

    /// Enforces `CONFIG SET timeout`. Clients that wait for messages or for a reply are exempt.
    func closeIfSilent(now: MonotonicTime) {
        let limit = server.node.live.silenceMax
        guard limit > .zero, session.latestAt + limit < now, connection.isAwaited, !isWaiting, !hasOrder else { return }
        if !session.isSubscriber, !session.isMonitor { connection.close() }
    }

    /// Ends a connection whose charged command arrives too slowly, unless the node itself has paused reading.
    func checkArrival(now: MonotonicTime) {
        guard isArriving, !isWaiting, connection.isAwaited else {
            return arrivalWindow.begin(now: now)
        }
        if arrivalWindow.isTooSlow(now: now, rateMin: server.node.live.bodyRateMin) {
            refuse(.commandTooSlow)
        }
    }
}
