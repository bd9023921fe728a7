import Cluster
import JobEngine
import Reactor

/// The databases of one run, in memory. They outlive processes; a simulated disk only says which one a machine has, and
/// whether its last transaction was synced. A crash rolls back the one that was not.
final class JobFiles: @unchecked Sendable {
    // A run has one thread.

    private var copies: [UInt64: JobDatabase] = [:]
    /// By file, the last sync that was asked for and not seen to finish.
    private var syncs: [UInt64: UInt64] = [:]
    private var latest: UInt64 = 0

    static let partition = JobPartitionID(rawValue: 0)

    func add(_ copy: JobDatabase) -> UInt64 {
        latest += 1
        copies[latest] = copy
        return latest
    }

    /// Returns the record that the disk must persist for the file's open transaction to be durable.
    func beginSync(of file: UInt64) -> [UInt8] {
        latest += 1
        syncs[file] = latest
        return file.littleEndianBytes + latest.littleEndianBytes
    }

    func endSync(of file: UInt64) throws {
        syncs[file] = nil
        try copies[file]?.commit()
    }

    /// Nothing of the last process's memory is left. `lastSync`: as the disk has it.
    func open(_ file: UInt64, lastSync: UInt64 = 0, tampering: String = "") throws -> JobDatabase {
        if syncs.removeValue(forKey: file) == lastSync { try endSync(of: file) }
        let database = copies[file]!.database
        try database.execute((database.isInTransaction ? "ROLLBACK;" : "") + tampering)
        copies[file] = try JobDatabase(database, Self.partition)
        // A sound file must never look damaged.
        if tampering.isEmpty { try copies[file]!.checkDurableLogs() }
        return copies[file]!
    }

    /// Copies the database that a disk's record names, and returns a record that names the copy.
    func backUp(_ record: [UInt8]) throws -> [UInt8] {
        guard !record.isEmpty else { return record }
        let file = try snapshot(of: copies[UInt64(littleEndian: record)]!, without: nil)
        let backup = try open(file)
        try backup.stage(redoCheckpoint: nil)
        try backup.commit()
        return file.littleEndianBytes + UInt64.zero.littleEndianBytes
    }

    func snapshot(of copy: JobDatabase, without omitted: String?) throws -> UInt64 {
        try copy.commit()
        let snapshot = try JobDatabase(try Database(nil), Self.partition)
        let names = "SELECT name FROM sqlite_schema WHERE type = 'table'"
        for table in try snapshot.database.prepare(names).all({ $0.text(0) }) {
            try snapshot.database.execute("DROP TABLE \(table)")
        }
        let listing = "SELECT sql FROM sqlite_schema WHERE sql NOT NULL"
        for definition in try copy.database.prepare(listing).all({ $0.text(0) }) {
            try snapshot.database.execute(definition)
        }
        try snapshot.database.execute("PRAGMA user_version = \(try copy.database.number(of: "user_version"))")
        let tables = try copy.database.prepare(names).all { $0.text(0) }
        for table in tables where table != omitted {
            let select = try copy.database.prepare("SELECT * FROM \(table)")
            let placeholders = Array(repeating: "?", count: select.columnCount).joined(separator: ",")
            let insert = try snapshot.database.prepare("INSERT OR REPLACE INTO \(table) VALUES (\(placeholders))")
            let copied = try select.all { (try? insert.bind(row: $0).run()) != nil }
            precondition(!copied.contains(false), "a row of \(table) can't be copied")
        }
        return add(snapshot)
    }
}

extension JobDatabase {
    /// A digest of all state that must match on copies that have applied the same entries. Call it between
    /// transactions.
    func digest() throws -> UInt64 {
        var digest: UInt64 = 0
        let present = try database.prepare("SELECT name FROM sqlite_schema").all { $0.text(0) }
        let tables = [
            "queues", "jobs", "bodies", "attempts", "plans", "limits", "keyed", "groups", "chunks", "steps",
            "overrides", "waiting", "logs",
        ]
        for source in ["entry, last_job FROM meta"] + tables.filter(present.contains).map({ "* FROM \($0)" }) {
            let select = try database.prepare("SELECT \(source)")
            _ = try select.all { row in
                for column in 0..<Int32(select.columnCount) {
                    let bytes = row.blob(column)
                    digest = XXH3.hash(bytes.span, seed: digest)
                }
            }
        }
        return digest
    }
}
