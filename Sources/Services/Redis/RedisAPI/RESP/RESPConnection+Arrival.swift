import Host
import Reactor

/// Memory and time limits for a partly received command.
///
/// Arriving data takes budget that other clients need. So once a command is large enough to be charged, it must arrive
/// at the same minimum rate as an HTTP body.
extension RESPConnection {
    static let unchargedInputMax = 64 << 10

    /// Charges what input of `count` bytes may occupy. A little is not charged: every connection has it at times.
    func chargeInput(_ count: Int) -> Bool {
        // An array that is appended to doubles.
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

    /// A command that is charged has begun to come.
    @inline(__always)
    var isArriving: Bool { inputCharge > 0 || decoder.hasBlobs }

    /// `CONFIG SET timeout`. Who waits for messages or for an answer may be silent.
    func closeIfSilent(now: UInt64) {
        let limit = server.node.live.silenceMax
        guard limit > 0, session.latestAt + limit < now, connection.isAwaited, !isWaiting, !hasOrder else { return }
        if !session.isSubscriber, !session.isMonitor { connection.close() }
    }

    /// Ends a connection whose charged command comes too slowly, though all that comes is read.
    func checkArrival(now: UInt64) {
        guard isArriving, !isWaiting, connection.isAwaited else {
            return arrivalWindow.begin(now: now)
        }
        if arrivalWindow.isTooSlow(now: now, rateMin: server.node.live.bodyRateMin) {
            refuse(.commandTooSlow)
        }
    }
}
