/// How fast a peer must read its output.
package struct OutputLimits: Sendable {
    /// Bytes per second.
    package let rateMin: Int
    /// A peer that reads nothing for this long is disconnected.
    package let stillTime: Interval

    package init(rateMin: Int, stillTime: Interval) {
        self.rateMin = rateMin
        self.stillTime = stillTime
    }
}

/// Detects a peer that pins memory by reading its output too slowly. A pure core.
///
/// It counts the bytes that the peer's TCP has acknowledged. Counting those that our kernel accepts would not work: it
/// takes megabytes at first, and then nothing until a third of them have left. Acknowledgements also come in jumps,
/// however. A receiver that was full opens its window only for a whole segment or a good part of its buffer (RFC 9293
/// §3.8.6.2.2; on Linux a sixteenth of up to 6 MiB, and a loopback segment has 64 KiB), so a peer that reads at the
/// minimum rate can appear stalled for a minute. Bytes above the minimum are therefore credited to later windows, up to
/// the largest such jump.
struct OutputPace {
    /// Nil if no output was pending at the last check.
    private var windowStart: MonotonicTime?
    /// The total bytes that the peer had taken when the window began.
    private var takenAtStart: UInt64 = 0
    private var ahead = 0
    private var slowWindows = 0
    private var takenLatest: UInt64 = 0
    private var movedAt = MonotonicTime.zero

    static let window = Interval.seconds(5)
    /// This many slow windows in a row make a peer too slow, so a pause shorter than one window is tolerated.
    static let slowWindowsMax = 2
    /// The most bytes of credit that carry over to later windows.
    static let aheadMax = 512 << 10
    /// Caps the length of a window whose check came late.
    private static let elapsedMax = Interval.minutes(1)

    /// Records a check at which no output is pending.
    mutating func rest(taken: UInt64) {
        windowStart = nil
        takenAtStart = taken
    }

    /// Records a check at which output is pending. Returns true if the peer has been too slow for too long.
    mutating func isTooSlow(now: MonotonicTime, taken: UInt64, limits: OutputLimits) -> Bool {
        guard let start = windowStart else {
            windowStart = now
            ahead = 0
            slowWindows = 0
            takenLatest = taken
            movedAt = now
            return false
        }
        if taken != takenLatest {
            takenLatest = taken
            movedAt = now
        }
        if now > movedAt + limits.stillTime { return true }
        guard now >= start + Self.window else { return false }
        let due = limits.rateMin * Int(min(now.since(start), Self.elapsedMax).milliseconds) / 1_000
        let surplus = ahead + Int(taken) - Int(takenAtStart) - due
        ahead = min(max(surplus, 0), Self.aheadMax)
        slowWindows = surplus < 0 ? slowWindows + 1 : 0
        windowStart = now
        takenAtStart = taken
        return slowWindows >= Self.slowWindowsMax
    }
}
