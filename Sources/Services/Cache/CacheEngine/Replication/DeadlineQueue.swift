import HeapModule
package import Reactor

/// A queue with at most one deadline per local partition. A pure core.
///
/// Postponing a deadline costs nothing until the old deadline is due, when the partition is requeued. An earlier
/// deadline is queued at once, and the old heap entry is skipped.
package struct DeadlineQueue: Sendable {
    private struct Entry: Comparable, Sendable {
        let time: MonotonicTime
        let localPartition: Int

        static func < (left: Entry, right: Entry) -> Bool {
            (left.time, left.localPartition) < (right.time, right.localPartition)
        }
    }

    private var heap: Heap<Entry> = []
    /// Each partition's deadline, or `.never` for none.
    private var times: [MonotonicTime]
    /// The time of each partition's valid heap entry, or `.never` for none.
    private var queued: [MonotonicTime]

    package init(count: Int) {
        times = Array(repeating: .never, count: count)
        queued = times
    }

    package mutating func set(_ localPartition: Int, at time: MonotonicTime) {
        times[localPartition] = time
        guard time < queued[localPartition] else { return }
        queued[localPartition] = time
        heap.insert(Entry(time: time, localPartition: localPartition))
    }

    /// A lower bound on the next deadline.
    package var next: MonotonicTime { heap.min?.time ?? .never }

    /// Returns the next partition that is due and clears its deadline. Nil if none is due.
    package mutating func popDue(now: MonotonicTime) -> Int? {
        while let entry = heap.min, entry.time <= now {
            heap.removeMin()
            guard queued[entry.localPartition] == entry.time else { continue }
            queued[entry.localPartition] = .never
            let time = times[entry.localPartition]
            guard time > now else {
                times[entry.localPartition] = .never
                return entry.localPartition
            }
            set(entry.localPartition, at: time)
        }
        return nil
    }
}
