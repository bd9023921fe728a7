import Cluster
import DequeModule

/// The replies of a durable database that wait for its log, in the order in which their requests ran.
struct HeldReplies<Waiter> {
    /// Each waits until the log has stored all records up to the byte offset `end`.
    private var replies: Deque<(waiter: Waiter, end: Int, bytes: Int)> = []
    private(set) var bytes = 0

    var count: Int { replies.count }
    var waiters: [Waiter] { replies.map(\.waiter) }

    mutating func append(_ waiter: Waiter, end: Int, bytes: Int) {
        replies.append((waiter, end, bytes))
        self.bytes += bytes
    }

    /// Removes the first reply, if the records up to the offset `stored` are all that it waits for.
    mutating func popFirst(stored: Int) -> Waiter? {
        guard !replies.isEmpty, replies[0].end <= stored else { return nil }
        let first = replies.removeFirst()
        bytes -= first.bytes
        return first.waiter
    }

    /// - Parameter end: the offset after the last record.
    func checkInvariants(end: Int) throws(BrokenInvariant) {
        try invariant(replies.isSorted { $0.end <= $1.end }, "replies are held in the order of their records")
        try invariant((replies.last?.end ?? 0) <= end, "a reply waits only for records that were written")
        try invariant(bytes == replies.reduce(0) { $0 + $1.bytes }, "the held bytes are those of the replies")
    }
}
