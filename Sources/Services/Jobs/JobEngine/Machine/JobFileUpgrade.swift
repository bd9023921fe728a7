import Cluster
import Reactor

/// Gives a new or old file the tables of version 9, so that the machine has only one schema to know.
///
/// It adds empty tables and columns, and leaves the contents and the `MachineVersion` alone: copies are opened at
/// different places in their log, and would differ afterwards. Files of version 9 and later are not touched.
enum JobFileUpgrade {
    /// `Trib`: marks the file as one of ours.
    private static let applicationID = 0x5472_6962

    /// Also refuses a file that isn't ours to write.
    ///
    /// - Parameter newRules: the rules of a file that is still empty, at most those of version 9.
    static func open(
        _ database: Database, _ partition: JobPartitionID, newMachineVersion: MachineVersion = .families
    ) throws(JobStoreError) {
        try JobStoreError.catching {
            let version = try JobSchema.version(of: database).tables
            let foundID = try database.number(of: "application_id")
            guard version <= JobSchema.migrations.count else { throw JobStoreError.laterVersion(version) }
            guard foundID == (version == 0 ? 0 : applicationID) else { throw JobStoreError.foreign }
            try JobSchema.checkDefinitions(in: database, version: version)
            if version > 0, try owner(of: database) != Int(partition.rawValue) { throw JobStoreError.foreign }
            guard version < JobSchema.openingVersion else { return }

            try addTables(to: database, after: version, partition, newMachineVersion)
            // After a WAL checkpoint the file can be identified even if its write-ahead log is lost.
            try database.checkpointWAL()
        }
    }

    private static func owner(of database: Database) throws(DatabaseError) -> Int {
        let owner = try database.prepare("SELECT partition FROM meta").first { $0.int(0) }
        guard let owner else { throw DatabaseError(.corrupt, "the table meta is empty") }
        return owner
    }

    private static func addTables(
        to database: Database, after version: Int, _ partition: JobPartitionID, _ newMachineVersion: MachineVersion
    ) throws(DatabaseError) {
        try database.execute("BEGIN IMMEDIATE;")
        for next in version + 1...JobSchema.openingVersion where !JobSchema.waitsForEntry(next) {
            try database.execute(JobSchema.migrations[next - 1])
        }
        if version == 0 {
            try database.execute("PRAGMA application_id = \(applicationID);")
            try database.execute("INSERT INTO meta VALUES (1, \(partition.rawValue), 0, 0, 0);")
        }
        try JobSchema.store(version == 0 ? newMachineVersion : try JobSchema.machineVersion(of: database), in: database)
        try database.execute("COMMIT;")
    }
}
