package import Cluster
package import Raft
package import Reactor

/// Receives a partition's file from a backup. The file is not used until the manifest names its log (see `JobOpening`),
/// so an interrupted restore changes nothing. All methods block.
package final class RestoredFile: @unchecked Sendable {
    // Used by one thread at a time, and handed over with the work.

    private let file: JobFile
    private let partition: JobPartitionID
    private let partitionCount: Int
    private var draft: AtomicFile?
    /// The number of keys in durable databases, after `finish`. Nil if the file has no durable database.
    package private(set) var durableKeys: Int?
    /// The rules of the backup, after `finish`.
    package private(set) var machineVersion = MachineVersion.basic
    /// The damaged contents that `finish` has left out.
    package private(set) var losses = JobDamage()
    /// Present if the file had a broken index or an unreadable row, so that `finish` had to copy the rest.
    package private(set) var rebuilt: JobSalvage?

    package init(_ file: JobFile, _ partition: JobPartitionID, of partitionCount: Int) {
        self.partitionCount = partitionCount
        self.file = file.restored
        self.partition = partition
    }

    /// A piece at offset 0 begins the file anew.
    package func append(_ bytes: [UInt8], at offset: UInt64) throws(JobStoreError) {
        try JobStoreError.catching {
            if offset == 0 {
                discard()
                draft = try AtomicFile(of: file.path)
            }
            try draft?.append(bytes.span)
        }
    }

    /// Checks every page, and makes the file the beginning of a new log, without the votes, terms and members of the
    /// old one.
    ///
    /// Lease tokens continue from `now` in microseconds, which is higher than any token that the old cluster
    /// issued, even after the backup.
    package func finish(logID: UInt64, as own: RaftMember, pausesQueues: Bool, now: WallTime) throws(JobStoreError) {
        try JobStoreError.catching {
            try draft?.commit()
            try findLosses()

            let database = try Database(file.path)
            try database.execute("BEGIN IMMEDIATE; DELETE FROM entries; DELETE FROM vote; DELETE FROM requests;")
            try database.prepare("UPDATE meta SET entry = max(entry, ?)").bind(now.milliseconds * 1_000).run()
            try losses.remove(from: database)
            if pausesQueues { try database.execute("UPDATE queues SET paused = 1;") }
            try AutomationTables(database).suspend()
            durableKeys = try DurableTables(database).restore(at: now)
            machineVersion = try JobSchema.machineVersion(of: database)
            try database.execute("COMMIT;")

            try JobDatabase(database, partition).found(logID, as: own)
            try database.checkpointWAL(emptiesWAL: true)
        }
    }

    private func findLosses() throws(JobStoreError) {
        do throws(JobStoreError) {
            losses = try JobStoreError.catching {
                try JobDamage(in: try JobDatabase(try Database(file.path), partition).database)
            }
        } catch {
            guard error.isDamage else { throw error }
            let salvage = try JobSalvage(rebuilding: file, partition, of: partitionCount)
            losses = salvage.damage
            rebuilt = salvage
        }
    }

    package func discard() {
        rebuilt = nil
        draft = nil
        durableKeys = nil
        machineVersion = .basic
        losses = JobDamage()
        file.remove()
    }
}
