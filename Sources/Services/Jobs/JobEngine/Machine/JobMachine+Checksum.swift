import Cluster
import Reactor

extension JobMachine {
    /// Jobs that one checksum covers.
    private static let checksumRows = 500

    /// Hashes the counters of the partition and its queues, and a range of jobs starting at `first`. The counters
    /// differ permanently once two copies have applied different entries. `next` is where the next checksum should
    /// begin.
    func checksum(from first: JobID) throws(DatabaseError) -> (value: UInt64, next: JobID) {
        var writer = WireWriter(capacity: 64 + 120 * queues.rows.count)
        writer.append(last.number)
        writer.append(last.job.rawValue)
        for row in queues.rows {
            writer.append(text: row.name)
            writer.append(row.isPaused)
            for count in row.counts + [row.settledBytes, row.enqueued, row.completed, row.failed] {
                writer.append(UInt64(truncatingIfNeeded: count))
            }
            automation.rules[row.id]?.write(to: &writer)
            if let overrides = automation.keys.overrides { writer.append(count: try overrides.count(in: row.id)) }
        }

        if machineVersion >= .automation {
            let sums = try database.prepare(
                "SELECT count(*), sum(revision % 1000003), sum(last % 1000003) FROM schedules")
            _ = try sums.first { row in for column: Int32 in 0...2 { writer.append(row.uint(column)) } }
        }
        try sequences?.holds?.writeSums(to: &writer)
        try durableTables.saveRows()
        let groups = try database.prepare("SELECT * FROM groups ORDER BY id")
        _ = try groups.all { row in for column: Int32 in 0...8 { writer.append(row.uint(column)) } }

        let select = try database.prepare(
            """
            SELECT id, queue, state, rank, attempt, lost, token, size, checksum, type, head
            FROM jobs LEFT JOIN bodies USING (id) WHERE id >= ? ORDER BY id LIMIT ?
            """)
        let ids = try select.bind(first.rawValue).bind(Self.checksumRows).all { row in
            for column: Int32 in 0...8 { writer.append(row.uint(column)) }
            for column: Int32 in 9...10 { writer.append(data: row.blob(column)) }
            return row.uint(0)
        }
        if let last = ids.last {
            try families.writeRows(from: first.rawValue, through: last, to: &writer)
            try automation.keys.turns?.writeRows(from: first.rawValue, through: last, to: &writer)
            try automation.keys.places?.writeRows(from: first.rawValue, through: last, to: &writer)
            try sequences?.writeRows(from: first.rawValue, through: last, to: &writer)
        }
        let next = ids.count == Self.checksumRows ? JobID(rawValue: ids[ids.count - 1] &+ 1) : .lowest
        return (XXH3.hash(writer.bytes.span, seed: 0), next)
    }
}
