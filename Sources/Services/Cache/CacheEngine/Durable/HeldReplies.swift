import Cluster
import DequeModule

/// The replies of a durable database that wait for its log, in two lanes (durable rules: held responses, checks). Each
/// lane is in the order in which its requests ran.
///
/// Any reply needs a successful call that was sent after its request ran, as proof that no other primary had claimed
/// the log. A *clean read* needs nothing else, so a check beside the append in flight may release it. The others also
/// wait for their records.
struct HeldReplies<Waiter> {
    /// Each waits until the log has stored all records up to the byte offset `end`.
    private var replies: Deque<(waiter: Waiter, end: Int, bytes: Int)> = []
    /// Numbered in rising order, up to `readsEnd`.
    private var cleanReads: Deque<(waiter: Waiter, bytes: Int)> = []
    private var readsEnd = 0
    /// The clean reads below this number have had a check sent for them: `checkedEnd <= readsEnd`.
    private var checkedEnd = 0
    private var isChecking = false
    /// The replies that were held when the latest call was sent: the first of `replies`, and the clean reads below a
    /// number.
    private var covered = (replies: 0, readsEnd: 0)
    private(set) var bytes = 0

    var isEmpty: Bool { replies.isEmpty && cleanReads.isEmpty }
    var waitsForRecords: Bool { !replies.isEmpty }
    /// Whether any reply depends on the next call, as clean reads do whose check has failed.
    var needsCall: Bool { waitsForRecords || (!isChecking && firstRead < checkedEnd) }
    var needsCheck: Bool { !isChecking && !cleanReads.isEmpty && checkedEnd < readsEnd }
    var waiters: [Waiter] { cleanReads.map(\.waiter) + replies.map(\.waiter) }

    private var firstRead: Int { readsEnd - cleanReads.count }

    mutating func append(_ waiter: Waiter, end: Int, bytes: Int) {
        replies.append((waiter, end, bytes))
        self.bytes += bytes
    }

    mutating func appendCleanRead(_ waiter: Waiter, bytes: Int) {
        cleanReads.append((waiter, bytes))
        readsEnd += 1
        self.bytes += bytes
    }

    // MARK: Calls

    /// Lets the next `release` have all replies that are held now.
    mutating func cover() { covered = (replies.count, readsEnd) }

    /// Removes the covered replies that wait for no more than the records up to the offset `stored`.
    mutating func release(stored: Int, to take: (Waiter) -> Void) {
        releaseReads(before: covered.readsEnd, to: take)
        while covered.replies > 0, replies[0].end <= stored {
            let first = replies.removeFirst()
            covered.replies -= 1
            bytes -= first.bytes
            take(first.waiter)
        }
    }

    // MARK: Checks

    mutating func beginCheck() {
        precondition(!isChecking, "one check is in flight at most")
        isChecking = true
        checkedEnd = readsEnd
    }

    mutating func endCheck(hasPassed: Bool, releasingTo take: (Waiter) -> Void) {
        isChecking = false
        if hasPassed { releaseReads(before: checkedEnd, to: take) }
    }

    private mutating func releaseReads(before number: Int, to take: (Waiter) -> Void) {
        while firstRead < number {
            let first = cleanReads.removeFirst()
            bytes -= first.bytes
            take(first.waiter)
        }
    }

    /// - Parameter end: the offset after the last record.
    func checkInvariants(end: Int) throws(BrokenInvariant) {
        try invariant(replies.isSorted { $0.end <= $1.end }, "replies are held in the order of their records")
        try invariant((replies.last?.end ?? 0) <= end, "a reply waits only for records that were written")
        try invariant(
            bytes == replies.reduce(0) { $0 + $1.bytes } + cleanReads.reduce(0) { $0 + $1.bytes },
            "the held bytes are those of the replies")
        try invariant(
            covered.replies <= replies.count && max(covered.readsEnd, checkedEnd) <= readsEnd,
            "a call releases only replies that ran before it")
    }
}
