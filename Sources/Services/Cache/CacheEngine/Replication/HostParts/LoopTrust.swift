import Cluster
import Reactor
import Replication

/// Whether a loop's replicas may serve. A loop that stalled may have missed its peers' decisions, so it waits until
/// the first loop has asked them (cache rule: stalls).
///
/// Invariant: only the answer to the latest stall restores trust.
struct LoopTrust {
    /// When the host last ran. Its replicas get this as their time.
    private(set) var ranAt: MonotonicTime
    private(set) var isTrusted = false
    /// Numbers the stalls.
    private(set) var stallCount: UInt64 = 0
    /// The loop's `inputCount` at the last check.
    private(set) var inputSeen = UInt64.max
    private var watch: StallWatch
    private var staleWindow = StaleWindow()

    init(at moment: Moment) {
        ranAt = moment.monotonic
        watch = StallWatch(at: moment)
    }

    /// Returns how long this loop was idle, if it has stalled or the first loop has. All messages from peers arrive
    /// through the first loop, but its stall counts only once.
    @inline(__always)
    mutating func noteRun(input: UInt64, firstLoopRanAt: MonotonicTime, at moment: Moment) -> Interval? {
        inputSeen = input
        ranAt = moment.monotonic
        let idle = watch.idle(at: moment)
        return idle > StallGate.stallMax || (isTrusted && ranAt > firstLoopRanAt + StallGate.stallMax) ? idle : nil
    }

    mutating func noteStall(idle: Interval, isAlone: Bool) {
        staleWindow.stalled(for: idle, at: ranAt, isAlone: isAlone)
        stallCount += 1
        isTrusted = false
    }

    /// The node has caught up after the stall with this number. Returns whether that restores trust.
    mutating func noteRecovery(from stall: UInt64) -> Bool {
        guard stall == stallCount, !isTrusted else { return false }
        isTrusted = true
        staleWindow.trusted(at: ranAt)
        return true
    }

    /// See `StaleWindow.isStale`.
    @inline(__always)
    func isStale(since arrival: MonotonicTime) -> Bool { staleWindow.isStale(since: arrival) }
}
