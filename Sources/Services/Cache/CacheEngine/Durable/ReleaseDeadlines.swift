import Reactor

/// The held replies of direct commands whose clients wait only until a deadline, as those of REST do.
struct ReleaseDeadlines {
    private final class Entry {
        let deadline: MonotonicTime
        /// Nil once it has been called.
        var release: DurableHost.Release?

        init(_ release: @escaping DurableHost.Release, _ deadline: MonotonicTime) {
            self.release = release
            self.deadline = deadline
        }
    }

    private var entries: [Entry] = []
    private var reviewAt = MonotonicTime.zero

    private static let reviewInterval = Interval.milliseconds(50)

    /// Returns a function that calls `release`, unless `takeDue` has handed it out before.
    mutating func limit(_ release: @escaping DurableHost.Release, to deadline: MonotonicTime) -> DurableHost.Release {
        let entry = Entry(release, deadline)
        entries.append(entry)
        return { entry.release.take()?($0) }
    }

    mutating func takeDue(at now: MonotonicTime) -> [DurableHost.Release] {
        guard !entries.isEmpty, now >= reviewAt else { return [] }
        reviewAt = now + Self.reviewInterval
        let due = entries.compactMap { $0.deadline <= now ? $0.release.take() : nil }
        entries.removeAll { $0.release == nil }
        return due
    }
}
