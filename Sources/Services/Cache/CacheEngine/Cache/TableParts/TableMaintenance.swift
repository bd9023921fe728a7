import Reactor

/// Where a table's background work resumes. Each call does a bounded part of it; see `CacheTable+Maintenance`.
///
/// Invariant: a sweep for invalid entries runs to its end, and a request during a sweep causes one more. So an entry
/// that is invalidated behind the cursor is still found.
struct TableMaintenance {
    private(set) var expiryCursor = ScanCursor.start
    private(set) var invalidCursor = ScanCursor.start
    var releaseCursor = ScanCursor.start
    /// Whether the table has ever held a hash with expiring fields. If so, expiry has to look at every partition.
    private(set) var hasFieldDeadlines = false
    /// Keys of the hashes in which expiry has found expired fields.
    private(set) var dueHashes: Set<[UInt8]> = []
    private var needsInvalidSweep = false
    /// The index of the partition that is maintained next.
    private var nextPartition = 0

    /// A later round of expiry finds the rest.
    static let dueHashesMax = 1_000

    // MARK: Expiry

    mutating func noteExpiryStep(to cursor: ScanCursor) { expiryCursor = cursor }

    mutating func noteFieldDeadline() { hasFieldDeadlines = true }

    mutating func noteDueHash(_ key: Span<UInt8>) {
        if dueHashes.count < Self.dueHashesMax { dueHashes.insert([UInt8](span: key)) }
    }

    mutating func takeDueHash() -> [UInt8]? { dueHashes.popFirst() }

    // MARK: Invalidation

    /// A partition that this node leads may have got entries with an invalidated tag.
    mutating func requestInvalidSweep() { needsInvalidSweep = true }

    /// Returns whether a sweep is under way, or begins now.
    mutating func resumeInvalidSweep() -> Bool {
        guard invalidCursor == .start else { return true }
        defer { needsInvalidSweep = false }
        return needsInvalidSweep
    }

    mutating func noteInvalidStep(to cursor: ScanCursor) { invalidCursor = cursor }

    // MARK: Indexes

    mutating func takeNextPartition(of count: Int) -> Int {
        defer { nextPartition = nextPartition + 1 == count ? 0 : nextPartition + 1 }
        return nextPartition
    }
}
