package import Cluster
import Reactor

/// Verifies the job files of a backup, and counts the keys of their durable databases. The backup's own checksums show
/// only that it has the bytes that were on the node's disk. So each file is put together in a temporary folder, one at
/// a time, and opened. All methods block.
package final class BackupInspection {
    /// By database number. Databases that were never used are missing.
    package private(set) var keys: [UInt8: Int] = [:]
    /// Why some file could not be verified, such as a full disk. It says nothing about the backup.
    package private(set) var obstacle: JobStoreError?

    private var damage: [JobPartitionID: String] = [:]
    private var finishedDamage: [JobPartitionID: JobDamage] = [:]
    private var folder: String?
    /// Nil between files, and for the rest of a file after an error.
    private var draft: AtomicFile?

    package init() {}

    deinit { folder.map(HostFile.removeFolder) }

    /// A line for each damaged partition.
    package var findings: [String] {
        damage.sorted { $0.key < $1.key }.map { "job partition \($0.key.rawValue): \($0.value)" }
    }

    /// A line for each partition in which only finished jobs are damaged.
    package var warnings: [String] {
        finishedDamage.sorted { $0.key < $1.key }.map {
            "checksums fail for \($0.value). A restore marks them as lost; purge them before you add a node"
        }
    }

    /// A piece at offset 0 begins the file anew. `size` is that of the whole file.
    package func appendPiece(_ bytes: [UInt8], of partition: JobPartitionID, at offset: UInt64, size: UInt64) {
        guard size > 0 else { return }
        do throws(JobStoreError) {
            try JobStoreError.catching {
                if offset == 0 {
                    draft?.discard()
                    draft = try AtomicFile(of: try scratchFile().path)
                }
                try draft?.append(bytes.span)
                guard offset + UInt64(bytes.count) == size, let whole = draft.take() else { return }
                try whole.commit()
                try inspect(try scratchFile(), of: partition)
            }
        } catch {
            draft = nil
            if Self.isErrorOfContents(error) { damage[partition] = "\(error)" } else { obstacle = error }
        }
    }

    private func scratchFile() throws -> JobFile {
        let folder = try folder ?? HostFile.makeTemporaryFolder(prefix: "tribe-check-")
        self.folder = folder
        return JobFile(path: folder + "/jobs.sqlite")
    }

    private func inspect(_ file: JobFile, of partition: JobPartitionID) throws {
        defer { file.remove() }
        let database = try Database(file.path)
        try JobFileUpgrade.open(database, partition)
        let found = try JobDamage(in: database)
        damage[partition] = found.isSerious ? "checksums fail for \(found)" : nil
        finishedDamage[partition] = found.isEmpty || found.isSerious ? nil : found
        if !found.isSerious { keys.merge(try DurableTables(database).keyCounts()) { $1 } }
    }

    /// A statement fails with `other` if the file's header names an unknown format.
    private static func isErrorOfContents(_ failure: JobStoreError) -> Bool {
        if case .database(let cause) = failure, cause.kind == .other { return true }
        return failure.isDamage || failure == .foreign
    }
}
