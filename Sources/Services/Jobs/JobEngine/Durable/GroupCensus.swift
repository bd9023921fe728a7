package import Cluster
import Reactor

/// Counts the keys of durable groups in the job files of a backup. The backup's format has no such count, so each file
/// that may have a group is put together in a temporary folder, one at a time. All of it blocks.
package struct GroupCensus {
    private let partitions: Set<JobPartitionID>
    private let folder: String
    private var draft: DraftFile?
    /// By database number. Groups that were never used are missing.
    package private(set) var keys: [UInt8: Int] = [:]

    /// - Parameter folder: exists, and is the caller's to remove.
    package init(jobPartitions: Int, folder: String) {
        let calls = DatabaseID.allDurable.map { GroupCall(group: $0.shown.number, .figures) }
        (partitions, self.folder) = (Set(calls.map { $0.partition(of: jobPartitions) }), folder)
    }

    /// A piece at offset 0 begins the file anew. `size` is that of the whole file.
    package mutating func take(_ bytes: [UInt8], of partition: JobPartitionID, at offset: UInt64, size: UInt64) throws {
        guard partitions.contains(partition), size > 0 else { return }
        let file = JobFile(path: folder + "/jobs.sqlite")
        if offset == 0 {
            draft?.discard()
            draft = try DraftFile(of: file.path)
        }
        try draft?.append(bytes.span)
        guard offset + UInt64(bytes.count) == size else { return }
        try draft?.commit()
        defer { file.remove() }
        keys.merge(try GroupTables(try Database(file.path))?.keyCounts() ?? [:]) { $1 }
    }
}
