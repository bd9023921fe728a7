import Cluster
import Reactor

/// The logs of jobs, since version 13: one row for each request that has brought lines (job rule: logs).
///
/// A row counts the job's lines and bytes before it, so an append reads only the first and the last row.
final class LineTable {
    private struct Row {
        /// The job's lines before this row, with those that were dropped.
        var number = 0
        var count = 0
        /// The bytes of the job's rows before this one, and of this one.
        var offset = 0
        var size = 0
        var token = JobToken(rawValue: 0)
        /// The number after that of its last line, within its lease.
        var leaseEnd = 0
        var attempt: UInt32 = 0
    }

    private let insert: Statement
    private let selectLast: Statement
    private let selectFirstOffset: Statement
    private let selectFrom: Statement
    private let deleteOld: Statement
    private let deleteAll: Statement

    /// Nil if the tables are older.
    init?(_ database: Database) throws(DatabaseError) {
        guard try JobSchema.machineVersion(of: database) >= .overrides else { return nil }
        insert = try database.prepare("INSERT OR REPLACE INTO logs VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)")
        selectLast = try database.prepare(
            """
            SELECT number, count, bytes_before, size, token, lease_end, attempt FROM logs WHERE job = ?
            ORDER BY number DESC LIMIT 1
            """)
        selectFirstOffset = try database.prepare("SELECT bytes_before FROM logs WHERE job = ? ORDER BY number LIMIT 1")
        selectFrom = try database.prepare(
            """
            SELECT number, count, attempt, started, checksum, iif(number + count > ?2, lines, NULL) FROM logs
            WHERE job = ?1 ORDER BY number
            """)
        deleteOld = try database.prepare(
            """
            DELETE FROM logs WHERE job = ?1 AND number < (
                SELECT number FROM logs WHERE job = ?1 AND bytes_before + size > ?2 ORDER BY number LIMIT 1)
            """)
        deleteAll = try database.prepare("DELETE FROM logs WHERE job = ?")
    }

    /// Stores the lines that the job's lease has not brought before. Returns false if there are none.
    func append(_ batch: LineBatch, to job: JobRow) throws(DatabaseError) -> Bool {
        let last = try lastRow(of: job.id) ?? Row()
        let isSameLease = last.token == job.token
        let known = isSameLease ? last.leaseEnd : 0
        var batch = batch
        batch.drop(before: known)
        guard !batch.lines.isEmpty else { return false }

        var writer = WireWriter(capacity: batch.byteCount + 8 * batch.lines.count)
        writer.append(list: batch.lines) { $1.write(to: &$0) }
        // A release and a lost lease have given their attempt back.
        let isGivenBack = job.ending == .released || job.ending == .lost
        let attempt = isSameLease ? last.attempt : job.attempt + (isGivenBack ? 1 : 0)
        let offset = last.offset + last.size
        insert.bind(job.id.rawValue).bind(last.number + last.count + batch.first - known).bind(batch.lines.count)
        insert.bind(offset).bind(batch.byteCount).bind(job.token.rawValue).bind(batch.end).bind(Int(attempt))
        try insert.bind(job.startedAt).bind(Self.checksum(of: writer.bytes, job.id)).run(blob: writer.bytes)

        // A row stays while any of it is among the newest bytes, so a short line never pushes out a long burst.
        let excess = offset + batch.byteCount - JobLimits.logBytesMax
        if excess > 0 { try deleteOld.bind(job.id.rawValue).bind(excess).run() }
        return true
    }

    /// The size of the lines that the job keeps.
    func bytes(of id: JobID) throws(DatabaseError) -> Int {
        guard let last = try lastRow(of: id) else { return 0 }
        let first = try selectFirstOffset.bind(id.rawValue).first { Self.bounded($0.int(0)) } ?? 0
        return max(0, last.offset + last.size - first)
    }

    func delete(of id: JobID) throws(DatabaseError) { try deleteAll.bind(id.rawValue).run() }

    /// Skips a row that fails its checksum.
    func page(of job: JobRow, from start: Int) throws(DatabaseError) -> LinePage {
        var page = LinePage(state: job.state)
        var kept = 0
        let _: [Void] = try selectFrom.bind(job.id.rawValue).bind(start).all { row in
            let number = Self.bounded(row.int(0))
            let count = min(Self.bounded(row.int(1)), LogLine.countMax)
            page.next = number + count
            guard !row.isNull(5) else {
                kept += count
                return
            }

            let bytes = row.blob(5)
            var reader = WireReader(bytes.span)
            guard row.uint(4) == Self.checksum(of: bytes, job.id),
                let lines = try? reader.list(max: LogLine.countMax, LogLine.init(reading:))
            else { return }
            kept += count
            let attempt = UInt32(truncatingIfNeeded: row.int(2))
            let startedAt = row.time(3)
            for (number, line) in zip(number..., lines) where number >= start {
                page.entries.append(.init(number: number, attempt: attempt, startedAt: startedAt, line: line))
            }
        }
        page.entries = page.entries.suffix(LogLine.countMax)
        page.dropped = max(0, page.next - kept)
        return page
    }

    private func lastRow(of id: JobID) throws(DatabaseError) -> Row? {
        try selectLast.bind(id.rawValue).first { row in
            Row(
                number: Self.bounded(row.int(0)), count: Self.bounded(row.int(1)), offset: Self.bounded(row.int(2)),
                size: Self.bounded(row.int(3)), token: JobToken(rawValue: row.uint(4)),
                leaseEnd: Self.bounded(row.int(5)), attempt: UInt32(truncatingIfNeeded: row.int(6)))
        }
    }

    /// A damaged number must harm no job, so it is only kept from overflowing.
    private static func bounded(_ number: Int) -> Int { min(max(number, 0), StoredNumber.times.upperBound >> 2) }

    private static func checksum(of bytes: [UInt8], _ id: JobID) -> UInt64 { XXH3.hash(bytes.span, seed: id.rawValue) }
}
