import Reactor

/// The idle replicas of a loop that have yet to be told of a lost peer (cache rule: takeovers first).
///
/// Invariant: `count` is the number of replicas that are marked, and none of them is before `next`.
struct LateViews {
    private var isLate: [Bool]
    private var count = 0
    private var next = 0
    /// When the rest are told. `.never` if there are none.
    private(set) var dueAt = MonotonicTime.never

    /// Takeovers have the loop to themselves for this long.
    static let delay = Interval.milliseconds(100)

    init(replicas: Int) { isLate = Array(repeating: false, count: replicas) }

    @inline(__always)
    func contains(_ localPartition: Int) -> Bool { count > 0 && isLate[localPartition] }

    mutating func insert(_ localPartition: Int, now: MonotonicTime) {
        guard !isLate[localPartition] else { return }
        isLate[localPartition] = true
        count += 1
        next = min(next, localPartition)
        dueAt = min(dueAt, now + Self.delay)
    }

    /// Returns whether the replica was late.
    @inline(__always)
    mutating func remove(_ localPartition: Int) -> Bool {
        guard contains(localPartition) else { return false }
        isLate[localPartition] = false
        count -= 1
        if count == 0 { dueAt = .never }
        return true
    }

    /// The first late replica, if they are due by `time`.
    mutating func first(dueBy time: MonotonicTime) -> Int? {
        guard count > 0, dueAt <= time else { return nil }
        while !isLate[next] { next += 1 }
        return next
    }
}
