import Reactor

/// How this node gets rid of a copy that it should not hold. It reports the copy to the primary until that has made
/// sure that nothing would be lost, and dismisses it (cache rules: surplus replicas, eviction).
///
/// Invariant: the two flags describe the present contents of a node that is not primary. A primary epoch clears both.
struct CopyDismissal: Sendable {
    /// The earliest time for the next `holding` message.
    private(set) var nextReportAt = MonotonicTime.zero
    /// This node has no room for the copy, so the primary may dismiss it even if it is an owner.
    private(set) var isRequested = false
    /// The copy was dismissed while its node stops. No peer needs it; it stays for the last snapshot
    /// (cache rule: clean stop).
    private(set) var isReleased = false

    func isReportDue(at now: MonotonicTime) -> Bool { now >= nextReportAt && !isReleased }

    mutating func noteReport(nextAt time: MonotonicTime) { nextReportAt = time }

    /// The primary may not know of the copy as it is now, so the next report need not wait.
    mutating func noteReportOutdated(at now: MonotonicTime) { nextReportAt = min(nextReportAt, now) }

    mutating func noteOutOfMemory() { isRequested = true }

    mutating func noteDismissalWhileStopping() { isReleased = true }

    mutating func noteContentsDropped() { isRequested = false }

    mutating func notePrimaryEpochBegun() {
        isRequested = false
        isReleased = false
    }
}
