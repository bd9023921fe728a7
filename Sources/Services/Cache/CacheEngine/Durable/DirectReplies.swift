import Reactor

/// The held replies of direct commands (durable rule: direct commands) that the core has yet to hear of, so that a
/// turn's changes form one record. It also times those whose clients wait only until a deadline, as those of REST do.
struct DirectReplies {
    private final class Limit {
        let deadline: MonotonicTime
        /// Nil once it has been called.
        var release: DurableHost.Release?

        init(_ release: @escaping DurableHost.Release, _ deadline: MonotonicTime) {
            self.release = release
            self.deadline = deadline
        }
    }

    private var replies: [(release: DurableHost.Release, bytes: Int)] = []
    /// The size of those replies, and an estimate of their changes.
    private var bytes = 0
    private var limits: [Limit] = []
    private var reconcileAt = MonotonicTime.zero

    static let bytesMax = 1 << 20
    private static let reconcileInterval = Interval.milliseconds(50)

    var isEmpty: Bool { replies.isEmpty }
    /// The record must end before the turn does, and count towards the backlog.
    var isFull: Bool { bytes >= Self.bytesMax }

    /// `release` is called once: by whoever drains it, or by whoever takes it when its deadline is due.
    mutating func append(_ release: @escaping DurableHost.Release, bytes: Int, deadline: MonotonicTime?) {
        self.bytes += bytes
        guard let deadline else { return replies.append((release, bytes)) }
        let limit = Limit(release, deadline)
        limits.append(limit)
        replies.append(({ limit.release.take()?($0) }, bytes))
    }

    mutating func noteChanges(bytes: Int) { self.bytes += bytes }

    mutating func drain(_ take: (_ release: @escaping DurableHost.Release, _ bytes: Int) -> Void) {
        bytes = 0
        for (release, bytes) in replies { take(release, bytes) }
        replies.removeAll(keepingCapacity: true)
    }

    mutating func takeDue(at now: MonotonicTime) -> [DurableHost.Release] {
        guard !limits.isEmpty, now >= reconcileAt else { return [] }
        reconcileAt = now + Self.reconcileInterval
        let due = limits.compactMap { $0.deadline <= now ? $0.release.take() : nil }
        limits.removeAll { $0.release == nil }
        return due
    }
}
