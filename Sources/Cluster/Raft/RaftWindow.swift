import Reactor

/// How much a leader may have in flight to one follower, and how long it waits to send that again
/// (job rule: flow control).
///
/// All groups share the link to a node. If each filled its whole window for a node that has been away, a slow link
/// would deliver nothing to any one group for seconds, and the leader would take the silence for a loss. So a follower
/// that has to catch up begins with a small window, which grows only while acknowledgements come quickly, as in TCP's
/// slow start. The windows of all groups together then hold about what the link carries in a second.
struct RaftWindow: Hashable, Sendable {
    /// The bytes by which the window exceeds `inflightBytesMin`. Nil once the follower has caught up.
    private var growth: Int? = 0
    /// The shortest round trip since the window began. It tells a slow disk from a queue that grows.
    private var fastest: Interval?
    /// How often entries were sent again for silence since the follower last caught up.
    private var resends = 0

    func bytesMax(_ settings: RaftSettings) -> Int {
        growth.map { min(settings.inflightBytesMin + $0, settings.inflightBytesMax) } ?? settings.inflightBytesMax
    }

    /// Doubles with each resend, up to `resendAfterMax`.
    func resendAfter(_ settings: RaftSettings) -> Interval {
        max(settings.resendAfter, min(settings.resendAfter * (1 << UInt64(min(resends, 16))), settings.resendAfterMax))
    }

    mutating func beginSlowStart() {
        growth = 0
        fastest = nil
    }

    mutating func noteResend() { resends += 1 }

    mutating func noteAcknowledged(_ bytes: Int, after roundTrip: Interval, _ settings: RaftSettings) {
        guard let growth else { return }
        let fastest = min(fastest ?? roundTrip, roundTrip)
        self.fastest = fastest
        guard roundTrip <= max(settings.resendAfter / 4, fastest + fastest / 2) else { return }
        self.growth = growth + bytes / 2
        // Under steady writes a follower may never have the very last entry.
        if self.bytesMax(settings) == settings.inflightBytesMax { noteCaughtUp() }
    }

    mutating func noteCaughtUp() {
        growth = nil
        resends = 0
    }
}
