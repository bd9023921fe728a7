import DequeModule

/// Decides which of a client's single-key commands for a durable database may go out behind those in flight. A pure
/// core.
///
/// A read may have to run again after a failover, and must not then see a later write of its client. So that write
/// waits here, where it holds up nobody else. Writes of other keys go on, because applications share one connection.
///
/// The client numbers its commands in rising order.
package struct DurableWindow: Sendable {
    /// The key hashes of reads that may be unanswered, oldest first.
    private var reads: Deque<(number: Int, key: UInt64)> = []
    /// The measured writes that have followed other commands since nothing was last in flight.
    private var measuredWrites = 0
    /// The next command is a write that has waited for a read.
    private var hasWaited = false

    /// A few measured writes may follow, so that LPUSH and LTRIM share a sync. More could hold up the primary.
    private static let measuredWritesMax = 4

    package init() {}

    /// If this is false, the command waits until nothing is in flight, and then begins a batch or runs alone.
    ///
    /// - Parameter firstUnanswered: the number of the oldest command in flight. Nil if there is none.
    package mutating func admits(
        isRead: Bool, isMeasured: Bool, key: @autoclosure () -> UInt64, firstUnanswered: Int?
    ) -> Bool {
        forgetReads(before: firstUnanswered ?? .max)
        guard firstUnanswered != nil else {
            measuredWrites = 0
            // Sent by itself, such a write would leave each later pair of a read and a write a sync of its own.
            defer { hasWaited = false }
            return !isMeasured && !hasWaited
        }
        guard !isRead else { return !isMeasured }
        if !hasWaited, !reads.isEmpty, case let key = key() { hasWaited = reads.contains { $0.key == key } }
        return !hasWaited && (!isMeasured || measuredWrites < Self.measuredWritesMax)
    }

    package mutating func noteRead(_ number: Int, key: UInt64, firstUnanswered: Int) {
        forgetReads(before: firstUnanswered)
        reads.append((number, key))
    }

    package mutating func noteMeasuredWrite() { measuredWrites += 1 }

    private mutating func forgetReads(before number: Int) {
        while let first = reads.first, first.number < number { reads.removeFirst() }
    }
}
