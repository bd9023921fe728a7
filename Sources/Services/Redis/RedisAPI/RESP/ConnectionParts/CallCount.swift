/// The calls of a Redis connection that the loop's statistics do not know of yet. A pipeline mostly repeats one
/// command, so they are handed over together.
///
/// Invariant: all of these calls are of one command, and each is handed over once.
struct CallCount {
    typealias Calls = (row: Int, count: UInt64)

    /// The table row of the latest command, for CLIENT LIST. It is -1 before the first.
    private(set) var latestRow = -1
    private var calls: Calls = (0, 0)

    @inline(__always)
    mutating func noteStart(of row: Int) { latestRow = row }

    /// Returns the calls so far if they were of another command.
    @inline(__always)
    mutating func count(_ row: Int) -> Calls? {
        let earlier = row == calls.row ? nil : take()
        calls.row = row
        calls.count &+= 1
        return earlier
    }

    @inline(__always)
    mutating func take() -> Calls? {
        guard calls.count > 0 else { return nil }
        defer { calls.count = 0 }
        return calls
    }
}
