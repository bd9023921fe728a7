import Reactor

/// How many jobs wait behind another, since version 13. An open page of the dashboard and idle workers ask for that
/// again and again, and a count of the rows takes most of a second at a million jobs.
///
/// Each caller's sequence in which jobs wait has a row. The empty key, which no sequence has, holds the queue's total,
/// with its implicit sequences.
final class WaitingCounts {
    private let select: Statement
    private let increase: Statement
    private let deleteZero: Statement

    /// Nil if the tables are older.
    init?(_ database: Database) throws(DatabaseError) {
        guard try JobSchema.machineVersion(of: database) >= .overrides else { return nil }
        select = try database.prepare("SELECT count FROM waiting WHERE queue = ? AND key = ?")
        increase = try database.prepare(
            "INSERT INTO waiting VALUES (?, ?, ?) ON CONFLICT (queue, key) DO UPDATE SET count = count + ?3")
        deleteZero = try database.prepare("DELETE FROM waiting WHERE queue = ? AND key = ? AND count <= 0")
    }

    func count(of key: SequenceTable.Key) throws(DatabaseError) -> Int {
        min(max(try select.bind(key).first { $0.int(0) } ?? 0, 0), Int(Int32.max))
    }

    func total(in queue: QueueID) throws(DatabaseError) -> Int {
        try count(of: SequenceTable.Key(queue: queue, name: ""))
    }

    /// For a caller's sequence.
    func add(_ change: Int, to key: SequenceTable.Key) throws(DatabaseError) {
        try addToRow(change, key)
        try addToTotal(change, in: key.queue)
    }

    func addToTotal(_ change: Int, in queue: QueueID) throws(DatabaseError) {
        try addToRow(change, SequenceTable.Key(queue: queue, name: ""))
    }

    private func addToRow(_ change: Int, _ key: SequenceTable.Key) throws(DatabaseError) {
        try increase.bind(key).bind(change).run()
        if change < 0 { try deleteZero.bind(key).run() }
    }

    /// Whether the counts are those of the table `sequences`.
    func isSound(in database: Database) throws(DatabaseError) -> Bool {
        let implicit = SequenceTable.Cause.implicit.rawValue
        let differences = try database.prepare(
            """
            WITH own AS (
                SELECT queue, key, count(*) - 1 AS count FROM sequences WHERE cause != \(implicit) GROUP BY queue, key)
            SELECT 1 FROM (
                SELECT queue, key, count FROM own UNION ALL SELECT queue, '', count FROM own
                UNION ALL SELECT queue, '', 1 FROM sequences WHERE cause = \(implicit) AND since IS NOT NULL
                UNION ALL SELECT queue, key, -count FROM waiting)
            GROUP BY queue, key HAVING total(count) != 0
            """)
        return try differences.first { _ in true } == nil
    }
}
