import Cluster
import Replication

/// The work that a `ReplicaHost` leaves for the end of the loop's turn, so that the turn's writes share one batch for
/// each partition, and its records one call to the first loop.
///
/// Invariant: a replica is listed at most once, and at most one flush is scheduled.
struct TurnWork {
    /// The indices of the replicas that were written to, in order.
    private var written: [Int] = []
    private var isWritten: [Bool]
    private var records: [RecordMessage.Told] = []
    private var isFlushScheduled = false

    init(replicas: Int) { isWritten = Array(repeating: false, count: replicas) }

    var hasWrites: Bool { !written.isEmpty }
    var hasRecords: Bool { !records.isEmpty }

    /// Returns true if the caller must schedule a flush.
    @inline(__always)
    mutating func requestFlush() -> Bool {
        defer { isFlushScheduled = true }
        return !isFlushScheduled
    }

    mutating func noteWrite(at localPartition: Int) {
        guard !isWritten[localPartition] else { return }
        isWritten[localPartition] = true
        written.append(localPartition)
    }

    mutating func notePublished(_ record: RecordMessage.Told) { records.append(record) }

    /// Each of these stays marked until `noteFlush(at:)`, since that flush covers any write before it.
    mutating func takeWritten() -> [Int] {
        defer { written = [] }
        return written
    }

    mutating func noteFlush(at localPartition: Int) { isWritten[localPartition] = false }

    /// Work from now on needs another flush.
    mutating func finishFlush() { isFlushScheduled = false }

    mutating func takeRecords() -> [RecordMessage.Told] {
        defer { records = [] }
        return records
    }
}
