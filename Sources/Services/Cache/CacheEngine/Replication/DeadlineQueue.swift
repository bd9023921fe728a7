import HeapModule
package import Reactor

/// A queue with at most one deadline per *place*, which is the index of a replica on its loop. A pure core.
///
/// Postponing a deadline costs nothing until the old deadline is due, when the place is requeued. An earlier deadline
/// is queued at once, and the old heap entry is skipped.
package struct DeadlineQueue: Sendable {
    private struct Entry: Comparable, Sendable {
        let time: MonotonicTime
        let place: Int

        static func < (left: Entry, right: Entry) -> Bool { (left.time, left.place) < (right.time, right.place) }
    }

    private var heap: Heap<Entry> = []
    /// Each place's deadline, or `.never` for none.
    private var times: [MonotonicTime]
    /// The time of each place's valid heap entry, or `.never` for none.
    private var queued: [MonotonicTime]

    package init(count: Int) {
        times = Array(repeating: .never, count: count)
        queued = times
    }

    package mutating func set(_ place: Int, at time: MonotonicTime) {
        times[place] = time
        guard time < queued[place] else { return }
        queued[place] = time
        heap.insert(Entry(time: time, place: place))
    }

    /// A lower bound on the next deadline.
    package var next: MonotonicTime { heap.min?.time ?? .never }

    /// Returns the next place that is due and clears its deadline. Nil if none is due.
    package mutating func popDue(now: MonotonicTime) -> Int? {
        while let entry = heap.min, entry.time <= now {
            heap.removeMin()
            guard queued[entry.place] == entry.time else { continue }
            queued[entry.place] = .never
            let time = times[entry.place]
            guard time > now else {
                times[entry.place] = .never
                return entry.place
            }
            set(entry.place, at: time)
        }
        return nil
    }
}
