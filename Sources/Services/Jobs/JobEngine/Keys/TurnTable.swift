import Cluster
import Reactor

/// The turns of ready jobs that have a key, since version 10 (job rule: fair turns). They are columns of `keyed`.
///
/// A *turn* is the job's priority, then the number of the entry that admitted it.
final class TurnTable {
    /// Entry numbers need more bits than times, because a restore sets them to the time in microseconds.
    private static let entryBits: UInt64 = 56

    private let updateJob: Statement
    private let updateTurn: Statement
    private let selectNext: Statement
    private let selectNextOfType: Statement
    private let selectEarliest: Statement
    private let selectBest: Statement
    private let selectWorst: Statement
    private let selectRange: Statement

    /// Nil if the tables are older.
    init?(_ database: Database) throws(DatabaseError) {
        guard try JobSchema.machineVersion(of: database) >= .fairTurns else { return nil }
        updateJob = try database.prepare("UPDATE keyed SET state = ?, rank = ?, type = ?, turn = ? WHERE id = ?")
        updateTurn = try database.prepare("UPDATE keyed SET turn = ? WHERE id = ?")
        let select = "SELECT turn, rank, id FROM keyed INDEXED BY"
        let order = "ORDER BY turn, rank, id LIMIT 1"
        selectNext = try database.prepare("\(select) keyed_by_turn WHERE turn IS NOT NULL AND queue = ? \(order)")
        selectNextOfType = try database.prepare(
            "\(select) keyed_by_type WHERE turn IS NOT NULL AND queue = ? AND type = ? \(order)")
        selectEarliest = try database.prepare(
            """
            SELECT turn FROM keyed INDEXED BY keyed_by_type WHERE turn IS NOT NULL AND queue = ? AND type = ?
                AND EXISTS (SELECT 1 FROM keyed WHERE id = ?) ORDER BY turn LIMIT 1
            """)
        let ofKey = "SELECT rank, id FROM keyed INDEXED BY keyed_by_state WHERE queue = ? AND key = ? AND state ="
        selectBest = try database.prepare("\(ofKey) \(JobState.held.rawValue) ORDER BY rank, id LIMIT 1")
        selectWorst = try database.prepare("\(ofKey) \(JobState.ready.rawValue) ORDER BY rank DESC, id DESC LIMIT 1")
        selectRange = try database.prepare(
            "SELECT id, turn FROM keyed WHERE id BETWEEN ? AND ? AND turn IS NOT NULL ORDER BY id")
    }

    static func turn(of rank: UInt64, entry: UInt64) -> UInt64 {
        JobRank.level(of: rank) << entryBits | min(entry, 1 << entryBits - 1)
    }

    /// The first turn after this one whose job may have been admitted earlier: that of the next priority, or any if
    /// this is a first turn, which tells no entry. Nil after the lowest priority.
    static func nextWorthReading(after turn: UInt64) -> UInt64? {
        let level = turn >> entryBits
        if turn == level << entryBits, level <= JobLimits.priorityMax { return turn + 1 }
        return level < JobLimits.priorityMax ? (level + 1) << entryBits : nil
    }

    /// Writes the job's state, until version 13. If it is ready, `entry` has admitted it.
    func update(_ job: JobRow, entry: UInt64) throws(DatabaseError) {
        updateJob.bind(Int(job.state.rawValue))
        if job.state == .ready {
            updateJob.bind(job.rank).bind(job.type).bind(Self.turn(of: job.rank, entry: entry))
        } else {
            updateJob.bind(job.heldRank).bindNull().bindNull()
        }
        try updateJob.bind(job.id.rawValue).run()
    }

    /// The job with the earliest turn among these types, or among all if there are none.
    func next(in queue: QueueID, types: [String]) throws(DatabaseError) -> JobID? {
        guard !types.isEmpty else { return try selectNext.bind(queue.rawValue).first { JobID(rawValue: $0.uint(2)) } }
        var best: (turn: UInt64, rank: UInt64, id: UInt64)?
        for type in types {
            let found = try selectNextOfType.bind(queue.rawValue).bind(type).first {
                ($0.uint(0), $0.uint(1), $0.uint(2))
            }
            if let found, best.map({ found < $0 }) ?? true { best = found }
        }
        return best.map { JobID(rawValue: $0.id) }
    }

    /// The earliest turn of a type. Nil unless the job `keyed` has a key.
    func earliest(of type: String, in queue: QueueID, if keyed: JobID) throws(DatabaseError) -> UInt64? {
        try selectEarliest.bind(queue.rawValue).bind(type).bind(keyed.rawValue).first { $0.uint(0) }
    }

    func giveFirstTurn(to job: JobRow) throws(DatabaseError) {
        try updateTurn.bind(Self.turn(of: job.rank, entry: 0)).bind(job.id.rawValue).run()
    }

    func lastReady(of key: KeyTable.Key) throws(DatabaseError) -> JobPosition? {
        try selectWorst.bind(key).first { JobPosition($0) }
    }

    /// The key's best held job and its worst ready one, if the held one has a higher priority.
    func misplacedPair(of key: KeyTable.Key) throws(DatabaseError) -> (held: JobID, ready: JobID)? {
        guard let held = try selectBest.bind(key).first({ JobPosition($0) }),
            let ready = try lastReady(of: key),
            JobRank.level(of: held.rank) < JobRank.level(of: ready.rank)
        else { return nil }
        return (held.id, ready.id)
    }

    /// Writes the turns of a range of jobs, for the checksum.
    func writeRows(from first: UInt64, through last: UInt64, to writer: inout WireWriter) throws(DatabaseError) {
        _ = try selectRange.bind(first).bind(last).all { row in
            writer.append(row.uint(0))
            writer.append(row.uint(1))
        }
    }

    /// Whether the ready jobs, and no others, have a turn, and whether that fits their type and rank.
    static func isSound(in database: Database) throws(DatabaseError) -> Bool {
        let version = try JobSchema.machineVersion(of: database)
        guard version >= .fairTurns else { return true }
        let rank =
            version < .overrides
            ? "jobs.rank" : "iif(jobs.rank = 0, 0, (jobs.rank >> \(JobRank.timeBits) << \(JobRank.timeBits)) | place)"
        let unfit = try database.prepare(
            """
            SELECT 1 FROM keyed LEFT JOIN jobs USING (id) WHERE CASE keyed.state
                WHEN \(JobState.ready.rawValue) THEN (keyed.type, keyed.rank, turn >> \(entryBits))
                    IS NOT (jobs.type, \(rank), jobs.rank >> \(JobRank.timeBits))
                ELSE turn IS NOT NULL END
            """)
        return try unfit.first { _ in true } == nil
    }
}
