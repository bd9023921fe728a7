import Cluster
import Reactor
import Replication

/// When each replica of a loop must be ticked, and for when the loop's one timer is set.
///
/// Invariant: between ticks the timer only moves earlier. On a busy loop, a timer postponed again and again would never
/// fire. During a tick it is not set at all, since the tick's end sets it once.
struct WakeSchedule {
    /// `.never` while the timer is not set.
    private(set) var timerAt = MonotonicTime.never
    private(set) var isTicking = false
    private var deadlines: DeadlineQueue

    init(replicas: Int) { deadlines = DeadlineQueue(count: replicas) }

    @inline(__always)
    mutating func noteDeadline(_ time: MonotonicTime, of localPartition: Int) {
        deadlines.set(localPartition, at: time)
    }

    mutating func noteTimerFired() { timerAt = .never }

    mutating func beginTick() { isTicking = true }

    mutating func popDue(at now: MonotonicTime) -> Int? { deadlines.popDue(now: now) }

    mutating func finishTick() { isTicking = false }

    /// The time to which the timer must move, for the replicas or for other work at `other`. Nil if it stays.
    mutating func moveTimer(orFor other: MonotonicTime) -> MonotonicTime? {
        let due = min(deadlines.next, other)
        guard !isTicking, due < timerAt else { return nil }
        timerAt = due
        return due
    }
}
