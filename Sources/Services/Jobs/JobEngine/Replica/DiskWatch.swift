import DequeModule
import Raft

/// Detects a hung disk, and limits the writes that queue up for it (job rule: slow disk). A pure core.
///
/// It counts the copy's once-a-second maintenance tasks instead of time, so a paused process does not look like a hung
/// disk.
struct DiskWatch: Sendable {
    private var unanswered = 0
    private var writes: Deque<(number: UInt64, bytes: Int)> = []
    private var bytes = 0

    /// The disk may be silent for `patience` seconds, plus one for each `bytesPerSecond` of `jobs.payloadMax`. A
    /// payload is written four times, and holds up the other partitions on its disk too.
    private static let patience = 3
    private static let bytesPerSecond = 8 << 20
    /// No more entries are proposed while more than this many bytes wait for the disk.
    private static let bytesMax = 64 << 20

    func isHung(_ settings: JobStoreSettings) -> Bool {
        unanswered > Self.patience + settings.payloadMax / Self.bytesPerSecond
    }

    var isFull: Bool { bytes >= Self.bytesMax }

    mutating func tick() { unanswered += 1 }

    mutating func sent(_ write: RaftWrite) {
        let size = write.entries.reduce(0) { $0 + $1.size }
        writes.append((write.number, size))
        bytes += size
    }

    /// The database has committed. A batch of the redo log does not count, or it would hide a hang of the other thread.
    mutating func answered() { unanswered = 0 }

    mutating func synced(write number: UInt64) {
        while let first = writes.first, first.number <= number { bytes -= writes.removeFirst().bytes }
    }
}
