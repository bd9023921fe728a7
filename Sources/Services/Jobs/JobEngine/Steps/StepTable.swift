import Reactor

/// The steps of jobs.
final class StepTable {
    /// Every row has a checksum. Under earlier rules some may lack one, so none is checked.
    let areRowsSummed: Bool

    private let database: Database
    private let upsert: Statement
    private let selectResult: Statement
    private let selectWaits: Statement
    private let selectOpenWait: Statement
    private let selectAll: Statement
    private let selectLaterResult: Statement
    private let selectExpectedBytes: Statement
    private let countFinished: Statement
    private let measure: Statement
    private let deleteAll: Statement
    private let deleteOne: Statement

    private static let isWaiting = "steps.state = \(JobStep.State.waiting.rawValue)"
    private static let isFinished = "NOT \(isWaiting) AND (steps.is_wait = 0 OR steps.until IS NOT NULL)"
    /// Rows that `sumAllRows` holds in memory.
    private static let rowsPerPage = 1_000

    init(_ database: Database) throws(DatabaseError) {
        self.database = database
        areRowsSummed = try JobSchema.machineVersion(of: database) >= .summedSteps
        upsert = try database.prepare(
            """
            INSERT INTO steps VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)
            ON CONFLICT DO UPDATE SET state = excluded.state, at = excluded.at, result = excluded.result,
                checksum = excluded.checksum, event = excluded.event, until = excluded.until, number = excluded.number
            """)
        let select = "SELECT * FROM steps WHERE job = ?"
        selectResult = try database.prepare("\(select) AND is_wait = 0 AND name = ?")
        selectWaits = try database.prepare("\(select) AND is_wait = 1 ORDER BY number")
        selectOpenWait = try database.prepare("\(select) AND is_wait = 1 AND \(Self.isWaiting) AND until = ?")
        selectAll = try database.prepare("\(select) ORDER BY number")
        selectLaterResult = try database.prepare("SELECT 1 FROM steps WHERE job = ? AND is_wait = 0 AND number > ?")
        selectExpectedBytes = try database.prepare(
            """
            SELECT size - length(payload) - ifnull(length(result), 0)
            FROM jobs JOIN bodies USING (id) LEFT JOIN notes USING (id) WHERE id = ? AND NOT (\(JobTables.isLost))
            """)
        countFinished = try database.prepare("SELECT count(*) FROM steps WHERE job = ? AND \(Self.isFinished)")
        measure = try database.prepare(
            """
            SELECT count(*), total(length(CAST(name AS BLOB))) + total(length(result))
                + total(length(CAST(events AS BLOB))) FROM steps WHERE job = ?
            """)
        deleteAll = try database.prepare("DELETE FROM steps WHERE job = ?")
        deleteOne = try database.prepare("DELETE FROM steps WHERE job = ? AND is_wait = ? AND name = ?")
    }

    func result(_ name: String, of id: JobID) throws(DatabaseError) -> StepRow? {
        try read(selectResult.bind(id.rawValue).bind(name)).first
    }

    /// The waits and notifications, in the order of their creation.
    func waits(of id: JobID) throws(DatabaseError) -> [StepRow] { try read(selectWaits.bind(id.rawValue)) }

    /// The wait on which a job with this due time is parked.
    func openWait(of id: JobID, until: WallTime) throws(DatabaseError) -> JobStep? {
        try read(selectOpenWait.bind(id.rawValue).bind(until)).last?.step
    }

    /// In the order of their creation.
    func all(of id: JobID) throws(DatabaseError) -> [StepRow] { try read(selectAll.bind(id.rawValue)) }

    func hasResult(of id: JobID, since token: JobToken) throws(DatabaseError) -> Bool {
        try selectLaterResult.bind(id.rawValue).bind(token.rawValue).first { _ in true } ?? false
    }

    /// Counts results and ended waits. A notification that came before its wait says nothing of the job's progress.
    func finishedCount(of id: JobID) throws(DatabaseError) -> Int {
        try countFinished.bind(id.rawValue).first { $0.int(0) } ?? 0
    }

    /// Returns the work that ended with each result and open wait among the latest `max` rows.
    func latestProgress(max: Int) throws(DatabaseError) -> [(queue: QueueID, kind: QueueFailures.Kind, at: WallTime)] {
        let select = try database.prepare(
            """
            SELECT queue, type, latest.at,
                (SELECT count(*) FROM steps WHERE job = latest.job AND number < latest.number AND \(Self.isFinished))
            FROM (SELECT job, number, at, is_wait = 0 OR \(Self.isWaiting) AS counts
                FROM steps ORDER BY rowid DESC LIMIT ?) AS latest
            CROSS JOIN jobs ON id = latest.job WHERE counts
            """)
        return try select.bind(max).all {
            (QueueID(rawValue: $0.int(0)), QueueFailures.Kind(type: $0.text(1), finishedSteps: $0.int(3)), $0.time(2))
        }
    }

    /// `bytes`: the sum of `JobStep.size`.
    func totals(of id: JobID) throws(DatabaseError) -> (count: Int, bytes: Int) {
        try measure.bind(id.rawValue).first { ($0.int(0), $0.int(1)) } ?? (0, 0)
    }

    /// To update a step, pass its original events. A damaged row stays damaged.
    func save(_ row: StepRow) throws(DatabaseError) {
        let step = row.step
        upsert.bind(row.job.rawValue).bind(step.state == .done ? 0 : 1).bind(step.name).bind(row.number)
        upsert.bind(Int(step.state.rawValue)).bind(step.at).bind(step.until).bind(step.result)
        upsert.bind(row.isSound ? row.checksum : ~row.checksum).bind(step.eventsText).bind(step.event)
        try upsert.run()
    }

    func elapseWaits(of id: JobID, at time: WallTime) throws(DatabaseError) {
        for var row in try waits(of: id) where row.step.state == .waiting {
            row.step.end(by: nil, at: time)
            try save(row)
        }
    }

    func delete(of id: JobID) throws(DatabaseError) { try deleteAll.bind(id.rawValue).run() }

    func delete(_ row: StepRow) throws(DatabaseError) {
        try deleteOne.bind(row.job.rawValue).bind(row.step.state == .done ? 0 : 1).bind(row.step.name).run()
    }

    /// Moves back the open waits that began while the clock was wrong. Returns the jobs that are parked on them, with
    /// their new deadlines, so call it before those jobs' ranks change.
    func rewind(_ rewind: JobRewind, by lead: Interval) throws(DatabaseError) -> [JobPosition] {
        let deadline = "max(until - ?1, ?2)"
        let isMoved = "\(Self.isWaiting) AND at >= ?3"
        let select = try database.prepare(
            "SELECT \(deadline), job FROM steps JOIN jobs ON id = job WHERE \(isMoved) AND rank = until ORDER BY job")
        let update = try database.prepare("UPDATE steps SET until = \(deadline), at = min(at, ?2) WHERE \(isMoved)")
        let parked = try select.bind(lead).bind(rewind.time).bind(rewind.relativeSince).all { JobPosition($0) }
        try update.bind(lead).bind(rewind.time).bind(rewind.relativeSince).run()
        return parked
    }

    private func read(_ select: Statement) throws(DatabaseError) -> [StepRow] {
        let rows = try select.all { StepRow($0, isSummed: areRowsSummed) }
        if !areRowsSummed, let row = rows.first(where: { !$0.isSound }) { throw JobTables.damaged(row.job) }
        return rows
    }
}

// MARK: - Checksums

extension StepTable {
    /// Gives the rows of version 5 their checksums.
    func sumAllRows() throws(DatabaseError) {
        let select = try database.prepare("SELECT *, rowid FROM steps WHERE rowid > ? ORDER BY rowid LIMIT ?")
        let update = try database.prepare("UPDATE steps SET checksum = ? WHERE rowid = ?")
        var last: Int? = 0
        while let after = last {
            let sums = try select.bind(after).bind(Self.rowsPerPage).all {
                (checksum: StepRow($0, isSummed: false).checksum, id: $0.int(11))
            }
            for sum in sums { try update.bind(sum.checksum).bind(sum.id).run() }
            last = sums.last?.id
        }
    }

    /// Whether a step fails its checksum, or the job's size shows that one is missing. False for a job whose payload is
    /// marked as lost: it never runs again, and its damage is known.
    func hasNewDamage(_ id: JobID) throws(DatabaseError) -> Bool {
        guard let expected = try selectExpectedBytes.bind(id.rawValue).first({ $0.int(0) }) else { return false }
        let rows = try all(of: id)
        return !rows.allSatisfy(\.isSound) || rows.reduce(0) { $0 + $1.step.size } != expected
    }

    func damagedJobs() throws(DatabaseError) -> [JobID] {
        let select = try database.prepare("SELECT id FROM jobs WHERE extras & ?")
        let ids = try select.bind(Int(JobRow.Extras.steps.rawValue)).all { JobID(rawValue: $0.uint(0)) }
        var damaged: [JobID] = []
        for id in ids where try hasNewDamage(id) { damaged.append(id) }
        return damaged
    }
}
