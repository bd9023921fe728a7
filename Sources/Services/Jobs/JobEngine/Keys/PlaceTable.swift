import Cluster
import Reactor

/// The places, waits and costs of jobs that have a key, since version 13. They are columns of `keyed`.
///
/// A job's *place* is the time when it first fell due (job rule: places). While it is held or ready, its rank in
/// `keyed` is its priority and its place, so one index orders a key's admissions and its leases. `since` is when a held
/// job fell due this time, or when a ready one was admitted.
final class PlaceTable {
    private let insertJob: Statement
    private let updateJob: Statement
    private let clearPlace: Statement
    private let countReturn: Statement
    private let selectSince: Statement
    private let updateTurn: Statement
    private let selectCost: Statement
    private let sumExtraCosts: Statement
    private let selectHeldSince: Statement
    private let selectReady: Statement
    private let selectRange: Statement

    /// Nil if the tables are older.
    init?(_ database: Database) throws(DatabaseError) {
        guard try JobSchema.machineVersion(of: database) >= .overrides else { return nil }
        insertJob = try database.prepare(
            "INSERT INTO keyed (queue, key, id, state, rank, place, since, cost) VALUES (?, ?, ?, ?, ?, ?, ?, ?)")
        updateJob = try database.prepare(
            """
            UPDATE keyed SET state = ?1, type = ?2, turn = ?3, since = ?4, place = iif(?5, coalesce(place, ?6), NULL),
                returns = returns * ?5,
                rank = iif(?6 IS NULL, 0, ?7 | (coalesce(place, ?6) & \(1 << JobRank.timeBits - 1))) WHERE id = ?8
            """)
        clearPlace = try database.prepare("UPDATE keyed SET place = NULL, returns = 0 WHERE id = ?")
        countReturn = try database.prepare(
            """
            UPDATE keyed SET place = iif(returns + 1 < \(JobLimits.returnsMax), place, NULL),
                returns = iif(returns + 1 < \(JobLimits.returnsMax), returns + 1, 0) WHERE id = ?
            """)
        selectSince = try database.prepare("SELECT since FROM keyed WHERE id = ?")
        updateTurn = try database.prepare("UPDATE keyed SET turn = ? WHERE id = ?")
        selectCost = try database.prepare("SELECT cost FROM keyed WHERE id = ?")

        let ofKey = "WHERE queue = ? AND key = ? AND state ="
        sumExtraCosts = try database.prepare(
            """
            SELECT min(max(total(cost - 1), -1e15), 1e15) FROM keyed INDEXED BY keyed_by_cost
            \(ofKey) \(JobState.ready.rawValue) AND cost != 1
            """)
        selectHeldSince = try database.prepare(
            "SELECT since FROM keyed INDEXED BY keyed_by_wait \(ofKey) \(JobState.held.rawValue) ORDER BY since LIMIT 1"
        )
        selectReady = try database.prepare(
            """
            SELECT id, type, turn FROM keyed INDEXED BY keyed_by_state \(ofKey) \(JobState.ready.rawValue) AND rank > ?
            ORDER BY rank, id
            """)
        selectRange = try database.prepare("SELECT id, place, cost FROM keyed WHERE id BETWEEN ? AND ? ORDER BY id")
    }

    // MARK: Changes

    func insert(_ job: JobRow, of key: KeyTable.Key, cost: Int, at time: WallTime) throws(DatabaseError) {
        insertJob.bind(key).bind(job.id.rawValue).bind(Int(job.state.rawValue)).bind(job.heldRank).bind(job.dueAt)
        try insertJob.bind(job.state == .held ? job.dueAt ?? time : nil).bind(cost).run()
    }

    /// Writes the job's state. If it is ready, `entry` has admitted it at `time`.
    func update(_ job: JobRow, entry: UInt64, at time: WallTime) throws(DatabaseError) {
        updateJob.bind(Int(job.state.rawValue))
        if job.state == .ready {
            updateJob.bind(job.type).bind(TurnTable.turn(of: job.rank, entry: entry)).bind(max(time, job.stateAt))
        } else {
            updateJob.bindNull().bindNull().bind(job.state == .held ? job.dueAt ?? time : nil)
        }
        // A job that is put off before its first run has not fallen due after all.
        let keepsPlace = !job.state.isSettled && (job.state != .scheduled || job.token.rawValue != 0)
        updateJob.bind(keepsPlace ? 1 : 0).bind(job.dueAt).bind(job.levelRank)
        try updateJob.bind(job.id.rawValue).run()
    }

    /// The job takes a new place when it next falls due.
    func giveUpPlace(of job: JobRow) throws(DatabaseError) { try clearPlace.bind(job.id.rawValue).run() }

    /// For a job that will run again after a failure or a wait. One that polls would otherwise stay ahead for ever, and
    /// spend the whole rate of its key.
    func noteReturn(of job: JobRow) throws(DatabaseError) { try countReturn.bind(job.id.rawValue).run() }

    /// For a job that stays ready while another of its key starts in its turn.
    func giveTurn(_ turn: UInt64, to job: JobRow) throws(DatabaseError) {
        try updateTurn.bind(turn).bind(job.id.rawValue).run()
    }

    // MARK: Reading

    func cost(of id: JobID) throws(DatabaseError) -> Int {
        min(max(try selectCost.bind(id.rawValue).first { $0.int(0) } ?? 1, 0), JobLimits.rateMax)
    }

    /// The costs of the key's ready jobs, of which there are `count`.
    func reservedCost(of key: KeyTable.Key, count: Int) throws(DatabaseError) -> Int {
        count == 0 ? 0 : max(0, count + (try sumExtraCosts.bind(key).first { $0.int(0) } ?? 0))
    }

    /// For a held job.
    func heldSince(of job: JobRow) throws(DatabaseError) -> WallTime? {
        try selectSince.bind(job.id.rawValue).first { $0.time(0) }
    }

    func heldSince(of key: KeyTable.Key) throws(DatabaseError) -> WallTime? {
        try selectHeldSince.bind(key).first { $0.time(0) }
    }

    /// The key's ready job with the earliest place, among those with the priority of `job` and one of these types.
    /// `job` is one of them, so the walk ends there at the latest.
    func earliest(
        beside job: JobRow, of key: KeyTable.Key, types: [String]
    ) throws(DatabaseError) -> (id: JobID, turn: UInt64)? {
        var found: (id: JobID, turn: UInt64)?
        let _: [Void] = try selectReady.bind(key).bind(job.levelRank).prefix { row in
            let type = row.text(1)
            guard types.isEmpty || types.contains(where: { $0.utf8.elementsEqual(type.utf8) }) else { return () }
            found = (JobID(rawValue: row.uint(0)), row.uint(2))
            return nil
        }
        return found
    }

    /// Writes the places and costs of a range of jobs, for the checksum.
    func writeRows(from first: UInt64, through last: UInt64, to writer: inout WireWriter) throws(DatabaseError) {
        _ = try selectRange.bind(first).bind(last).all { row in
            for column: Int32 in 0...2 { writer.append(row.uint(column)) }
        }
    }
}

extension JobRow {
    /// When a held or ready job fell due. Nil for others, and at the front, whose rank holds no time.
    fileprivate var dueAt: WallTime? { (state == .held || state == .ready) && stateAt != JobRank.front ? stateAt : nil }

    /// The rank of its priority, without a time.
    fileprivate var levelRank: UInt64 {
        JobRank.level(of: JobRank.ready(head.priority, at: JobRank.front + .milliseconds(1))) << JobRank.timeBits
    }
}
