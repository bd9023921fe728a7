/// The index up to which every sound copy of a job partition has the log: the leader's last index of two ticks ago.
/// Under load, each copy lacks the newest entries, so the leader's current index would say nothing.
package struct LagMark: Sendable {
    /// The leader's last index at the latest ticks, oldest first. It begins with the earliest one seen.
    private var indexes: [UInt64] = []
    private var latest: UInt64?

    package init() {}

    /// Nil until a leader has been seen.
    package var index: UInt64? { indexes.first }

    package mutating func note(last: UInt64) {
        if indexes.isEmpty { indexes = [last] }
        latest = last
    }

    /// Call it once for each round of reports.
    package mutating func tick() {
        guard let latest else { return }
        indexes = indexes.suffix(2) + [latest]
    }
}
