package import Cluster

/// The disk space of one copy of a job partition, in bytes.
package struct JobDiskSpace: Hashable, Sendable {
    package let fileBytes: Int
    /// Free space and the file's free pages, above `jobs.diskReserve`. Zero during a shortage.
    package let headroom: Int
    /// The file or a snapshot has had an error. A mere shortage is none.
    package var hasError = false

    package init(fileBytes: Int, headroom: Int) {
        self.fileBytes = fileBytes
        self.headroom = max(0, headroom)
    }

    /// Whether the two agree on all that decides who leads, and whether jobs are accepted.
    package func isLike(_ other: JobDiskSpace) -> Bool {
        hasError == other.hasError && (headroom == 0) == (other.headroom == 0)
    }

    /// The disk that one partition may spend on log entries which only save work: those kept for an absent member, or a
    /// busy database's tail. With none at all, every restart would need a snapshot (job rule: log compaction).
    package static func logShare(ofHeadroom headroom: Int, among partitions: Int) -> Int {
        max(headroom / 4 / max(1, partitions), logShareMin)
    }

    /// A follower that is only a little behind must not need a snapshot, even on a full disk.
    private static var logShareMin: Int { 1 << 20 }

    /// Writes the body of a `room` message: for each copy, `partition 2 | fileBytes 8 | headroom 8 | hasError 1`.
    package static func write(_ rooms: [JobPartitionID: JobDiskSpace], to writer: inout WireWriter) {
        for (id, room) in rooms.sorted(by: { $0.key < $1.key }) {
            writer.append(id.rawValue)
            writer.append(UInt64(room.fileBytes))
            writer.append(UInt64(room.headroom))
            writer.append(room.hasError)
        }
    }

    package static func all(in bytes: Span<UInt8>) throws(WireError) -> [JobPartitionID: JobDiskSpace] {
        var reader = WireReader(bytes)
        var rooms: [JobPartitionID: JobDiskSpace] = [:]
        while reader.remaining > 0 {
            let id = try reader.jobPartition()
            let fileBytes = Int(clamping: try reader.number(UInt64.self))
            rooms[id] = JobDiskSpace(fileBytes: fileBytes, headroom: Int(clamping: try reader.number(UInt64.self)))
            let hasError = try reader.flag()
            rooms[id]?.hasError = hasError
        }
        return rooms
    }
}
