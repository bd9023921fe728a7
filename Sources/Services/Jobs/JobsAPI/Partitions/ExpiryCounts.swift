import JobEngine
import Reactor

/// Counts a partition's expired jobs by queue. A pure core.
struct ExpiryCounts: Sendable {
    private var queues: [String: (count: UInt64, warnsUntil: MonotonicTime)] = [:]

    func count(of queue: String) -> UInt64 { queues[queue]?.count ?? 0 }

    /// Whether a job has expired recently. Those of schedules do not count, since they expire on purpose.
    func isRecent(in queue: String, at now: MonotonicTime) -> Bool { now < queues[queue]?.warnsUntil ?? .zero }

    mutating func note(in queue: String, isOfSchedule: Bool, at now: MonotonicTime) {
        // Only deleted queues can fill it.
        if queues.count > JobLimits.queuesMax { queues = [:] }
        queues[queue, default: (0, .zero)].count += 1
        if !isOfSchedule { queues[queue]?.warnsUntil = now + JobLimits.recentTime }
    }
}
