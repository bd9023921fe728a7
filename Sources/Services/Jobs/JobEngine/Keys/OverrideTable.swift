import Cluster
import Reactor

/// The overrides of keys, since version 13. They have a table of their own, because enqueues overwrite the rows of
/// `limits`, and idle ones are deleted. Nothing could rebuild them, so each row has a checksum.
final class OverrideTable {
    /// True in most partitions, and then nothing asks the table.
    private var isEmpty = true
    /// By queue, counted at the first change.
    private var counts: [QueueID: Int] = [:]

    private let database: Database
    private let select: Statement
    private let insert: Statement
    private let delete: Statement

    /// Nil if the tables are older.
    init?(_ database: Database) throws(DatabaseError) {
        guard try JobSchema.machineVersion(of: database) >= .overrides else { return nil }
        self.database = database
        select = try database.prepare("SELECT checksum, settings FROM overrides WHERE queue = ? AND key = ?")
        insert = try database.prepare("INSERT OR REPLACE INTO overrides VALUES (?, ?, ?, ?)")
        delete = try database.prepare("DELETE FROM overrides WHERE queue = ? AND key = ?")
        isEmpty = try database.prepare("SELECT 1 FROM overrides LIMIT 1").first { _ in true } == nil
    }

    func override(of key: KeyTable.Key) throws(DatabaseError) -> KeyOverride? {
        guard !isEmpty, let (checksum, bytes) = try select.bind(key).first({ ($0.uint(0), $0.blob(1)) }) else {
            return nil
        }
        guard let override = Self.decode(bytes, checksum, of: key) else {
            throw DatabaseError(.corrupt, "the override of a key can't be read")
        }
        return override
    }

    /// An empty override removes the row.
    ///
    /// - Parameter isNew: the key has no row.
    func set(_ override: KeyOverride, of key: KeyTable.Key, isNew: Bool) throws(DatabaseError) {
        counts[key.queue]? += (override.isEmpty ? 0 : 1) - (isNew ? 0 : 1)
        guard !override.isEmpty else { return try delete.bind(key).run() }

        isEmpty = false
        var writer = WireWriter(capacity: 64)
        override.write(to: &writer)
        try insert.bind(key).bind(Self.checksum(of: writer.bytes, key)).run(blob: writer.bytes)
    }

    func count(in queue: QueueID) throws(DatabaseError) -> Int {
        if let count = counts[queue] { return count }
        let select = try database.prepare("SELECT count(*) FROM overrides WHERE queue = ?")
        let count = try select.bind(queue.rawValue).first { $0.int(0) } ?? 0
        counts[queue] = count
        return count
    }

    func removeAll(in queue: QueueID) throws(DatabaseError) {
        counts[queue] = nil
        try database.prepare("DELETE FROM overrides WHERE queue = ?").bind(queue.rawValue).run()
    }

    private static func checksum(of bytes: [UInt8], _ key: KeyTable.Key) -> UInt64 {
        let seed = XXH3.hash(key.name.utf8.span, seed: UInt64(truncatingIfNeeded: key.queue.rawValue))
        return XXH3.hash(bytes.span, seed: seed)
    }

    private static func decode(_ bytes: [UInt8], _ checksum: UInt64, of key: KeyTable.Key) -> KeyOverride? {
        var reader = WireReader(bytes.span)
        return checksum == self.checksum(of: bytes, key) ? try? KeyOverride(reading: &reader) : nil
    }
}

// MARK: - Damage

extension OverrideTable {
    /// The rows that fail their checksums, by their queues and the bytes of their keys, which may be no valid text.
    static func unreadable(in database: Database) throws(DatabaseError) -> [(queue: QueueID, key: [UInt8])] {
        guard try JobSchema.machineVersion(of: database) >= .overrides else { return [] }
        var found: [(queue: QueueID, key: [UInt8])] = []
        let select = try database.prepare(
            """
            SELECT queue, key, checksum, settings, typeof(key) = 'text' AND queue IN (SELECT id FROM queues)
            FROM overrides
            """)
        let _: [Void] = try select.all { row in
            let key = KeyTable.Key(queue: QueueID(rawValue: row.int(0)), name: row.text(1))
            if row.int(4) != 1 || decode(row.blob(3), row.uint(2), of: key) == nil {
                found.append((key.queue, row.blob(1)))
            }
        }
        return found
    }
}
